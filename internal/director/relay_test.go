package director

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var (
	first4, second4 = netip.MustParseAddr("192.168.11.11"), netip.MustParseAddr("192.168.11.12")
	first6          = netip.MustParseAddr("fd00:11::11")
	vip6            = netstate.Key{Addr: netip.MustParseAddr("fd00:11::200")}
)

// knownTo sets a director's only peer, as live.
func knownTo(p *process, other peers.Peer) {
	other.Live = true
	p.SetPeers(peers.Rank{}, []peers.Peer{other})
}

func lb1() peers.Peer {
	return peers.Peer{Node: "lb-1", Address: first4, IPv6Address: first6, MAC: "02:00:00:00:00:0b", Candidate: true}
}

func lb2() peers.Peer {
	return peers.Peer{Node: "lb-2", Address: second4, MAC: "02:00:00:00:00:0c", Candidate: true}
}

func wantRelay(t *testing.T, when string, n *fakeNode, want ...netip.Addr) {
	t.Helper()
	if got := n.relaysTo(); !slices.Equal(got, want) {
		t.Errorf("%s: relays to %v, want %v", when, got, want)
	}
}

func wantMoving(t *testing.T, when string, n *fakeNode, want ...netip.Addr) {
	t.Helper()
	n.mu.Lock()
	got := slices.SortedFunc(maps.Keys(n.relay.Moving), netip.Addr.Compare)
	n.mu.Unlock()
	if !slices.Equal(got, want) {
		t.Errorf("%s: moving VIPs = %v, want %v", when, got, want)
	}
}

func TestUnknownConnectionsGoToPreviousDirector(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		n1, n2, dir := newNode(11), newNode(12), t.TempDir()
		one := start(t, "lb-1", n1, l, t.TempDir())
		one.Join(pool())
		one.plan(vip1)
		one.Plans.Program(plantest.Plan(vip6, first6))
		advance(5 * time.Second)
		two := start(t, "lb-2", n2, l, dir)
		two.Join(pool())
		two.plan(vip1)
		two.Plans.Program(plantest.Plan(vip6, first6))
		knownTo(one, lb2())
		unknown := lb1()
		unknown.MAC = ""
		knownTo(two, unknown)
		advance(15 * time.Second)
		if l.holder() != "lb-1" {
			t.Fatalf("holder %q, want lb-1", l.holder())
		}
		wantRelay(t, "without the peer's MAC address", n2)
		knownTo(two, lb1())
		advance(2 * evaluateInterval)
		wantRelay(t, "without a previous holder", n1)
		wantRelay(t, "on a standby", n2, first4, first6)
		wantMoving(t, "on a standby", n2, vip1.Addr, vip6.Addr)

		// The first probe result is stale, from a time when the node was down.
		n2.setDown(first4)
		one.stop()
		advance(evaluateInterval)
		n2.setDown(netip.Addr{})
		advance(handoff.SyncDelay / 2)
		if l.holder() != "lb-2" {
			t.Fatalf("holder %q, want lb-2", l.holder())
		}
		wantRelay(t, "after a takeover", n2, first4, first6)
		wantMoving(t, "after a takeover", n2, vip1.Addr, vip6.Addr)
		advance(handoff.SyncDelay)
		wantMoving(t, "after connection sync has caught up", n2)

		// The Lease now names lb-2, so the next process needs the checkpoint to know its
		// predecessor.
		two.cancel()
		<-two.done
		n2.relay.To = nil
		two = start(t, "lb-2", n2, l, dir)
		two.Join(pool())
		two.plan(vip1)
		two.Plans.Program(plantest.Plan(vip6, first6))
		two.SetPeers(peers.Rank{}, []peers.Peer{lb1()})
		advance(5 * time.Second)
		wantRelay(t, "after a restart", n2, first4, first6)

		n2.setDown(first4)
		advance(2*handoff.ProbeInterval + evaluateInterval)
		wantRelay(t, "after the previous node is down", n2)
	})
}

// Without a guard, the kernel ignores SetRelay.
func TestRelayIsProgrammedWhenGuardIsEnabled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		without := pool()
		without.Guard = false
		active(t, l, t.TempDir())
		n2 := newNode(12)
		two := start(t, "lb-2", n2, l, t.TempDir())
		two.Join(without)
		two.plan(vip1)
		knownTo(two, lb1())
		advance(5 * time.Second)
		wantRelay(t, "without a guard", n2)
		n2.mu.Lock()
		n2.slow = 100 * time.Millisecond
		n2.mu.Unlock()
		two.Join(pool())
		advance(2 * time.Second)
		wantRelay(t, "with a guard", n2, first4)
	})
}

func TestRelayEndsWhenPeerLeavesPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		one := start(t, "lb-1", newNode(11), l, t.TempDir())
		one.Join(pool())
		one.plan(vip1)
		one.Plans.Program(plantest.Plan(vip6, first6))
		advance(5 * time.Second)
		n2 := newNode(12)
		two := start(t, "lb-2", n2, l, t.TempDir())
		two.Join(pool())
		two.plan(vip1)
		two.Plans.Program(plantest.Plan(vip6, first6))
		knownTo(one, lb2())
		knownTo(two, lb1())
		advance(2 * time.Second)
		wantRelay(t, "while the active director is in the pool", n2, first4, first6)
		two.SetPeers(peers.Rank{}, nil)
		advance(time.Second)
		wantRelay(t, "after it has left", n2)
	})
}

// A takeover from a dead holder must not wait for further probes.
func TestNothingIsRelayedToDeadHolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		s := p.current()
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Address: first4, MAC: "02:00:00:00:00:0c"}})
		group := *s.env.View().Groups[0]
		group.Previous = "lb-2"
		s.env.SetGroup(0, group)
		advance(time.Second)
		wantRelay(t, "before", p.node, first4)
		s.onTransition(roles.Transition{Active: true, Reason: string(election.HolderDead), At: time.Now()})
		advance(time.Second)
		wantRelay(t, "after it was found dead", p.node)
	})
}

// countingNode is a busyNode that counts the calls of SetRelay.
type countingNode struct {
	busyNode
	calls *atomic.Int32
}

func (n countingNode) SetRelay(ctx context.Context, relay guard.Relay) error {
	n.calls.Add(1)
	return n.busyNode.SetRelay(ctx, relay)
}

func TestStandbyProgramsRelayOnceForManyVIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := &fakeLeases{}, newNode(12)
		one := start(t, "lb-1", newNode(11), l, t.TempDir())
		one.Join(pool())
		one.plan(vip1)
		advance(5 * time.Second)
		var calls atomic.Int32
		two := startAs(t, "lb-2", n, l, t.TempDir(), func(c *Config) { c.Kernel = countingNode{busyNode{n}, &calls} })
		two.Join(pool())
		two.plan(vip1)
		knownTo(one, lb2())
		knownTo(two, lb1())
		advance(time.Minute)

		calls.Store(0)
		vips := []netstate.Key{vip1}
		for addr := netip.MustParseAddr("10.9.0.1"); len(vips) < 1500; addr = addr.Next() {
			vips = append(vips, netstate.Key{Addr: addr})
		}
		two.plan(vips...)
		advance(2 * time.Minute)
		n.mu.Lock()
		defer n.mu.Unlock()
		if got := len(n.relay.To); got != len(vips) || calls.Load() != 1 {
			t.Errorf("the relay has %d of %d VIPs, and was programmed %d times", got, len(vips), calls.Load())
		}
	})
}
