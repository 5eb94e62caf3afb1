//go:build rig

package lifecycle

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

// egressStatusBound is how long EgressReady may take to follow the return path.
const egressStatusBound = 25 * time.Second

var egressEvents = map[string]func(*egressSite){
	"rollout":       (*egressSite).rollOut,
	"reboot-node":   func(s *egressSite) { s.reboot(pick(s.site, s.machines)) },
	"takeover":      (*egressSite).takeOver,
	"silent-server": (*egressSite).silenceServer,
	"share-address": (*egressSite).shareAddress,
	"deselect-pod":  (*egressSite).deselectPod,
	"drop-replies":  (*egressSite).dropReplies,
	"revoke":        (*egressSite).revoke,
}

// replace follows a Deployment's default strategy.
func (s *egressSite) replace(p *pod, m *machine) {
	defer s.traffic.allow(p.service.name, "udp")(podBound)
	started := s.traffic.allow(p.service.name, "tcp")
	s.add(p.service, m)
	started(podBound)
	time.Sleep(podBound)
	s.beginTermination(p)
	time.Sleep(podBound)
	s.stopClients[p]()
	time.Sleep(egressInterval)
	s.remove(p)
}

func (s *egressSite) rollOut() {
	p := pick(s.site, s.podsOf(s.mail))
	s.replace(p, p.machine)
	s.replace(s.podsOf(s.sip)[0], pick(s.site, s.machines))
}

func (s *egressSite) takeOver() {
	active, _ := s.roles()
	s.reboot(active)
}

// reboot lets a pod connect before its agent has started.
func (s *egressSite) reboot(m *machine) {
	p := s.podsWhere(func(p *pod) bool { return p.machine == m && p.service == s.mail })[0]
	s.stopClients[p]()
	time.Sleep(egressInterval)
	started := s.loseNode(m)
	var early net.Conn
	patient := make(chan error)
	s.prepare = func(*machine) {
		rigtest.Eventually(s.t, nodeStartBound, func() (err error) {
			early, _, err = s.connect(p, openPort)
			return err
		})
		go func() {
			conn, _, err := s.traffic.openTo(p.name, s.partnerAt(mailPort).String(), 2*nodeStartBound)
			if err == nil {
				err = conn.Close()
			}
			patient <- err
		}()
		time.Sleep(egressInterval)
	}
	s.powerOn(m)
	started()
	if err := <-patient; err != nil {
		s.t.Errorf("an attempt from before the agent's start has failed: %v", err)
	}
	s.awaitEgress(s.mail, egressStatusBound, v1alpha1.ReasonReady, p.name)
	s.must(early.Close())
}

// silenceServer lets one pod open 200 connections per second meanwhile, which is more than its node has ports for.
func (s *egressSite) silenceServer() {
	const outage, busyPeriod, interval = 40 * time.Second, 25 * time.Second, 5 * time.Millisecond
	defer s.traffic.allow("", "")(0)
	s.filterPartner("meta l4proto { tcp, udp } drop")
	defer s.filterPartner()
	p := pick(s.site, s.podsOf(s.mail))
	var connecting sync.WaitGroup
	defer connecting.Wait()
	start := time.Now()
	connecting.Go(func() {
		for at := outage - busyPeriod; at < outage; at += interval {
			time.Sleep(time.Until(start.Add(at)))
			connecting.Go(func() { _, _, _ = s.traffic.openTo(p.name, s.partnerAt(mailPort).String(), 4*interval) })
		}
	})
	for ; time.Since(start) < outage; time.Sleep(time.Second) {
		if c := s.egressReady(s.mail); c.Status == metav1.ConditionFalse {
			s.t.Errorf("a silent server has made EgressReady False: %s: %s", c.Reason, c.Message)
			return
		}
	}
}

// shareAddress gives another Service a port in the middle of a node's range.
func (s *egressSite) shareAddress() {
	ports := pick(s.site, s.virtualServers(s.mail)[0].Status.Egress.Ranges).Ports
	port := uint16((ports.First + ports.Last) / 2)
	for slices.ContainsFunc(s.held, func(c longConnection) bool { return c.source.Port() == port }) {
		port++
	}
	other := &service{name: fmt.Sprint("other", s.next()), families: s.mail.families, vips: s.mail.vips}
	object := s.objectAt(other, port)
	s.must(s.API.Create(s.t.Context(), object))
	rigtest.Eventually(s.t, statusBound, func() error {
		ranges := s.virtualServers(s.mail)[0].Status.Egress.Ranges
		if slices.ContainsFunc(ranges, func(r v1alpha1.EgressRange) bool { return r.Ports == ports }) {
			return fmt.Errorf("port %d is still in %v", port, ranges)
		}
		return nil
	})
	time.Sleep(podBound)
	s.checkHeld("a new port")
	s.holdConnections()
	s.delete(object)
	for _, vs := range s.virtualServers(other) {
		s.delete(&vs)
	}
}

