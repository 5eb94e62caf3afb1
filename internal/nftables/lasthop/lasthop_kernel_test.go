//go:build kernel

package lasthop_test

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

var vip = netip.MustParseAddr("192.0.2.100")

// Each change is one transaction, and a deleted table is fully restored.
func TestTableFollowsChanges(t *testing.T) {
	ns := netlab.New(t)
	hop := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
	service := func(n int) netstate.ServiceKey {
		return netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: uint16(n)}
	}
	state := func(services, pods int) netstate.LastHop {
		h := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
		for n := range services {
			h.Delivered[service(n+1)] = netstate.Present{}
			var backends netstate.Backends
			for p := range pods {
				backends.Pods = append(backends.Pods, netstate.Backend{Addr: netip.AddrFrom4([4]byte{10, 244, byte(p >> 8), byte(p)}), Port: 8080, Weight: 1})
			}
			h.Services[service(n+1)] = backends
		}
		return h
	}
	set := func(want netstate.LastHop) {
		t.Helper()
		if err := hop.Set(t.Context(), want); err != nil {
			t.Fatal(err)
		}
	}
	chains := func() int {
		conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
		if err != nil {
			t.Fatal(err)
		}
		all, err := conn.ListChains()
		if err != nil {
			t.Fatal(err)
		}
		return len(all)
	}
	set(state(0, 0))
	if n := chains(); n != 0 {
		t.Errorf("an empty state has %d chains", n)
	}
	set(state(1, 1))
	base := chains() - 1
	for _, step := range []struct{ services, pods int }{{1000, 3}, {40, 1}, {40, 500}, {39, 500}, {39, 500}, {3, 2}} {
		before := ns.Generation()
		set(state(step.services, step.pods))
		if n := chains(); n != base+step.services {
			t.Errorf("%d services have %d chains", step.services, n-base)
		}
		if after := ns.Generation(); after > before+1 {
			t.Errorf("%d transactions, want 1 at most", after-before)
		}
	}
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	conn.FlushRuleset()
	if err := conn.Flush(); err != nil {
		t.Fatal(err)
	}
	set(state(3, 2))
	if n := chains(); n != base+3 {
		t.Errorf("after a flush %d services have chains, want 3", n-base)
	}
	// Services share their VIP and pods, so removing one must keep the elements that others need.
	if n := elements(t, ns, "hairpin4"); n != 2 {
		t.Errorf("%d pods in the hairpin set, want 2", n)
	}
	set(state(2, 1))
	if vips, hairpins := elements(t, ns, "vips4"), elements(t, ns, "hairpin4"); vips != 1 || hairpins != 1 {
		t.Errorf("%d VIPs and %d pods are in the table, want 1 of each", vips, hairpins)
	}
	set(state(0, 0))
	if n := chains(); n != 0 {
		t.Errorf("%d chains are left", n)
	}
}

// elements returns the size of a set in the table.
func elements(t *testing.T, ns *netlab.NS, set string) int {
	t.Helper()
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	table := &nftables.Table{Name: "lvs-operator-pods", Family: nftables.TableFamilyINet}
	all, err := conn.GetSetElements(&nftables.Set{Table: table, Name: set})
	if err != nil {
		t.Fatal(err)
	}
	return len(all)
}

// BenchmarkOnePodChanges adds and removes a pod of one service among many, each with five pods.
func BenchmarkOnePodChanges(b *testing.B) {
	for _, services := range []int{10, 1000} {
		b.Run(fmt.Sprintf("services=%d", services), func(b *testing.B) {
			hop := &lasthop.LastHop{NetNS: netlab.New(b).FD(), Timeout: time.Minute}
			var states [2]netstate.LastHop
			for more := range states {
				states[more] = netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
				for n := range services {
					service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: uint16(n + 1)}
					pods := 5
					if n == services/2 {
						pods += more
					}
					var backends netstate.Backends
					for p := range pods {
						backends.Pods = append(backends.Pods, netstate.Backend{Addr: netip.AddrFrom4([4]byte{10, 244, byte(n >> 5), byte(n<<3 + p)}), Port: 8080, Weight: 1})
					}
					states[more].Delivered[service], states[more].Services[service] = netstate.Present{}, backends
				}
			}
			// The first call writes the whole table.
			if err := hop.Set(b.Context(), states[1]); err != nil {
				b.Fatal(err)
			}
			for i := 0; b.Loop(); i++ {
				if err := hop.Set(b.Context(), states[i%2]); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

func TestRemoveDeletesTable(t *testing.T) {
	ns := netlab.New(t)
	hop := &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 80}
	if err := hop.Set(t.Context(), netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}}); err != nil {
		t.Fatal(err)
	}
	if err := hop.Remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()))
	if err != nil {
		t.Fatal(err)
	}
	if tables, err := conn.ListTables(); err != nil || len(tables) > 0 {
		t.Errorf("%d tables are left (%v)", len(tables), err)
	}
}
