//go:build rig

package lifecycle

import (
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/robustness/lifecycle"
)

// The bounds of "Events that end open connections" in docs/concepts/guarantees.md. They begin when the directors remove a server.
const (
	removalBound = 5 * time.Second
	// interruptedRemovalBound applies if the active director is lost within removalBound.
	interruptedRemovalBound = 15 * time.Second
)

// removal takes the hosts with one index out of the external services.
type removal struct {
	*site

	index    int
	deadline time.Duration
	// returns has the results of expectEnding that apply when the hosts return.
	returns []func()
}

func (s *site) newRemoval() *removal {
	s.connections.mustEnd = true
	for _, e := range externalServices {
		if s.usesMaglev(e) {
			s.mayRehash(e.name)
		}
	}
	return &removal{site: s, index: s.random.IntN(len(drHosts))}
}

func (r *removal) hostNames() []string {
	return []string{drHosts[r.index].name, natHosts[r.index].name}
}

// mustEnd records that a service's connections may end after one period, and must have ended after another.
func (r *removal) mustEnd(e externalService, earliest, latest time.Duration) {
	now := r.traffic.now()
	r.deadline = now + latest
	serverReturns := r.expectEnding(lifecycle.Ending{Service: e.name, Server: e.hosts()[r.index].name, From: now + earliest, Deadline: r.deadline})
	r.hurry(e, period{now + earliest - time.Second, r.deadline + time.Second})
	// Without any entry, mh hashes a connection to the same server again, and a persistent client may get it by chance.
	if e.persistent || r.usesMaglev(e) {
		r.returns = append(r.returns, serverReturns)
	}
}

// hurry lets one busy connection to each VIP of a service send every millisecond while it must end. More of them, or for
// longer, would saturate the guest's only CPU.
func (r *removal) hurry(e externalService, during period) {
	hurried := map[target]bool{}
	for _, h := range r.connections.open {
		c := h.snapshot()
		affected := c.Service == e.name && c.Server == e.hosts()[r.index].name
		if c.Kind == lifecycle.Busy && affected && !hurried[h.target] {
			hurried[h.target] = true
			h.hurry <- during
		}
	}
	r.logf("%d connections to %s send every %s", len(hurried), e.name, hurriedInterval)
}

// try uses a third of the idle connections after the deadline, and a third after a takeover. The others stay
// open, until the hosts have returned and further events have passed.
func (r *removal) try() {
	// Each busy connection sends once more.
	r.wait(r.deadline - r.traffic.now() + busyInterval)
	r.tryIdle(r.hostNames(), 1)
	r.duringTakeover(func() { r.tryIdle(r.hostNames(), 2) })
	for _, serverReturns := range r.returns {
		serverReturns()
	}
}

// duringTakeover kills the active director's process, and starts it again after a call of the function.
func (s *site) duringTakeover(do func()) {
	if s.oneNode {
		do()
		return
	}
	active := s.activeMachine()
	s.logf("the director on %s is killed", active)
	s.traffic.allow("", "")(nodeLossBound)
	active.Director.Kill(s.t)
	rigtest.Eventually(s.t, statusBound, func() error {
		if holder := s.Holder(s.t, 0); holder == nil || holder == active.Node {
			return fmt.Errorf("no director has taken over from %s", active)
		}
		return nil
	})
	time.Sleep(nodeLossBound)
	do()
	defer s.traffic.allow("", "udp")(editBound)
	active.Director.Start(s.t)
	s.AwaitCandidates(s.t)
}

func (s *site) activeMachine() *machine {
	holder := s.Holder(s.t, 0)
	i := slices.IndexFunc(s.machines, func(m *machine) bool { return m.Node == holder })
	if i < 0 {
		s.t.Fatal("no director is active")
	}
	return s.machines[i]
}

// failChecks lets two hosts fail their checks and keep answering, as a demoted database primary does.
func (s *site) failChecks(rebootActive bool) {
	r, bound := s.newRemoval(), removalBound
	rebootActive = rebootActive && !s.oneNode
	if rebootActive {
		bound = interruptedRemovalBound
	}
	s.logf("%v fail their checks", r.hostNames())
	for _, e := range externalServices {
		if !e.quiesces {
			r.mustEnd(e, 0, checkTime+bound)
		}
		// No transfer has the connections of a spread VIP, and their hash no longer leads to this server.
		if rebootActive && s.usesMaglev(e) {
			s.expectEnding(lifecycle.Ending{Service: e.name, Server: e.hosts()[r.index].name, From: s.traffic.now()})
		}
	}
	for _, host := range r.hostNames() {
		s.failCheck(host)
	}
	s.keepOpening(checkTime - time.Second)
	if rebootActive {
		s.rebootMachine(s.activeMachine())
	}
	r.try()
	for _, host := range r.hostNames() {
		s.passCheck(host)
	}
}

// keepOpening opens busy connections while the directors are about to remove a server. Their sync messages are
// then still under way, and reach a standby after its own removal.
func (s *site) keepOpening(period time.Duration) {
	for end := time.Now().Add(period); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		for _, e := range externalServices {
			if e.persistent || e.quiesces {
				continue
			}
			for _, to := range slices.Repeat(targetsAt(e.name, s.externalVIPs(e.number), podPort, false), len(e.hosts())) {
				// The removal can interrupt a handshake.
				if err := s.connections.hold(lifecycle.Busy, network.Far, to, 1); err != nil {
					s.logf("%v", err)
				}
			}
		}
	}
}

func disableServer(servers []v1alpha1.RealServer, i int) []v1alpha1.RealServer {
	servers[i].State = v1alpha1.RealServerDisabled
	return servers
}

func removeServer(servers []v1alpha1.RealServer, i int) []v1alpha1.RealServer {
	return slices.Delete(servers, i, i+1)
}

// drainServers takes two hosts out of the VirtualServers by an edit, and later puts them back.
func (s *site) drainServers(edit func([]v1alpha1.RealServer, int) []v1alpha1.RealServer) {
	r := s.newRemoval()
	s.logf("%v begin to drain", r.hostNames())
	for _, e := range externalServices {
		// A drain keeps connections, but sends persistent clients elsewhere at once.
		earliest := drainTimeout
		if e.persistent {
			earliest = 0
		}
		r.mustEnd(e, earliest, drainTimeout+removalBound)
		s.editServers(e, func(servers []v1alpha1.RealServer) []v1alpha1.RealServer { return edit(servers, r.index) })
	}
	r.try()
	for _, e := range externalServices {
		s.editServers(e, slices.Clone)
	}
}

// editServers sets the real servers of a service to an edited copy of the original ones.
func (s *site) editServers(e externalService, edit func([]v1alpha1.RealServer) []v1alpha1.RealServer) {
	for _, family := range dualStack {
		vs := s.externalObject(e, family)
		servers, err := json.Marshal(edit(vs.Spec.RealServers))
		s.must(err)
		s.Patch(s.t, vs, fmt.Sprintf(`{"spec":{"realServers":%s}}`, servers))
	}
}
