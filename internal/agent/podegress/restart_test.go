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
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop/flows"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress/egresstest"
)

// restartedNode is a node with a new agent, and with one connection that podIP opened from the VIP under the previous one.
// Its runtime is unavailable until a test sets a sandbox.
type restartedNode struct {
	t          *testing.T
	tracker    *Tracker
	reconciler *flows.Reconciler

	mu        sync.Mutex
	flows     []conntrack.Flow
	sandboxes []podnetns.Sandbox
}

func (n *restartedNode) Sandboxes(context.Context, func(string, string) bool) ([]podnetns.Sandbox, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.sandboxes == nil {
		return nil, errors.New("unavailable")
	}
	return n.sandboxes, nil
}

func (n *restartedNode) Set(_ context.Context, hop netstate.LastHop) error {
	n.reconciler.Expect(hop, false)
	return n.reconciler.Reconcile()
}

func (n *restartedNode) Delete(filter conntrack.Filter, match func(conntrack.Flow) bool) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.flows = slices.DeleteFunc(n.flows, func(f conntrack.Flow) bool { return filter.Selects(f) && match(f) })
	return nil
}

func (n *restartedNode) setSandbox(pod string, addresses ...netip.Addr) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.sandboxes = []podnetns.Sandbox{{PodUID: pod, Ready: true, Addresses: addresses}}
}

func (n *restartedNode) setPods(pods ...plan.Pod) {
	n.tracker.SetPlan(egresstest.Plan(egresstest.Snapshot(pods...)))
	if err := n.tracker.Set(n.t.Context(), netstate.LastHop{}); err != nil {
		n.t.Fatal(err)
	}
}

func (n *restartedNode) expectOpen(after time.Duration, want bool) {
	n.t.Helper()
	time.Sleep(after)
	synctest.Wait()
	n.mu.Lock()
	defer n.mu.Unlock()
	if got := len(n.flows) > 0; got != want {
		n.t.Errorf("after %s, the connection is open: %t, want %t", after, got, want)
	}
}

func selectedPod(name string, addresses ...netip.Addr) plan.Pod {
	pod := egresstest.Pod(name, addresses...)
	pod.Labels = egresstest.Pod("mail").Labels
	return pod
}

// A pod's status lacks its address during a postStart hook, so a new agent depends on the container runtime.
func TestConnectionsAfterARestart(t *testing.T) {
	for name, test := range map[string]func(*restartedNode){
		"a slow runtime names the address": func(n *restartedNode) {
			n.setPods(selectedPod("a"))
			n.expectOpen(3*time.Second, true)
			n.setSandbox("a")
			n.expectOpen(3*time.Second, true)
			n.setSandbox("a", podIP)
			n.expectOpen(time.Hour, true)
		},
		"the pod has no sandbox": func(n *restartedNode) {
			n.setPods(selectedPod("a"))
			n.expectOpen(time.Second, true)
			n.setSandbox("other")
			n.expectOpen(time.Second, false)
		},
		"the runtime never answers": func(n *restartedNode) {
			n.setPods(selectedPod("a"))
			n.expectOpen(gateLimit-time.Second, true)
			n.expectOpen(2*time.Second, false)
		},
		"the runtime never names the address": func(n *restartedNode) {
			n.setSandbox("a")
			n.setPods(selectedPod("a"))
			n.expectOpen(gateLimit-time.Second, true)
			n.expectOpen(2*time.Second, false)
		},
		"an unselected pod has the address": func(n *restartedNode) {
			n.setPods(selectedPod("a"))
			n.expectOpen(time.Second, true)
			n.setPods(selectedPod("a"), egresstest.Pod("other", podIP))
			n.expectOpen(0, false)
		},
		"a later pod replaces the owner": func(n *restartedNode) {
			n.setPods(selectedPod("a", podIP))
			n.expectOpen(time.Second, true)
			n.setPods(selectedPod("b"))
			n.expectOpen(0, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(newRestartedNode(t)) })
		})
	}
}

func newRestartedNode(t *testing.T) *restartedNode {
	server := netip.MustParseAddrPort("198.51.100.1:25")
	n := &restartedNode{t: t, flows: []conntrack.Flow{{
		Protocol: netstate.TCP, Source: netip.AddrPortFrom(podIP, 40000), Destination: server,
		Client: netip.AddrPortFrom(egresstest.VIP, 5000), Server: server, Replied: true, Established: true,
	}}}
	n.reconciler = flows.NewReconciler(n, flows.Inherited{Sources: map[netip.Addr]bool{egresstest.VIP: true}}, func() {})
	n.tracker = NewTracker(n, n, slog.New(slog.DiscardHandler))
	go n.tracker.Run(t.Context())
	return n
}
