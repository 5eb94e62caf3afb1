package ipam

import (
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
)

// modelRanges overlap in what they offer, so that the first free address is often the wrong choice.
var modelRanges = []struct {
	name       string
	mode       Mode
	namespaces []string
	numbers    []int
}{
	{"common", Automatic, []string{"a", "b"}, []int{1, 3, 4}},
	{"private", Automatic, []string{"a"}, []int{5}},
	{"public", OnRequest, []string{"a", "b"}, []int{6, 7}},
}

var modelNumbers = []int{1, 3, 4, 5, 6, 7}

func newOrderModel() *cluster {
	c := &cluster{claims: map[netip.Addr]Claim{}, versions: map[netip.Addr]int{}, services: map[types.NamespacedName]storedService{}, servers: map[place]server{}}
	for _, r := range modelRanges {
		var addrs []netip.Addr
		for _, n := range r.numbers {
			addrs = append(addrs, addressOf(IPv4, n))
		}
		c.sources = append(c.sources, Source{
			Pool: "default", Name: r.name, Mode: r.mode,
			Addresses: func(Family) iter.Seq[netip.Addr] { return slices.Values(addrs) },
			Contains:  func(addr netip.Addr) bool { return slices.Contains(addrs, addr) },
			Admits:    func(name types.NamespacedName) bool { return slices.Contains(r.namespaces, name.Namespace) },
		})
	}
	return c
}

// edit creates or changes a random Service.
func (c *cluster) edit(t *rapid.T) {
	name := types.NamespacedName{Namespace: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "namespace"), Name: fmt.Sprint(rapid.IntRange(1, 4).Draw(t, "name"))}
	s := Service{Holder: Holder{Service: name, UID: types.UID(name.String())}, Families: []Family{IPv4}}
	s.Ports = rapid.SampledFrom([][]Port{{"80/TCP"}, {"443/TCP"}, {"443/TCP", "80/TCP"}}).Draw(t, "ports")
	s.Share = rapid.SampledFrom([]string{"", "", "", "key"}).Draw(t, "share")
	switch rapid.IntRange(0, 3).Draw(t, "request") {
	case 0, 1:
		for _, n := range rapid.SliceOfNDistinct(rapid.SampledFrom(modelNumbers), 1, 2, rapid.ID).Draw(t, "addresses") {
			s.Requested = append(s.Requested, addressOf(IPv4, n))
		}
	case 2:
		s.Range = rapid.SampledFrom([]string{"common", "public"}).Draw(t, "range")
	}
	c.set(s)
}

func (c *cluster) set(s Service) {
	o := c.services[s.Service]
	o.request, o.managed, o.version = s, true, o.version+1
	c.services[s.Service] = o
}

// rotate makes some Services request each other's addresses.
func (c *cluster) rotate(t *rapid.T) {
	names := slices.DeleteFunc(rapid.Permutation(c.names()).Draw(t, "order"), func(name types.NamespacedName) bool { return len(c.services[name].published) == 0 })
	names = names[:min(len(names), rapid.IntRange(0, 4).Draw(t, "rotating"))]
	for i, name := range names {
		s := c.services[name].request
		s.Requested = c.services[names[(i+1)%len(names)]].published
		c.set(s)
	}
}

// acceptable states which addresses satisfy a request, independently of the allocator.
func acceptable(s Service, addr netip.Addr, holds bool) bool {
	for _, r := range modelRanges {
		if !slices.Contains(r.namespaces, s.Service.Namespace) || !slices.Contains(r.numbers, int(addr.As4()[3])) {
			continue
		}
		switch {
		case len(s.Requested) > 0:
			return slices.Contains(s.Requested, addr)
		case s.Range != "":
			return s.Range == r.name
		default:
			return holds || r.mode == Automatic
		}
	}
	return false
}

