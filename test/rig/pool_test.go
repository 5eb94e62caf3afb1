//go:build rig

package rig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/agreement"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const (
	// webVIP and webVIP6 use the wrr scheduler, and mhVIP and mhVIP6 use mh.
	webVIP, webVIP6 = "192.168.11.217", "fd00:11::217"
	mhVIP, mhVIP6   = "192.168.11.218", "fd00:11::218"

	// leaseDuration is the pool's default.
	leaseDuration = 3 * time.Second
	// syncDelay is twice the interval at which kernels synchronize connections.
	syncDelay = 4 * time.Second
	// openConnections is the number of connections per VIP that must survive an event.
	openConnections = 20
)

var allVIPs = []string{webVIP, mhVIP, webVIP6, mhVIP6}

// pool is a rig with several directors in one group.
type pool struct{ *rigtest.Rig }

// newPair starts two directors that serve allVIPs.
func newPair(t *testing.T) pool {
	t.Helper()
	p := pool{rigtest.New(t)}
	p.AddDirector(t)
	p.AddDirector(t)
	mh := func(spec *v1alpha1.VirtualServerSpec) { spec.Scheduler = v1alpha1.SchedulerMaglevHashing }
	servers := []*v1alpha1.VirtualServer{
		rigtest.Web("web", webVIP), rigtest.Web("mh", mhVIP, mh), rigtest.Web("web-ipv6", webVIP6), rigtest.Web("mh-ipv6", mhVIP6, mh),
	}
	for _, vs := range servers {
		vs.Spec.HealthChecks[0].Interval = seconds(2) // Eight checks a second would take too much emulated CPU.
	}
	p.Serve(t, servers...)
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	return p
}

// roles returns the holder of the Lease and the other director of a pair.
func (p pool) roles(t *testing.T) (active, standby *rigtest.Node) {
	t.Helper()
	active = p.Holder(t, 0)
	if active == nil {
		t.Fatal("nobody holds the Lease")
	}
	if active == p.Directors[0] {
		return active, p.Directors[1]
	}
	return active, p.Directors[0]
}

// run runs a scenario as a subtest. Throughout it, the Lease and the statuses must name the same
// active director, except for a moment after each transition.
func (p pool) run(t *testing.T, name string, scenario func(*testing.T, pool)) {
	t.Helper()
	p.runWithoutAgreement(t, name, func(t *testing.T, p pool) {
		p.wantAgreement(t)
		scenario(t, p)
		p.awaitShownActive(t, p.Holder(t, 0))
	})
}

// runWithoutAgreement is for scenarios in which the statuses cannot be written for a while.
func (p pool) runWithoutAgreement(t *testing.T, name string, scenario func(*testing.T, pool)) {
	t.Helper()
	if !t.Run(name, func(t *testing.T) { scenario(t, p) }) {
		t.FailNow() // The directors are in an unknown state, so later scenarios would mislead.
	}
}

// long marks a scenario that only make e2e-all runs.
func long(scenario func(*testing.T, pool)) func(*testing.T, pool) {
	return func(t *testing.T, p pool) {
		rigtest.Long(t)
		scenario(t, p)
	}
}

// wantAgreement compares the Lease with the statuses until the test ends. If no sample was past the grace period
// by then, it compares the final state for that long, so that a short scenario cannot pass unchecked.
func (p pool) wantAgreement(t *testing.T) {
	t.Helper()
	const grace = 10 * time.Second // An emulated director that has just started writes its status late.
	options := agreement.Options{
		Reader: p.API, Pool: "default", Lease: rigtest.LeaseKey(0), VirtualServer: client.ObjectKey{Namespace: "default", Name: "web"}, Grace: grace,
	}
	report := agreement.Start(context.Background(), options)
	t.Cleanup(func() {
		result := report()
		if t.Skipped() || t.Failed() && result.Evaluated == 0 {
			return
		}
		if result.Evaluated == 0 {
			report = agreement.Start(context.Background(), options)
			time.Sleep(grace + 4*time.Second)
			result = report()
		}
		if err := result.Err(); err != nil {
			t.Errorf("%v: %+v", err, result.Disagreements)
		}
	})
}

// awaitShownActive waits until the Lease, the VirtualServer and the Directors all show that a node
// is the only active director.
func (p pool) awaitShownActive(t *testing.T, want *rigtest.Node) {
	t.Helper()
	rigtest.Eventually(t, 2*time.Minute, func() error {
		var active []*rigtest.Node
		for _, node := range p.Directors {
			status := node.DirectorStatus(t)
			if status.Display != nil && strings.HasPrefix(status.Display.Active, "1/") && meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionAlive) {
				active = append(active, node)
			}
		}
		holder, display := p.Holder(t, 0), p.VirtualServer(t, "web").Status.Display
		if holder == nil || holder != want || display == nil || display.Directors != want.Name || !slices.Equal(active, []*rigtest.Node{want}) {
			return fmt.Errorf("the Lease names %v, the VirtualServer %+v and the Directors %v, want %v", holder, display, active, want)
		}
		return nil
	})
}

