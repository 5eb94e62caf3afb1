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

	"github.com/prometheus/client_golang/prometheus"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var (
	first4, second4 = netip.MustParseAddr("192.168.11.11"), netip.MustParseAddr("192.168.11.12")
	first6          = netip.MustParseAddr("fd00:11::11")
	vip6            = netstate.Key{Addr: netip.MustParseAddr("fd00:11::200")}
)

// knownTo tells a director of the other of two.
func knownTo(p *process, other Peer) {
	other.Live = true
	p.SetPeers(Rank{}, []Peer{other})
}

func lb1() Peer {
	return Peer{Node: "lb-1", Address: first4, IPv6Address: first6, MAC: "02:00:00:00:00:0b", Candidate: true}
}

func lb2() Peer {
	return Peer{Node: "lb-2", Address: second4, MAC: "02:00:00:00:00:0c", Candidate: true}
}

func wantRelay(t *testing.T, when string, n *node, want ...netip.Addr) {
	t.Helper()
	if got := n.relaysTo(); !slices.Equal(got, want) {
		t.Errorf("%s it relays to %v, want %v", when, got, want)
	}
}

func wantMoving(t *testing.T, when string, n *node, want ...netip.Addr) {
	t.Helper()
	n.mu.Lock()
	got := slices.SortedFunc(maps.Keys(n.relay.Moving), netip.Addr.Compare)
	n.mu.Unlock()
	if !slices.Equal(got, want) {
		t.Errorf("%s VIPs that are moving are %v, want %v", when, got, want)
	}
}

func TestUnknownConnectionsGoToTheDirectorBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leases{}
		n1, n2, dir := newNode(11), newNode(12), t.TempDir()
		one := start(t, "lb-1", n1, l, t.TempDir())
		one.Join(pool())
		one.plan(vip1)
		one.Program(desired(vip6, first6))
		pass(5 * time.Second)
		two := start(t, "lb-2", n2, l, dir)
		two.Join(pool())
		two.plan(vip1)
		two.Program(desired(vip6, first6))
		knownTo(one, lb2())
		unknown := lb1()
		unknown.MAC = ""
		knownTo(two, unknown)
		pass(15 * time.Second)
		if l.holder() != "lb-1" {
			t.Fatalf("the Lease is %q's, want lb-1's", l.holder())
		}
		wantRelay(t, "as long as it cannot tell what the other hands on,", n2)
		knownTo(two, lb1())
		pass(2 * judgeEvery)
		wantRelay(t, "as long as nobody had the VIPs before the holder,", n1)
		wantRelay(t, "a standby needs no time at a takeover:", n2, first4, first6)
		wantMoving(t, "a standby may get the VIPs at any moment:", n2, vip1.Addr, vip6.Addr)

		// That it did not answer is from a time when it was down.
		n2.setGone(first4)
		one.stop()
		pass(judgeEvery)
		n2.setGone(netip.Addr{})
		pass(young / 2)
		if l.holder() != "lb-2" {
			t.Fatalf("the Lease is %q's, want lb-2's", l.holder())
		}
		wantRelay(t, "after a takeover", n2, first4, first6)
		wantMoving(t, "after a takeover", n2, vip1.Addr, vip6.Addr)
		pass(young)
		wantMoving(t, "when connections have been shared", n2)

		// The next process has it from the checkpoint: the Lease names it itself.
		two.end()
		<-two.gone
		n2.relay.To = nil
		two = start(t, "lb-2", n2, l, dir)
		two.Join(pool())
		two.plan(vip1)
		two.Program(desired(vip6, first6))
		two.SetPeers(Rank{}, []Peer{lb1()})
		pass(5 * time.Second)
		wantRelay(t, "after a restart", n2, first4, first6)

		n2.setGone(first4)
		pass(2*probeEvery + judgeEvery)
		wantRelay(t, "after the machine before it is gone", n2)
	})
}

