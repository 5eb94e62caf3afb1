package ipam

import (
	"iter"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

func service(namespace, name, share string, ports ...Port) Service {
	return Service{
		Holder:   Holder{Service: types.NamespacedName{Namespace: namespace, Name: name}, UID: types.UID(name), Share: share, Ports: ports},
		Families: []Family{IPv4},
	}
}

// bookOf has the range 192.0.2.1 to 192.0.2.3 for all Services, and 192.0.2.8 for those that ask for
// it, or for "special".
func bookOf(claims map[netip.Addr]Claim) Allocator {
	source := func(name string, mode Mode, numbers ...int) Source {
		var addrs []netip.Addr
		for _, n := range numbers {
			addrs = append(addrs, addressOf(IPv4, n))
		}
		return Source{
			Pool: "default", Name: name, Mode: mode,
			Addresses: func(Family) iter.Seq[netip.Addr] { return slices.Values(addrs) },
			Contains:  func(addr netip.Addr) bool { return slices.Contains(addrs, addr) },
			Admits:    func(of types.NamespacedName) bool { return of.Namespace != "forbidden" },
			Reaches:   func(addr netip.Addr) bool { return addr != addressOf(IPv4, 9) },
		}
	}
	return Allocator{
		Users: func(netip.Addr) []User { return nil }, HasNamespace: func(string) bool { return true },
		Request: func(name types.NamespacedName) *Service {
			for _, claim := range claims {
				if holder, holds := claim.of(name); holds {
					return &Service{Holder: holder, Families: []Family{IPv4}}
				}
			}
			return nil
		},
		Now: time.Unix(1e9, 0), Claims: claims, Sources: []Source{source("office", Automatic, 1, 2, 3), source("special", OnRequest, 8), source("far", OnRequest, 9), source("both", OnRequest, 8, 9)},
		Reserved: func(addr netip.Addr) string {
			return map[netip.Addr]string{addressOf(IPv4, 2): "an address of node lb-1"}[addr]
		},
	}
}

// TestWhoGetsWhichAddress beside Services of other namespaces that have some already.
func TestWhoGetsWhichAddress(t *testing.T) {
	asking := func(s Service, numbers ...int) Service {
		for _, n := range numbers {
			s.Asked = append(s.Asked, addressOf(IPv4, n))
		}
		return s
	}
	ranged := func(s Service, name string) Service { s.Range = name; return s }
	restored := func(s Service) Service { s.Before = []netip.Addr{addressOf(IPv4, 1)}; return s }
	claimed := map[netip.Addr]Claim{
		addressOf(IPv4, 1): {Holders: []Holder{service("shop", "web", "", "80/TCP").Holder}},
		addressOf(IPv4, 8): {Holders: []Holder{service("shop", "mail", "key", "25/TCP").Holder}},
	}
	for name, tc := range map[string]struct {
		service            Service
		want               int
		wantReason, wantIn string
	}{
		"one that asks for nothing":                     {service: service("shop", "dns", "", "53/UDP"), want: 3},
		"the same address, within the namespace":        {service: asking(service("shop", "dns", "", "53/UDP"), 1), want: 1},
		"restored after one that it shared with":        {service: restored(service("shop", "dns", "", "53/UDP")), want: 1},
		"a copy of the one that has the address":        {service: restored(service("shop", "copy", "", "443/TCP", "80/TCP")), want: 3},
		"restored into another namespace":               {service: restored(service("b", "dns", "", "53/UDP")), want: 3},
		"the same port on it":                           {service: asking(service("shop", "dns", "", "80/TCP"), 1), wantReason: ReasonAddressInUse, wantIn: "shop/web"},
		"the same address, from another namespace":      {service: asking(service("b", "dns", "", "53/UDP"), 1), wantReason: ReasonAddressInUse, wantIn: "another namespace"},
		"the second that it asks for":                   {service: asking(service("b", "dns", "", "53/UDP"), 1, 3), want: 3},
		"by the key of another namespace's":             {service: asking(service("b", "dns", "key", "53/UDP"), 8), want: 8},
		"by another key":                                {service: asking(service("b", "dns", "other", "53/UDP"), 8), wantReason: ReasonAddressInUse, wantIn: "lvs-operator.io/share"},
		"a node's":                                      {service: asking(service("b", "dns", "", "53/UDP"), 2), wantReason: ReasonAddressNotAllowed, wantIn: "lb-1"},
		"one that no pool has":                          {service: asking(service("b", "dns", "", "53/UDP"), 10), wantReason: ReasonAddressNotAllowed, wantIn: "192.0.2.10"},
		"one on the network of no node":                 {service: asking(service("b", "dns", "", "53/UDP"), 9), wantReason: ReasonRangeUnreachable, wantIn: "192.0.2.9"},
		"a range on the network of no node":             {service: ranged(service("b", "dns", "", "53/UDP"), "far"), wantReason: ReasonRangeUnreachable, wantIn: "far"},
		"a range by its name, shared by key":            {service: ranged(service("b", "dns", "key", "53/UDP"), "special"), want: 8},
		"a range by its name, which is full":            {service: ranged(service("b", "dns", "", "53/UDP"), "special"), wantReason: ReasonRangeExhausted, wantIn: "special"},
		"a full range, some of it on no node's network": {service: ranged(service("b", "dns", "", "53/UDP"), "both"), wantReason: ReasonRangeExhausted, wantIn: "on the network of 192.0.2.9"},
		"a range that there is not":                     {service: ranged(service("b", "dns", "", "53/UDP"), "other"), wantReason: ReasonNoRange, wantIn: "other"},
		"a namespace that gets none":                    {service: service("forbidden", "dns", "", "53/UDP"), wantReason: ReasonNoRange, wantIn: "forbidden"},
		"an address, in a namespace that may not have":  {service: asking(service("forbidden", "dns", "", "53/UDP"), 3), wantReason: ReasonAddressNotAllowed, wantIn: "forbidden"},
	} {
		t.Run(name, func(t *testing.T) {
			book, all := bookOf(claimed), []*Service{&tc.service}
			for _, claim := range claimed {
				all = append(all, book.Request(claim.Holders[0].Service))
			}
			step, problems := book.Next(State{Name: tc.service.Service, Service: &tc.service}, book.Plan(all))
			if tc.want > 0 {
				if step.Do != Take || step.Addr != addressOf(IPv4, tc.want) || len(problems) > 0 {
					t.Errorf("next is %+v with problems %+v, want to take 192.0.2.%d", step, problems, tc.want)
				}
				return
			}
			if step.Do != Nothing || len(problems) != 1 || problems[0].Reason != tc.wantReason || !strings.Contains(problems[0].Message, tc.wantIn) {
				t.Errorf("next is %+v with problems %+v, want %s that names %s", step, problems, tc.wantReason, tc.wantIn)
			}
		})
	}
}