// awaitGossip waits until every director sees n others alive.
func (p pool) awaitGossip(t *testing.T, n int) {
	t.Helper()
	for _, node := range p.Directors {
		node.Director.AwaitMetric(t, time.Minute, rigtest.GossipMembersSeries, float64(n))
	}
}

// awaitSynced waits until every director knows the open connections, and so may be a successor.
func (p pool) awaitSynced(t *testing.T) {
	t.Helper()
	for _, node := range p.Directors {
		node.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	}
}

// awaitSingleAnnouncer returns the director that alone has announced for five seconds. A director
// that has just started, or that finds a competitor, takes two seconds to decide.
func (p pool) awaitSingleAnnouncer(t *testing.T) (announcer *rigtest.Node) {
	t.Helper()
	since := time.Now()
	rigtest.Eventually(t, 2*time.Minute, func() error {
		var announcing []*rigtest.Node
		for _, node := range p.Directors {
			metrics, err := node.Director.Scrape(t.Context())
			if err != nil {
				announcer = nil
				return err
			}
			if metrics[rigtest.ActiveSeries] == 1 {
				announcing = append(announcing, node)
			}
		}
		if len(announcing) != 1 {
			announcer = nil
			return fmt.Errorf("%v announce, want one director", announcing)
		}
		if announcing[0] != announcer {
			announcer, since = announcing[0], time.Now()
		}
		if time.Since(since) < 5*time.Second {
			return fmt.Errorf("%s has only just become the single announcer", announcer)
		}
		return nil
	})
	return announcer
}

// wantOnlyAnnouncer fails the test unless exactly the given director announces.
func (p pool) wantOnlyAnnouncer(t *testing.T, want *rigtest.Node) {
	t.Helper()
	for _, node := range p.Directors {
		if got := node.Announces(t); got != (node == want) {
			t.Errorf("%s announces = %t, want only %s to announce", node, got, want)
		}
	}
}

// stillHolds reports whether a node still holds the Lease. In virtual time, any loss ends the test. In real time,
// it tolerates an expired Lease, because a starting process can leave the holder no emulated CPU time.
func (p pool) stillHolds(t *testing.T, node *rigtest.Node) bool {
	t.Helper()
	holder := p.Holder(t, 0)
	if holder == node {
		return true
	}
	if holder == nil || rigtest.VirtualTime() {
		t.Fatalf("the Lease moved from %s to %v", node, holder)
	}
	t.Logf("the Lease moved from %s to %s", node, holder)
	awaitActivation(t, holder, nil, "Expired")
	return false
}

// awaitActivation waits until a Director reports a transition to active, for one of the reasons,
// that differs from the earlier one.
func awaitActivation(t *testing.T, node *rigtest.Node, earlier *v1alpha1.DirectorTransition, reasons ...string) {
	t.Helper()
	rigtest.Eventually(t, time.Minute, func() error {
		last := node.DirectorStatus(t).LastTransition
		if last == nil || earlier != nil && last.Time.Equal(&earlier.Time) || !slices.Contains(reasons, strings.TrimPrefix(last.Reason, "Active: ")) {
			return fmt.Errorf("the last transition of %s is %+v and was %+v, want an activation for one of %q", node, last, earlier, reasons)
		}
		return nil
	})
}

// term returns the holder and the epoch of a group's Lease.
func (p pool) term(t *testing.T, group int) string {
	t.Helper()
	return fmt.Sprintf("%v in epoch %s", p.Holder(t, group), p.Lease(t, group).Annotations["lvs-operator.io/epoch"])
}

// wantStableRoles runs an event and fails the test if the Lease moves or any director changes its role.
func (p pool) wantStableRoles(t *testing.T, event func()) {
	t.Helper()
	active := p.Holder(t, 0)
	if len(active.Transitions(t)) == 0 {
		t.Fatalf("the active director %s counts no transitions, so the counter proves nothing", active)
	}
	state := func() map[string]any {
		state := map[string]any{"Lease": p.term(t, 0)}
		for _, node := range p.Directors {
			state[node.Name] = node.Transitions(t)
		}
		return state
	}
	before := state()
	event()
	if diff := cmp.Diff(before, state()); diff != "" {
		t.Errorf("roles changed (-before +after):\n%s", diff)
	}
	p.wantOnlyAnnouncer(t, active)
}
