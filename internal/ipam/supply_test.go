package ipam

import (
	"iter"
	"net/netip"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
)

// emptyAllocator has no obstacle to any address of its one source, which is Automatic.
func emptyAllocator(addresses func(Family) iter.Seq[netip.Addr]) Allocator {
	return Allocator{
		Claims: map[netip.Addr]Claim{}, Occupied: map[netip.Addr]bool{}, Now: time.Unix(1e9, 0),
		Sources: []Source{{
			Pool: "default", Name: "office", Mode: Automatic, Addresses: addresses,
			Contains: func(netip.Addr) bool { return true }, Admits: func(types.NamespacedName) bool { return true },
		}},
		Reserved:     func(netip.Addr) string { return "" },
		Users:        func(netip.Addr) []User { return nil },
		HasNamespace: func(string) bool { return true },
	}
}

// Free must predict how many Services of the reachable families are served, so it is 0 exactly when the next one waits.
func TestFreePredictsAllocation(t *testing.T) {
	var universe []netip.Addr
	for _, first := range []string{"192.0.2.252", "2001:db8::ffff:ffff:ffff:fffc"} {
		for addr, i := netip.MustParseAddr(first), 0; i < 8; addr, i = addr.Next(), i+1 {
			universe = append(universe, addr)
		}
	}
	rapid.Check(t, func(t *rapid.T) {
		some := func(label string) []netip.Addr {
			return rapid.SliceOfN(rapid.SampledFrom(universe), 0, 3).Draw(t, label)
		}
		listed := rapid.SliceOfN(rapid.SampledFrom(universe), 1, 24).Draw(t, "range")
		nodes, used, unreached := some("nodes"), some("VirtualServers"), some("unreachable")
		a := emptyAllocator(func(family Family) iter.Seq[netip.Addr] { return slices.Values(ofFamily(listed, family)) })
		a.Sources[0].Reaches = func(addr netip.Addr) bool { return !slices.Contains(unreached, addr) }
		a.Reserved = func(addr netip.Addr) string { return map[bool]string{true: "a node's"}[slices.Contains(nodes, addr)] }
		a.Users = func(addr netip.Addr) []User { return map[bool][]User{true: {{}}}[slices.Contains(used, addr)] }
		for _, addr := range some("occupied") {
			a.Occupied[addr] = true
		}
		for _, addr := range some("reserved") {
			a.Claims[addr] = Claim{HeldFor: []Former{{Service: types.NamespacedName{Namespace: "shop", Name: "deleted"}, Until: a.Now}}}
		}
		var families []Family
		for _, addr := range sortedUnique(listed) {
			if !slices.Contains(unreached, addr) {
				families = slices.Compact(append(families, FamilyOf(addr)))
			}
		}
		if len(families) == 0 {
			families = []Family{FamilyOf(listed[0])}
		}

		var services []*Service
		want, _ := a.Free(a.Sources[0], 100)
		for ; ; want-- {
			if free, exact := a.Free(a.Sources[0], 100); free != want || !exact {
				t.Fatalf("after %d Services, Free returns %d and %t, want %d", len(services), free, exact, want)
			}
			name := types.NamespacedName{Namespace: "shop", Name: string(rune('a' + len(services)))}
			services = append(services, &Service{Holder: Holder{Service: name, Ports: []Port{"80/TCP"}}, Families: families})
			plan, served := a.Plan(services), true
			for _, family := range families {
				o := plan.outcomes[slot{name, family}]
				served = served && o.ready
				a.Claims[o.addr] = Claim{Holders: []Holder{services[len(services)-1].Holder}}
			}
			if served != (want > 0) {
				t.Fatalf("with %d free addresses, a Service is served: %t", want, served)
			}
			if !served {
				return
			}
		}
	})
}

func TestFreeStopsAtItsLimit(t *testing.T) {
	const limit = 10
	visited := 0
	a := emptyAllocator(func(family Family) iter.Seq[netip.Addr] {
		return func(yield func(netip.Addr) bool) {
			for addr := netip.MustParseAddr("2001:db8::"); family == IPv6 && visited < 100*limit && yield(addr); addr = addr.Next() {
				visited++
			}
		}
	})
	if free, exact := a.Free(a.Sources[0], limit); free != limit || exact || visited > 2*limit {
		t.Errorf("got %d and %t after %d addresses, want %d and false", free, exact, visited, limit)
	}
}
