package podegress

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/agent/podnetns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress/egresstest"
)

var podIP = netip.MustParseAddr("10.244.1.2")

// fakeNode is the Runtime and the Table of its Tracker.
type fakeNode struct {
	t       *testing.T
	tracker *Tracker

	mu sync.Mutex
	// owner is the pod whose sandbox has podIP.
	owner         string
	unavailable   bool
	rules         netstate.Egress
	lists, writes int
}

func (n *fakeNode) Sandboxes(context.Context, func(string, string) bool) ([]podnetns.Sandbox, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.lists++
	if n.unavailable {
		return nil, errors.New("unavailable")
	}
	return []podnetns.Sandbox{{PodUID: n.owner, Ready: n.owner != "", Addresses: []netip.Addr{podIP}}}, nil
}

func (n *fakeNode) Set(_ context.Context, hop netstate.LastHop) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.writes++
	n.rules = hop.Egress
	return nil
}

func (n *fakeNode) setOwner(pod string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.owner = pod
}

func (n *fakeNode) setPods(pods ...plan.Pod) {
	n.tracker.SetPlan(egresstest.Plan(egresstest.Snapshot(pods...)))
	if err := n.tracker.Set(n.t.Context(), netstate.LastHop{}); err != nil {
		n.t.Fatal(err)
	}
}

// expect waits, and checks what happens to a new connection from podIP.
func (n *fakeNode) expect(after time.Duration, want string) {
	n.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	got := "masqueraded"
	if n.rules.Pods[podIP] == egresstest.VIP {
		got = "translated"
	} else if time.Now().Before(n.rules.GateUntil) && !slices.Contains(n.rules.Known, podIP) {
		got = "dropped"
	}
	if got != want {
		n.t.Errorf("after %s, a connection is %s, want %s", after, got, want)
	}
}

func withNode(t *testing.T, unavailable bool, test func(*fakeNode)) {
	synctest.Test(t, func(t *testing.T) {
		n := &fakeNode{t: t, unavailable: unavailable}
		n.tracker = NewTracker(n, n, slog.New(slog.DiscardHandler))
		go n.tracker.Run(t.Context())
		test(n)
	})
}

func TestAStuckPodDelaysOthersByLessThanARetransmission(t *testing.T) {
	withNode(t, false, func(n *fakeNode) {
		n.setPods(egresstest.Pod("mail"))
		n.expect(5*time.Minute, "dropped")
		n.setOwner("other")
		n.expect(500*time.Millisecond, "masqueraded")
	})
}

func TestTheRuntimeOverridesTheStatus(t *testing.T) {
	withNode(t, false, func(n *fakeNode) {
		n.setPods(egresstest.Pod("mail"))
		n.expect(0, "dropped")
		n.setOwner("mail")
		n.expect(fastInterval, "translated")
		n.setPods(egresstest.Pod("mail", podIP))
		n.expect(time.Minute, "translated")
		n.setOwner("other")
		n.expect(slowInterval, "masqueraded")
	})
}

func TestWithoutTheRuntime(t *testing.T) {
	withNode(t, true, func(n *fakeNode) {
		n.setPods(egresstest.Pod("mail"))
		n.expect(gateLimit-time.Second, "dropped")
		n.expect(2*time.Second, "masqueraded")
		n.setPods(egresstest.Pod("mail", podIP))
		n.expect(0, "translated")
		n.setPods(egresstest.Pod("mail", podIP), egresstest.Pod("other", podIP))
		n.expect(0, "dropped")
	})
}

func TestANodeAtRestCostsNothing(t *testing.T) {
	withNode(t, false, func(n *fakeNode) {
		n.setPods(egresstest.Pod("other"))
		n.expect(time.Minute, "masqueraded")
		if n.lists != 0 {
			n.t.Errorf("the runtime got %d requests without a selected pod", n.lists)
		}
		n.setOwner("mail")
		n.setPods(egresstest.Pod("mail", podIP))
		n.expect(time.Minute, "translated")
		if n.writes != 2 {
			n.t.Errorf("2 plans caused %d writes", n.writes)
		}
	})
}
