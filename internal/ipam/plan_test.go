package ipam

import (
	"fmt"
	"iter"
	"net/netip"
	"runtime"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

func nth(n int) netip.Addr {
	return netip.AddrFrom4([4]byte{198, 18, byte(n / 250), byte(1 + n%250)})
}

// largeAllocator has one range of the given size. It counts lookups, as a measure of work that does
// not depend on the hardware.
func largeAllocator(size int, lookups *int) Allocator {
	allocator := newAllocator(map[netip.Addr]Claim{})
	allocator.Sources = []Source{{
		Pool: "default", Name: "large", Mode: Automatic,
		Addresses: func(Family) iter.Seq[netip.Addr] {
			return func(yield func(netip.Addr) bool) {
				for n := 0; n < size && yield(nth(n)); n++ {
				}
			}
		},
		Contains: func(addr netip.Addr) bool { *lookups++; return addr.Compare(nth(size)) < 0 },
		Admits:   func(types.NamespacedName) bool { return true },
	}}
	return allocator
}

// Ordinary requests must fit the work limit of their namespace, and costly ones must not affect
// other namespaces.
func TestPlanForManyServices(t *testing.T) {
	const services = 5000
	everything := make([]netip.Addr, 1000)
	for i := range everything {
		everything[i] = nth(i)
	}
	for name, tc := range map[string]struct {
		size, ready int
		change      func(i int, s *Service)
		costly      bool
	}{
		"automatic":       {size: 6000, ready: services, change: func(int, *Service) {}},
		"pinned":          {size: 6000, ready: services, change: func(i int, s *Service) { s.Requested = []netip.Addr{nth(i)} }},
		"restored":        {size: 6000, ready: services, change: func(i int, s *Service) { s.Previous = []netip.Addr{nth(i)} }},
		"pairs with keys": {size: 6000, ready: services, change: func(i int, s *Service) { s.Share, s.Ports = fmt.Sprint(i/2), []Port{Port(fmt.Sprint(i%2, "/TCP"))} }},
		"a small range":   {size: 250, ready: 249, change: func(int, *Service) {}},
		"long lists":      {size: 6000, costly: true, change: func(_ int, s *Service) { s.Requested = everything }},
		"one key":         {size: 6000, costly: true, change: func(_ int, s *Service) { s.Share = "key" }},
	} {
		t.Run(name, func(t *testing.T) {
			victim := service("victim", "web", "", "80/TCP")
			victim.Created = time.Unix(1, 0)
			if tc.size < services {
				victim.Requested = []netip.Addr{nth(0)}
			}
			all := []*Service{&victim}
			for i := range services {
				s := service("noisy", fmt.Sprint(i), "", "80/TCP")
				tc.change(i, &s)
				all = append(all, &s)
			}
			lookups, begin := 0, time.Now()
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			plan := largeAllocator(tc.size, &lookups).Plan(all)
			runtime.ReadMemStats(&after)
			allocated := (after.TotalAlloc - before.TotalAlloc) >> 20
			t.Logf("%d lookups and %d MiB in %s", lookups, allocated, time.Since(begin))
			if allocated > 64 {
				t.Errorf("the plan allocated %d MiB", allocated)
			}
			ready, deferred := 0, 0
			for at, o := range plan.outcomes {
				if o.ready && at.service != victim.Service {
					ready++
				} else if o.problem.Reason == ReasonTooManyRequests {
					deferred++
				}
			}
			if !plan.outcomes[slot{victim.Service, IPv4}].ready || lookups > 2*maxWork/checkCost {
				t.Errorf("after %d lookups the other namespace has the outcome %+v", lookups, plan.outcomes[slot{victim.Service, IPv4}])
			}
			if tc.costly != (deferred > 0) || ready == 0 || !tc.costly && ready != tc.ready {
				t.Errorf("%d Services get an address, and %d are deferred", ready, deferred)
			}
		})
	}
}

func TestTenantCannotEvictReservationOfAnother(t *testing.T) {
	victim := Former{Service: types.NamespacedName{Namespace: "victim", Name: "web"}, Ports: []Port{"80/TCP"}}
	for _, ports := range []int{1, 1024} {
		formers := []Former{victim}
		for i := range 2 * maxHolders {
			formers = withFormer(formers, Former{Service: types.NamespacedName{Namespace: "noisy", Name: fmt.Sprint(i)}, Ports: make([]Port, ports)})
		}
		if len(formers) > maxHolders || (len(formers)-1)*ports > maxAddressPorts || !slices.ContainsFunc(formers, func(f Former) bool { return f.Service == victim.Service }) {
			t.Errorf("with %d ports each, %d former holders are left, the first of them %s", ports, len(formers), formers[0].Service)
		}
	}
}

// TestTwoPairsMakeRoom has two Services displace two others from one address, which no single augmenting path does.
func TestTwoPairsMakeRoom(t *testing.T) {
	request := func(namespace, name string, port Port, addrs ...netip.Addr) *Service {
		s := service(namespace, name, "", port)
		s.Requested = addrs
		return &s
	}
	plan := largeAllocator(3, new(int)).Plan([]*Service{
		request("a", "first-http", "80/TCP", nth(0), nth(1)), request("a", "first-https", "443/TCP", nth(0), nth(1)),
		request("a", "second-http", "80/TCP", nth(1), nth(2)), request("a", "second-https", "443/TCP", nth(1), nth(2)),
		request("b", "pinned", "80/TCP", nth(0)),
	})
	for at, o := range plan.outcomes {
		if !o.ready {
			t.Errorf("%s waits: %s", at.service, o.problem.Message)
		}
	}
}
