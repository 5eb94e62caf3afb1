//go:build rig

package lifecycle

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

// egressSite has two directors and a worker, whose pods connect to a partner behind the router.
type egressSite struct {
	*site

	// family is an index of addresses.
	family int
	// mail has a pod on each node, and sip a single one.
	mail, sip *service
	// stopClients has an entry for each pod.
	stopClients map[*pod]context.CancelFunc
	// held are the long connections of the current event.
	held []longConnection
}

type longConnection struct {
	net.Conn

	pod    string
	source netip.AddrPort
}

// newEgressSite returns a site whose Services have no pods yet. An odd seed selects IPv6.
func newEgressSite(t *testing.T, seed uint64) *egressSite {
	s := &egressSite{site: newEmptySite(t, seed, layout{}, objects.AllowEgress), family: int(seed % 2), stopClients: map[*pod]context.CancelFunc{}}
	t.Cleanup(s.traffic.running.Wait)
	s.addMachines(network.Director(1), network.Director(2), network.Worker(1))
	s.mail = s.expose("mail", 3, 201)
	s.sip = s.expose("sip", 1, 202)
	s.filterPartner()
	s.AwaitCandidates(t)
	s.awaitSynced()
	for _, v := range s.services {
		s.awaitEgress(v, time.Minute, v1alpha1.ReasonNotSelected, "")
	}
	return s
}

func (s *egressSite) expose(name string, replicas, host int) *service {
	v := &service{name: name, replicas: replicas, families: []int{s.family}}
	v.vips = []string{fmt.Sprint([]string{"192.168.11.", "fd00:11::"}[s.family], host)}
	object := s.objectAt(v, sipPort)
	object.Annotations[v1alpha1.AnnotationEgress] = "true"
	s.must(s.API.Create(s.t.Context(), object))
	s.services = append(s.services, v)
	return v
}

// objectAt returns a Service with one UDP port.
func (s *egressSite) objectAt(v *service, port uint16) *corev1.Service {
	object := v.singleStack()
	object.Annotations = map[string]string{v1alpha1.AnnotationAddresses: v.vips[0]}
	object.Spec.Ports = object.Spec.Ports[1:]
	object.Spec.Ports[0].Port = int32(port)
	return object
}

func (s *egressSite) egressReady(v *service) metav1.Condition {
	for _, vs := range s.virtualServers(v) {
		if c := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionEgressReady); c != nil {
			return *c
		}
	}
	return metav1.Condition{}
}

// awaitEgress waits until EgressReady has a reason, and a message with some text.
func (s *egressSite) awaitEgress(v *service, bound time.Duration, reason, text string) {
	s.t.Helper()
	deadline := time.Now().Add(bound)
	for c := s.egressReady(v); c.Reason != reason || !strings.Contains(c.Message, text); c = s.egressReady(v) {
		if time.Now().After(deadline) {
			s.t.Errorf("after %s, %s has EgressReady %s (%s), want %s with %q", bound, v.name, c.Reason, c.Message, reason, text)
			return
		}
		time.Sleep(time.Second)
	}
}

// roles returns the machines of the two directors.
func (s *egressSite) roles() (active, standby *machine) {
	if s.Holder(s.t, 0) == s.machines[0].Node {
		return s.machines[0], s.machines[1]
	}
	return s.machines[1], s.machines[0]
}

// startClients runs in each new pod, before its agent knows it.
func (s *egressSite) startClients(ctx context.Context, p *pod) error {
	sending, stop := context.WithCancel(ctx)
	s.stopClients[p] = stop
	tcp := lifecycle.Flow{Client: p.machine.Name, Service: p.service.name, Protocol: "tcp", VIP: p.service.vips[0]}
	if p.service == s.sip {
		tcp.Client = "the only pod"
	}
	s.traffic.running.Go(func() { s.keepConnecting(sending, p, mailPort, tcp) })
	if p.service != s.sip {
		return nil
	}
	udp := tcp
	udp.Protocol = "udp"
	return s.exchangeKeepalives(ctx, sending, p.name, podPort, s.partnerAt(sipPort), udp)
}

func TestEgress(t *testing.T) {
	checkSelection(t, egressEvents)
	s := newEgressSite(t, *seed)
	s.serve = s.startClients
	s.startPartner()
	s.traffic.zero = time.Now()
	started := s.traffic.allow("", "")
	for _, m := range s.machines {
		s.add(s.mail, m)
	}
	s.scale(s.sip)
	incoming := lifecycle.Flow{Client: "the partner", Service: s.sip.name, Protocol: "udp", VIP: s.sip.vips[0]}
	vip := netip.AddrPortFrom(netip.MustParseAddr(s.sip.vips[0]), sipPort)
	s.must(s.exchangeKeepalives(t.Context(), t.Context(), network.Far, sipPort, vip, incoming))
	started(nodeStartBound)
	s.check("the start")
	for name := range schedule(s.site, egressEvents) {
		s.holdConnections()
		s.logf("%s at %s", name, time.Now().Format("15:04:05.0"))
		egressEvents[name](s)
		s.check(name)
	}
	s.logf("the clients made %d attempts", s.traffic.evaluated)
	s.printLogs()
}

// holdConnections opens enough connections from each pod to have some in each half of its range.
func (s *egressSite) holdConnections() {
	clear(s.ended)
	for _, p := range s.pods {
		for range 10 {
			conn, source, err := s.connect(p, mailPort)
			if err != nil {
				s.t.Errorf("connecting from %s between two events: %v", p.name, err)
				break
			}
			s.held = append(s.held, longConnection{conn, p.name, source})
		}
	}
}

// checkHeld uses and closes the long connections.
func (s *egressSite) checkHeld(event string) {
	var idle []idleConnection
	for _, c := range s.held {
		idle = append(idle, idleConnection{c.Conn, c.pod, "the partner"})
	}
	s.held = nil
	if problems := s.checkIdle(idle); len(problems) > 0 {
		s.t.Errorf("%s has ended %d connections: %s", event, len(problems), problems[0])
	}
}

// check verifies the invariants after an event.
func (s *egressSite) check(event string) {
	s.wait(s.traffic.remainingAllowance())
	// The only pod must have returned to the Service's port by now.
	s.filterPartner(fmt.Sprintf("udp sport != %d drop", sipPort))
	s.awaitBounds()
	s.filterPartner()
	s.expectReady(event, s.ready)
	for _, v := range s.services {
		s.awaitEgress(v, egressStatusBound, v1alpha1.ReasonReady, "ipFamilyPolicy")
	}
	s.checkHeld(event)
	for _, problem := range s.traffic.takeViolations() {
		s.t.Errorf("%s: %s", event, problem)
	}
}