// TestAGuardThatIsSwitchedOnRelays: as long as there is none the kernel takes no word of it.
func TestAGuardThatIsSwitchedOnRelays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leases{}
		without := pool()
		without.Guard = false
		active(t, l, t.TempDir())
		n2 := newNode(12)
		two := start(t, "lb-2", n2, l, t.TempDir())
		two.Join(without)
		two.plan(vip1)
		knownTo(two, lb1())
		pass(5 * time.Second)
		wantRelay(t, "without a guard", n2)
		n2.mu.Lock()
		n2.slow = 100 * time.Millisecond
		n2.mu.Unlock()
		two.Join(pool())
		pass(2 * time.Second)
		wantRelay(t, "with one", n2, first4)
	})
}

func TestADirectorThatLeftThePoolIsSentNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leases{}
		one := start(t, "lb-1", newNode(11), l, t.TempDir())
		one.Join(pool())
		one.plan(vip1)
		one.Program(desired(vip6, first6))
		pass(5 * time.Second)
		n2 := newNode(12)
		two := start(t, "lb-2", n2, l, t.TempDir())
		two.Join(pool())
		two.plan(vip1)
		two.Program(desired(vip6, first6))
		knownTo(one, lb2())
		knownTo(two, lb1())
		pass(2 * time.Second)
		wantRelay(t, "while the active director is in the pool", n2, first4, first6)
		two.SetPeers(Rank{}, nil)
		pass(time.Second)
		wantRelay(t, "when it left", n2)
	})
}

func TestMetricsTellOfTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		n1 := newNode(11)
		one := startWith(t, "lb-1", n1, &leases{}, t.TempDir(), NewMetrics(registry))
		one.Join(pool())
		one.plan(vip1)
		pass(5 * time.Second)
		value := func(name string) float64 {
			t.Helper()
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, family := range families {
				if family.GetName() == name {
					return family.GetMetric()[0].GetGauge().GetValue()
				}
			}
			t.Fatalf("there is no metric %s", name)
			return 0
		}
		ago := float64(time.Now().UnixMilli())/1000 - value("lvs_director_lease_renewed_timestamp_seconds")
		if ago < 0 || ago > 2 {
			t.Errorf("the Lease was renewed %v s ago, want up to 2: it is renewed each second", ago)
		}
		if value("lvs_director_relaying") != 0 {
			t.Error("it relays, and there is nobody to relay to")
		}
	})
}

// A machine that was found silent before its Lease was taken is not waited for.
func TestNothingIsHandedOnToAMachineThatIsKnownToBeDead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &leases{}, t.TempDir())
		s := p.present()
		p.SetPeers(Rank{}, []Peer{{Node: "lb-2", Address: first4, MAC: "02:00:00:00:00:0c"}})
		s.mu.Lock()
		s.groups[0].previous = "lb-2"
		s.mu.Unlock()
		pass(time.Second)
		wantRelay(t, "before", p.node, first4)
		s.groups[0].transition(Transition{Active: true, Reason: string(election.HolderDead), At: time.Now()})
		pass(time.Second)
		wantRelay(t, "after it was found dead", p.node)
	})
}

// countingNode is a busy node that counts how often it is told a relay.
type countingNode struct {
	busyNode
	told *atomic.Int32
}

func (n countingNode) SetRelay(ctx context.Context, relay kernel.Relay) error {
	n.told.Add(1)
	return n.busyNode.SetRelay(ctx, relay)
}

func TestAStandbyTellsTheRelayOfManyNewVIPsOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := &leases{}, newNode(12)
		one := start(t, "lb-1", newNode(11), l, t.TempDir())
		one.Join(pool())
		one.plan(vip1)
		pass(5 * time.Second)
		var told atomic.Int32
		two := startAs(t, "lb-2", n, l, t.TempDir(), func(c *Config) { c.Kernel = countingNode{busyNode{n}, &told} })
		two.Join(pool())
		two.plan(vip1)
		knownTo(one, lb2())
		knownTo(two, lb1())
		pass(time.Minute)

		told.Store(0)
		vips := []netstate.Key{vip1}
		for addr := netip.MustParseAddr("10.9.0.1"); len(vips) < 1500; addr = addr.Next() {
			vips = append(vips, netstate.Key{Addr: addr})
		}
		two.plan(vips...)
		pass(2 * time.Minute)
		n.mu.Lock()
		defer n.mu.Unlock()
		if got := len(n.relay.To); got != len(vips) || told.Load() != 1 {
			t.Errorf("the relay has %d of %d VIPs, and was told %d times", got, len(vips), told.Load())
		}
	})
}