// satisfiable reports by brute force whether all waiting Services can be added to an assignment.
func (c *cluster) satisfiable(assigned map[types.NamespacedName]netip.Addr, stay map[types.NamespacedName]netip.Addr, waiting []Service) bool {
	if len(waiting) == 0 {
		return true
	}
	s := waiting[0]
	for _, n := range modelNumbers {
		addr := addressOf(IPv4, n)
		fits := acceptable(s, addr, false)
		for name, at := range assigned {
			other := c.services[name].request
			neighbors := name.Namespace == s.Service.Namespace && s.requests(addr) && (other.requests(addr) || stay[name] == addr)
			overlap := slices.ContainsFunc(s.Ports, func(p Port) bool { return slices.Contains(other.Ports, p) })
			fits = fits && (at != addr || !overlap && (neighbors || s.Share != "" && s.Share == other.Share))
		}
		next := maps.Clone(assigned)
		next[s.Service] = addr
		if fits && c.satisfiable(next, stay, waiting[1:]) {
			return true
		}
	}
	return false
}

// run performs up to the given number of steps in random order. It keeps a plan as long as the
// manager does, and sometimes loses it as a manager does in a restart.
func (c *cluster) run(t *rapid.T, steps int) {
	var plan Plan
	for range steps {
		switch rapid.IntRange(0, 9).Draw(t, "event") {
		case 0:
			plan = Plan{}
		case 1, 2:
			c.announce()
		}
		name := rapid.SampledFrom(c.names()).Draw(t, "service")
		step, _ := c.allocator().Next(c.state(name), plan)
		if step.Action == Replan {
			plan = c.plan()
			step, _ = c.allocator().Next(c.state(name), plan)
		}
		if _, holds := c.claims[step.Addr].holder(name); step.Action == Release || step.Action == Take && holds {
			plan = Plan{}
		}
		c.apply(t, write{step, name, c.clone()})
		c.check(t)
	}
}

// This holds after any history and in any order, and no assigned address moves.
func TestSatisfiableRequestsAreSatisfied(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := newOrderModel()
		for range rapid.IntRange(1, 5).Draw(t, "rounds") {
			for range rapid.IntRange(1, 5).Draw(t, "edits") {
				c.edit(t)
			}
			c.rotate(t)
			if rapid.IntRange(0, 3).Draw(t, "interrupted") == 0 {
				c.run(t, rapid.IntRange(0, 40).Draw(t, "steps"))
				continue
			}
			stay, waiting := c.split()
			feasible := c.satisfiable(stay, stay, waiting)
			c.run(t, rapid.IntRange(0, 80).Draw(t, "steps"))
			c.settle(t)
			c.checkOrder(t, stay, feasible)
		}
	})
}

// split returns the Services whose address satisfies them, and all others.
func (c *cluster) split() (stay map[types.NamespacedName]netip.Addr, waiting []Service) {
	stay = map[types.NamespacedName]netip.Addr{}
	for _, name := range c.names() {
		s := c.state(name).Service
		held := c.allocator().HeldBy(name)
		if len(held) == 1 && acceptable(*s, held[0], true) {
			stay[name] = held[0]
		} else if addr := c.allocator().fitting(s, IPv4, held); len(held) > 1 && addr.IsValid() {
			stay[name] = addr // The Service is in the middle of a move.
		} else {
			waiting = append(waiting, *s)
		}
	}
	return stay, waiting
}

func (c *cluster) checkOrder(t *rapid.T, stay map[types.NamespacedName]netip.Addr, feasible bool) {
	for _, name := range c.names() {
		o, held := c.services[name], c.allocator().HeldBy(name)
		_, problems := c.next(name)
		failed := slices.ContainsFunc(problems, func(p Problem) bool { return p.Severity == Failure && p.Reason != ReasonNotShared })
		satisfied := len(held) == 1 && slices.Equal(held, o.published) && acceptable(o.request, held[0], true)
		addr, stays := stay[name]
		switch {
		case stays && !slices.Contains(held, addr) && !failed:
			t.Fatalf("%s moved from %s to %v", name, addr, held)
		case !satisfied && !failed:
			t.Fatalf("%s holds %v, publishes %v and reports no problem", name, held, o.published)
		case feasible && !stays && (failed || !satisfied):
			t.Fatalf("all requests can be satisfied, but %s (%+v) has %v: %+v\nclaims: %+v", name, o.request, held, problems, c.claims)
		}
	}
}
