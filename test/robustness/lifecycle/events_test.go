//go:build rig

package lifecycle

import (
	"fmt"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// The bounds of docs/concepts/guarantees.md.
const (
	editBound      = time.Second
	podBound       = 3 * time.Second
	nodeLossBound  = 3 * time.Second
	nodeStartBound = 10 * time.Second
	statusBound    = 10 * time.Second
	objectBound    = 15 * time.Second
	etcdBound      = 35 * time.Second
)

var events = map[string]func(*site){
	"move-pod":           (*site).movePods,
	"fail-pod":           (*site).failPod,
	"reuse-address":      (*site).reuseAddresses,
	"relabel-pod":        (*site).relabelPod,
	"move-without-agent": (*site).moveWithoutAgent,
	"scale-to-zero":      (*site).scaleToZero,
	"change-scheduler":   (*site).changeScheduler,
	"reboot-node":        (*site).rebootNode,
	"rename-node":        func(s *site) { s.replaceNode(false) },
	"replace-node":       func(s *site) { s.replaceNode(true) },
	"restore-pool":       (*site).restorePool,
	"delete-generated":   (*site).deleteGenerated,
	"restore-backup":     (*site).restoreBackup,
	"restore-etcd":       (*site).restoreEtcd,

	"rolling-update":        (*site).updateOperator,
	"rolling-reboot":        (*site).rebootDirectors,
	"fail-check":            func(s *site) { s.failChecks(false) },
	"fail-check-and-reboot": func(s *site) { s.failChecks(true) },
	"disable-server":        func(s *site) { s.drainServers(disableServer) },
	"remove-server":         func(s *site) { s.drainServers(removeServer) },
}

// firstEvents give the pool a past, and then show what it has left behind.
func firstEvents(seed uint64) []string {
	removals := []string{"remove-server", "disable-server", "fail-check-and-reboot"}
	return []string{"rolling-update", "fail-check", "rolling-reboot", removals[seed%3]}
}

// pickService returns a random Service of those that all clients use.
func (s *site) pickService() *service {
	return pick(s, slices.DeleteFunc(slices.Clone(s.services), func(v *service) bool { return v.persistent }))
}

// besides returns a random other machine, if there is one.
func (s *site) besides(m *machine) *machine {
	if s.oneNode {
		return m
	}
	return pick(s, slices.DeleteFunc(slices.Clone(s.machines), func(other *machine) bool { return other == m }))
}

// move replaces a pod as a rolling update does. No TCP connection may fail.
func (s *site) move(p *pod) { s.moveTo(p, s.besides(p.machine)) }

func (s *site) moveTo(p *pod, m *machine) {
	defer s.traffic.allow(p.service.name, "udp")(editBound)
	s.add(p.service, m)
	time.Sleep(time.Second)
	s.terminate(p)
}

func (s *site) movePods() {
	for _, v := range s.services {
		s.move(pick(s, s.podsOf(v)))
	}
}

func (s *site) failPod() {
	p := pick(s, s.podsOf(s.pickService()))
	endAfter := s.traffic.allow(p.service.name, "")
	s.kill(p)
	time.Sleep(3 * time.Second)
	s.setUnready(p)
	s.add(p.service, pick(s, s.machines))
	endAfter(podBound)
	s.awaitBounds()
	s.remove(p)
}

// reuseAddresses deletes pods without a grace period, and gives their addresses to strangers.
func (s *site) reuseAddresses() {
	for _, v := range s.services {
		p := pick(s, s.podsOf(v))
		endAfter := s.traffic.allow(v.name, "")
		s.remove(p)
		s.add(v, s.besides(p.machine))
		endAfter(podBound)
		time.Sleep(editBound)
		s.addStranger(p)
	}
}

func (s *site) addStranger(after *pod) {
	stranger := &pod{name: fmt.Sprint("other-", s.next()), machine: after.machine, number: after.number, ready: true}
	s.create(stranger, "other")
	s.watchStranger(stranger, "meta l4proto udp", "meta l4proto tcp")
}

// relabelPod takes a running pod out of its Service. Its open TCP connections may continue.
func (s *site) relabelPod() {
	v := s.pickService()
	p := pick(s, s.podsOf(v))
	endAfter := s.traffic.allow(v.name, "")
	s.mayEnd(p.name)
	s.Patch(s.t, p.object, `{"metadata":{"labels":{"app":"other"}}}`)
	s.logf("%s on %s leaves its Service", p.name, p.machine)
	p.service = nil
	s.add(v, s.besides(p.machine))
	endAfter(podBound)
	time.Sleep(podBound)
	s.watchStranger(p, "meta l4proto udp", "tcp flags syn")
}

func (s *site) moveWithoutAgent() {
	p := pick(s, s.podsOf(s.pickService()))
	defer s.traffic.allow(p.service.name, "")(podBound)
	p.machine.Agent.Kill(s.t)
	s.move(p)
	p.machine.Agent.Start(s.t)
	p.machine.Agent.AwaitReady(s.t)
}

func (s *site) scaleToZero() {
	v := s.pickService()
	defer s.traffic.allow(v.name, "")(podBound)
	for _, p := range s.podsOf(v) {
		s.terminate(p)
	}
	time.Sleep(statusBound)
	for _, vs := range s.virtualServers(v) {
		if meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) {
			s.t.Errorf("%s is Ready without pods", vs.Name)
		}
	}
	s.scale(v)
}

func (s *site) changeScheduler() {
	v := s.pickService()
	for _, value := range []string{`"scheduler: mh"`, "null"} {
		endAfter := s.traffic.allow(v.name, "udp")
		s.Patch(s.t, v.object(), fmt.Sprintf(`{"metadata":{"annotations":{%q:%s}}}`, v1alpha1.AnnotationBalancing, value))
		endAfter(editBound)
		time.Sleep(4 * time.Second)
	}
}