// deselectPod takes a node's only pod out of its Service, as a blue-green switch does.
func (s *egressSite) deselectPod() {
	p := pick(s.site, s.podsOf(s.mail))
	s.stopClients[p]()
	time.Sleep(egressInterval)
	s.Patch(s.t, p.object, `{"metadata":{"labels":{"app":"other"}}}`)
	p.service = nil
	s.publish(s.mail)
	time.Sleep(podBound)
	p.machine.Agent.Kill(s.t)
	p.machine.Agent.Start(s.t)
	p.machine.Agent.AwaitReady(s.t)
	time.Sleep(podBound)
	if conn, _, err := s.connect(p, mailPort); err == nil {
		s.t.Errorf("%s is not selected, and has connected from the VIP", p.name)
		s.must(conn.Close())
	}
	s.reopen(p)
	s.checkHeld("a new selector")
	s.remove(p)
	defer s.traffic.allow(s.mail.name, "")(podBound)
	s.add(s.mail, p.machine)
}

// reopen lets the partner reset a pod's connection, and connects from the same port while conntrack still has it.
func (s *egressSite) reopen(p *pod) {
	i := slices.IndexFunc(s.held, func(c longConnection) bool { return c.pod == p.name })
	old := s.held[i]
	s.held = slices.Delete(s.held, i, i+1)
	s.must(old.SetDeadline(time.Now().Add(connectTimeout)))
	_, err := old.Write([]byte{requestReset})
	s.must(err)
	time.Sleep(egressInterval)
	s.must(old.Close())
	ctx, cancel := context.WithTimeout(s.t.Context(), connectTimeout)
	defer cancel()
	dial := network.DialFrom(p.name, func() int { return old.LocalAddr().(*net.TCPAddr).Port })
	if conn, err := dial(ctx, "tcp", s.partnerAt(mailPort).String()); err == nil {
		s.t.Errorf("%s is not selected, and has inherited the VIP of an old connection", p.name)
		s.must(conn.Close())
	}
}

// dropReplies breaks the active director, while the only pod runs on the standby and has open connections.
func (s *egressSite) dropReplies() {
	active, standby := s.roles()
	if p := s.podsOf(s.sip)[0]; p.machine != standby {
		s.replace(p, standby)
		s.check("a move to the standby")
		s.holdConnections()
	}
	defer s.traffic.allow(s.sip.name, "tcp")(0)
	s.nft(active.Name, fmt.Sprintf("table inet fault { chain output { type filter hook output priority 0; "+
		"%s daddr %s meta l4proto { tcp, udp } th dport != %d drop; }; }", []string{"ip", "ip6"}[s.family], s.sip.vips[0], sipPort))
	s.awaitEgress(s.sip, egressStatusBound, v1alpha1.ReasonRepliesNotReturned, standby.Name)
	if metrics := rigtest.Get(s.t, standby.Name, "http://127.0.0.1:7960/metrics"); !lostReplies.MatchString(metrics) {
		s.t.Error("the agent's metrics report no lost replies")
	}
	s.nft(active.Name, "delete table inet fault")
}

var lostReplies = regexp.MustCompile(`lvs_realserver_egress_replies_lost\{.*"sip.*\} 1`)

// revoke removes the pods' network from the pool. They must then connect from their nodes' addresses.
func (s *egressSite) revoke() {
	for _, v := range s.services {
		defer s.traffic.allow(v.name, "")(podBound)
		s.mayEndConnections(v)
	}
	const patch = `{"spec":{"egress":{"podNetworks":[%s]}}}`
	s.Patch(s.t, objects.Pool(), fmt.Sprintf(patch, []string{`"fd00:244::/32"`, `"10.244.0.0/16"`}[s.family]))
	time.Sleep(editBound)
	ctx, cancel := context.WithTimeout(s.t.Context(), podBound)
	defer cancel()
	for _, p := range s.pods {
		s.traffic.running.Go(func() {
			s.keepConnecting(ctx, p, openPort, lifecycle.Flow{Client: p.name, Service: "any", Protocol: "tcp"})
		})
	}
	time.Sleep(podBound + connectTimeout)
	s.Patch(s.t, objects.Pool(), fmt.Sprintf(patch, `"10.244.0.0/16","fd00:244::/32"`))
}
