//go:build kernel

package guard_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// marks derives a service's mark from its port.
type marks map[netstate.GuardKey]uint32

func (marks) Mark(k netstate.GuardKey) uint32 { return nft.MarkPrefix | uint32(k.Port) }

func (m marks) Learn(k netstate.GuardKey, mark uint32) { m[k] = mark }

func guardOf(ns *netlab.NS) guard.Guard {
	return guard.Guard{NetNS: ns.FD(), Timeout: time.Minute, Marks: marks{}}
}

func noEntries(context.Context) ([]netstate.GuardKey, error) { return nil, nil }

func ensure(t *testing.T, g guard.Guard, s guard.Settings) {
	t.Helper()
	if _, err := g.Ensure(t.Context(), s, noEntries); err != nil {
		t.Fatal(err)
	}
}

var (
	vip    = netip.MustParseAddr("192.0.2.100")
	uplink = guard.Settings{Uplink: "eth0", Directors: &[]net.HardwareAddr{{2, 0, 0, 0, 0, 1}}}
)

func port(n int) netstate.GuardKey {
	return netstate.GuardKey{VIP: vip, Protocol: netstate.TCP, Port: uint16(n)}
}

func TestChangeUsesOneTransaction(t *testing.T) {
	const services = 600 // Needs several messages.
	ns := netlab.New(t)
	g := guardOf(ns)
	add := make([]netstate.GuardChange, 0, 2*services+1)
	add = append(add, netstate.GuardChange{Verb: netstate.Add, Entry: netstate.GuardKey{VIP: vip}})
	for n := range services {
		marked := port(n + 1)
		marked.Marked = true
		add = append(add, netstate.GuardChange{Verb: netstate.Add, Entry: port(n + 1)}, netstate.GuardChange{Verb: netstate.Add, Entry: marked})
	}
	if err := g.Change(t.Context(), add...); !errors.Is(err, guard.ErrNoTable) {
		t.Errorf("Change() without a table = %v, want ErrNoTable", err)
	}
	ensure(t, g, uplink)
	before := ns.Generation()
	if err := g.Change(t.Context(), add...); err != nil {
		t.Fatal(err)
	}
	if after := ns.Generation(); after != before+1 {
		t.Errorf("%d transactions, want 1", after-before)
	}
	if existing, err := g.List(t.Context()); err != nil || len(existing) != len(add) {
		t.Errorf("the table has %d entries, %v, want %d", len(existing), err, len(add))
	}

	// A missing entry does not block other deletions, and the last change to an entry wins.
	var last []netstate.GuardChange
	for n := range services {
		last = append(last, netstate.GuardChange{Verb: netstate.Del, Entry: port(n + 2)})
	}
	last = append(last, netstate.GuardChange{Verb: netstate.Add, Entry: port(7)})
	if err := g.Change(t.Context(), last...); err != nil {
		t.Fatal(err)
	}
	existing, err := g.Read(t.Context(), func(yield func(netstate.GuardKey) bool) {
		for n := range services + 1 {
			if !yield(port(n + 1)) {
				return
			}
		}
	})
	want := map[netstate.GuardKey]netstate.Present{port(1): {}, port(7): {}}
	if diff := cmp.Diff(want, existing, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" || err != nil {
		t.Errorf("%v, entries (-want +got):\n%s", err, diff)
	}
}
