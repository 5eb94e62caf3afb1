package simulation

import (
	"slices"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
)

// Eventually polls a condition, and ends the test unless it holds within a bound.
func Eventually(t *testing.T, bound time.Duration, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(bound); !holds(); time.Sleep(sampleInterval) {
		if !time.Now().Before(deadline) {
			t.Fatalf("not within %s: %s", bound, what)
		}
	}
}

// LeaseVersions returns every version of the Lease, the oldest first. They must not be modified.
func (p *Pool) LeaseVersions() (leases []*coordinationv1.Lease) {
	p.api.mu.Lock()
	defer p.api.mu.Unlock()
	for _, version := range p.api.versions {
		leases = append(leases, version.lease)
	}
	return leases
}

// Lease returns the current Lease.
func (p *Pool) Lease() *coordinationv1.Lease {
	p.api.mu.Lock()
	defer p.api.mu.Unlock()
	return p.api.lease()
}

// Holder returns the node that the Lease names, or nil.
func (p *Pool) Holder() *Node {
	if holder := p.Lease().Spec.HolderIdentity; holder != nil {
		return p.node(*holder)
	}
	return nil
}

// Announcers returns the directors that announce the VIP, on either side of a partition.
func (p *Pool) Announcers() []*Node {
	return slices.DeleteFunc(slices.Clone(p.Directors), func(n *Node) bool { return !n.Announces() })
}

// AwaitActive waits until a director holds the Lease and announces.
func (p *Pool) AwaitActive(t *testing.T, bound time.Duration, n *Node) {
	t.Helper()
	Eventually(t, bound, n.Name+" holds the Lease and announces", func() bool { return p.Holder() == n && n.Announces() })
}

// AwaitSettled waits until all directors are ready, see each other, and report that they could take over. The Lease,
// the statuses, the announcements and the neighbor entries must then name one director, which it returns.
func (p *Pool) AwaitSettled(t *testing.T) (active *Node) {
	t.Helper()
	// The status of a process that has just ended says nothing about the next one.
	time.Sleep(2 * reportInterval)
	for _, n := range p.Directors {
		Eventually(t, time.Minute, n.Name+" is a synced candidate, and sees all peers", func() bool {
			return n.Ready() && n.GossipMembers() == len(p.Directors)-1 &&
				n.reports(v1alpha1.ConditionCandidate) && n.reports(v1alpha1.ConditionConnectionsSynced)
		})
	}
	Eventually(t, 3*reportInterval, "only the holder of the Lease announces, and reports being active", func() bool {
		active = p.Holder()
		return active != nil && !slices.ContainsFunc(p.Directors, func(n *Node) bool {
			return n.Announces() != (n == active) || (len(n.Status().Groups) > 0) != (n == active)
		})
	})
	p.WantOnlyAnnouncer(t, active)
	return active
}

// WantOnlyAnnouncer fails the test unless exactly one director announces, and the neighbor entries point to it.
func (p *Pool) WantOnlyAnnouncer(t *testing.T, want *Node) {
	t.Helper()
	if got := p.Announcers(); !slices.Equal(got, []*Node{want}) {
		t.Errorf("%v announce, want only %s", got, want)
	}
	p.WantNeighborEntries(t, want)
}

// WantNeighborEntries fails the test unless the router and the client send to a director. The client may be resolving the VIP.
func (p *Pool) WantNeighborEntries(t *testing.T, want *Node) {
	t.Helper()
	Eventually(t, sampleInterval, "the client has resolved the VIP", func() bool { return p.Client.Neighbor(VIP) != nil })
	for _, host := range []*lan.Host{p.Router, p.Client} {
		if got := host.Neighbor(VIP); got != want.Host {
			t.Errorf("the neighbor entry of %s points to %v, want %s", host, got, want)
		}
	}
}

// Outage runs an event, and returns the longest time for which the requests of either client failed.
func (p *Pool) Outage(event func()) (longest time.Duration) {
	began := p.history.now()
	event()
	time.Sleep(robustness.FailStaticBound + sampleInterval) // The last requests end.
	current := map[robustness.Service]time.Duration{}
	for _, r := range p.history.since(began).Requests {
		if current[r.Service] += sampleInterval; r.Server != "" {
			current[r.Service] = 0
		}
		longest = max(longest, current[r.Service])
	}
	return longest
}

// WantNoLoss fails the test if a request fails during an event.
func (p *Pool) WantNoLoss(t *testing.T, event func()) {
	t.Helper()
	if outage := p.Outage(event); outage > 0 {
		t.Errorf("requests failed for %s, want none to fail", outage)
	}
}

// WantShortOutage fails the test unless requests fail for at most a bound. Some must fail, or the event did not happen.
func (p *Pool) WantShortOutage(t *testing.T, bound time.Duration, event func()) {
	t.Helper()
	if outage := p.Outage(event); outage == 0 || outage > bound {
		t.Errorf("requests failed for %s, want an outage of at most %s", outage, bound)
	}
}

// Transitions runs an event, and returns the changes of roles during it.
func (p *Pool) Transitions(event func()) []robustness.Transition {
	began := p.history.now()
	event()
	return p.history.since(began).Transitions
}

// WantStableRoles fails the test if the Lease moves or a director changes its role during an event.
func (p *Pool) WantStableRoles(t *testing.T, event func()) {
	t.Helper()
	active, moves := p.Holder(), *p.Lease().Spec.LeaseTransitions
	transitions := p.Transitions(event)
	if moves = *p.Lease().Spec.LeaseTransitions - moves; moves != 0 || len(transitions) > 0 {
		t.Errorf("the Lease moved %d times, and the roles changed by %v, want no change", moves, transitions)
	}
	p.WantOnlyAnnouncer(t, active)
}

// WantOneTakeover fails the test unless one director becomes active during an event, once and for one of the reasons.
// It returns that director.
func (p *Pool) WantOneTakeover(t *testing.T, event func(), reasons ...string) *Node {
	t.Helper()
	activations := slices.DeleteFunc(p.Transitions(event), func(t robustness.Transition) bool { return !t.Active })
	if len(activations) != 1 || !slices.Contains(reasons, activations[0].Reason) {
		t.Fatalf("the activations are %v, want one for a reason among %q", activations, reasons)
	}
	return p.node(activations[0].Director)
}
