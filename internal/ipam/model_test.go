package ipam

import (
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
)

// object is a Service with what is written on it.
type object struct {
	wants        Service
	ours         bool
	noted, shown []netip.Addr
	version      int
}

// server is a VirtualServer.
type server struct {
	Serving
	// version is never that of another, as with UIDs and resourceVersions.
	version int
}

// place is a Service's name with an address.
type place struct {
	service types.NamespacedName
	addr    netip.Addr
}

// cluster is what an API server has. Its values are replaced, and never changed in place.
type cluster struct {
	claims   map[netip.Addr]Claim
	versions map[netip.Addr]int
	services map[types.NamespacedName]object
	servers  map[place]server
	// occupied are the addresses that other hosts have. Directors do not begin to announce these.
	occupied map[netip.Addr]bool
	ranges   int
	// sources replaces the single range, if it is set.
	sources []Source
	now     int
}

func (c cluster) clone() cluster {
	c.claims, c.versions, c.services, c.servers = maps.Clone(c.claims), maps.Clone(c.versions), maps.Clone(c.services), maps.Clone(c.servers)
	return c
}

// addressOf returns the address of that number, from 1, in the family.
func addressOf(family Family, n int) netip.Addr {
	if family == IPv4 {
		return netip.AddrFrom4([4]byte{192, 0, 2, byte(n)})
	}
	return netip.MustParseAddr(fmt.Sprintf("2001:db8::%x", n))
}

// book reads what is known of addresses: a range of so many of each family.
func (c cluster) book() Allocator {
	all := func(family Family) iter.Seq[netip.Addr] {
		return func(yield func(netip.Addr) bool) {
			for n := 1; n <= c.ranges && yield(addressOf(family, n)); n++ {
			}
		}
	}
	contains := func(addr netip.Addr) bool { return slices.Contains(slices.Collect(all(FamilyOf(addr))), addr) }
	book := Allocator{
		Now: time.Unix(int64(c.now), 0), Claims: c.claims, Occupied: c.occupied,
		Users: func(netip.Addr) []User { return nil }, HasNamespace: func(string) bool { return true },
		Request:  func(name types.NamespacedName) *Service { return c.state(name).Service },
		Reserved: func(addr netip.Addr) string { return map[bool]string{true: "a node's"}[addr == addressOf(IPv4, 2)] },
		Sources: []Source{{
			Pool: "default", Name: "all", Mode: Automatic, Addresses: all, Contains: contains, Admits: func(types.NamespacedName) bool { return true },
		}},
	}
	if c.sources != nil {
		book.Sources = c.sources
	}
	return book
}

// plan plans the requests of all Services, which it passes in random order.
func (c cluster) plan() Plan {
	var all []*Service
	for name := range c.services {
		if s := c.state(name).Service; s != nil {
			all = append(all, s)
		}
	}
	return c.book().Plan(all)
}

// next returns the next step of a Service by a fresh plan.
func (c cluster) next(name types.NamespacedName) (Step, []Problem) {
	return c.book().Next(c.state(name), c.plan())
}

// accepts says whether directors serve a VirtualServer: its Service holds the address.
func (c cluster) accepts(p place) bool {
	holder, holds := c.claims[p.addr].of(p.service)
	return holds && !slices.ContainsFunc(c.servers[p].Ports, func(port Port) bool { return !slices.Contains(holder.Ports, port) })
}

// announce has directors answer for what they serve.
func (c cluster) announce() {
	for p, its := range c.servers {
		its.Announced = c.accepts(p) && (its.Announced || !c.occupied[p.addr])
		c.servers[p] = its
	}
}

func (c cluster) state(name types.NamespacedName) State {
	s := State{Name: name, Serving: map[netip.Addr]Serving{}}
	if object, there := c.services[name]; there {
		s.Noted, s.Shown = object.noted, object.shown
		if object.ours {
			wants := object.wants
			wants.Before, wants.Current = slices.Concat(object.noted, object.shown), object.shown
			s.Service = &wants
		}
	}
	for p, its := range c.servers {
		if p.service == name {
			s.Serving[p.addr] = its.Serving
		}
	}
	return s
}

// write is a step that a manager decided on by what it saw, and may carry out at any later time.
type write struct {
	step    Step
	service types.NamespacedName
	seen    cluster
}

// apply carries a write out if nobody changed the object since.
func (c *cluster) apply(t *rapid.T, w write) {
	at, addr := place{w.service, w.step.Addr}, w.step.Addr
	c.now++
	object, there := c.services[w.service]
	unchanged := there && object.version == w.seen.services[w.service].version
	switch w.step.Do {
	case Take, Release:
		claim, exists := c.claims[addr]
		if _, existed := w.seen.claims[addr]; exists != existed || c.versions[addr] != w.seen.versions[addr] {
			return
		}
		seen := w.seen.services[w.service]
		asked := seen.wants.asks(addr) || slices.Contains(slices.Concat(seen.noted, seen.shown), addr)
		if _, has := claim.of(w.service); w.step.Do == Take && !has {
			checkEntitled(t, claim, w.step.Holder, asked)
		}
		c.claims[addr] = claim.After(w.step, w.service, time.Unix(int64(c.now), 0))
		c.versions[addr]++
	case Note:
		for _, noted := range w.step.Addresses {
			if unchanged && !slices.Contains(slices.Concat(object.noted, object.shown), noted) && !w.seen.servers[place{w.service, noted}].Announced {
				t.Fatalf("%s is noted on %s before a director answers for it", noted, w.service)
			}
		}
		if unchanged {
			object.noted, object.version = w.step.Addresses, object.version+1
			c.services[w.service] = object
		}
	case Show:
		for _, shown := range w.step.Addresses {
			if !slices.Contains(object.shown, shown) && unchanged && !w.seen.servers[place{w.service, shown}].Announced {
				t.Fatalf("%s shows %s before a director answers for it", w.service, shown)
			}
			if unchanged && !slices.Contains(object.noted, shown) {
				t.Fatalf("%s shows %s, which a backup would not have", w.service, shown)
			}
		}
		if unchanged {
			object.shown, object.version = w.step.Addresses, object.version+1
			c.services[w.service] = object
		}
	case Serve:
		if now, was := c.servers[at], w.seen.servers[at]; now.version == was.version {
			c.servers[at] = server{Serving{Owner: object.wants.UID, Ports: w.step.Ports}, c.now}
		}
	case Withdraw:
		if now, was := c.servers[at], w.seen.servers[at]; now.version == was.version {
			if object.ours && slices.Contains(object.shown, addr) && len(c.claims[addr].availablePorts(&object.wants, w.seen.book().Now)) > 0 {
				t.Fatalf("%s is withdrawn while %s shows it", addr, w.service)
			}
			delete(c.servers, at)
		}
	case Replan:
		t.Fatalf("a fresh plan has no decision about %s", w.service)
	case Nothing:
	}
}

// checkEntitled fails if a Service joins holders that have not agreed to share their address.
func checkEntitled(t *rapid.T, claim Claim, joins Holder, asked bool) {
	if _, returns := claim.former(joins.Service); returns {
		return
	}
	for _, h := range claim.Holders {
		if sameKey := joins.Share != "" && joins.Share == h.Share; !sameKey && (!asked || h.Service.Namespace != joins.Service.Namespace) {
			t.Fatalf("%s takes the address of %s", joins.Service, h.Service)
		}
	}
}

// check looks for what must never be.
func (c cluster) check(t *rapid.T) {
	for addr, claim := range c.claims {
		users := map[Port]types.NamespacedName{}
		for _, holder := range claim.Holders {
			for _, port := range holder.Ports {
				if other, taken := users[port]; taken {
					t.Fatalf("%s on %s is both %s's and %s's", port, addr, other, holder.Service)
				}
				users[port] = holder.Service
			}
		}
	}
	for name, object := range c.services {
		for _, addr := range object.shown {
			if _, holds := c.claims[addr].of(name); !holds {
				t.Fatalf("%s shows %s, which it does not have: %+v", name, addr, c.claims[addr])
			}
		}
	}
}

// settle has one manager work on what there is until nothing is left to do.
func (c *cluster) settle(t *rapid.T) {
	for range 10000 {
		done := true
		for _, name := range c.names() {
			seen := c.clone()
			if step, _ := seen.next(name); step.Do != Nothing {
				c.apply(t, write{step, name, seen})
				c.check(t)
				done = false
			}
		}
		if !done {
			continue
		}
		// Directors take their time.
		before := maps.Clone(c.servers)
		c.announce()
		if maps.EqualFunc(before, c.servers, func(a, b server) bool { return a.Announced == b.Announced }) {
			return
		}
	}
	t.Fatal("the managers never come to rest")
}

// names are, in order, those of Services that are there, or of which something is left.
func (c cluster) names() []types.NamespacedName {
	all := map[types.NamespacedName]bool{}
	for name := range c.services {
		all[name] = true
	}
	for p := range c.servers {
		all[p.service] = true
	}
	for _, claim := range c.claims {
		for _, holder := range claim.Holders {
			all[holder.Service] = true
		}
	}
	return slices.SortedFunc(maps.Keys(all), compareNames)
}

// checkSettled looks at how it ends: each Service has an address of each family, or there is a
// problem to tell of.
func (c cluster) checkSettled(t *rapid.T) {
	for _, name := range c.names() {
		object, there := c.services[name]
		if !there {
			t.Fatalf("something is left of %s, which is gone", name)
		}
		step, problems := c.next(name)
		lacks := len(object.wants.Families) - len(object.shown)
		if object.ours && lacks > len(problems) || !object.ours && len(object.shown) > 0 {
			t.Fatalf("%s (ours: %t) wants %v and shows %v; next %+v, problems %+v", name, object.ours, object.wants.Families, object.shown, step, problems)
		}
	}
}

func drawService(t *rapid.T, name types.NamespacedName, uid int) Service {
	s := Service{Holder: Holder{Service: name, UID: types.UID(fmt.Sprint(uid))}}
	s.Families = rapid.SampledFrom([][]Family{{IPv4}, {IPv6}, {IPv4, IPv6}}).Draw(t, "families")
	s.Ports = rapid.SampledFrom([][]Port{{"80/TCP"}, {"443/TCP"}, {"443/TCP", "80/TCP"}, {"53/UDP"}}).Draw(t, "ports")
	s.Share = rapid.SampledFrom([]string{"", "", "key"}).Draw(t, "share")
	if rapid.IntRange(0, 2).Draw(t, "asks") == 0 {
		s.Asked = []netip.Addr{addressOf(rapid.SampledFrom([]Family{IPv4, IPv6}).Draw(t, "family"), rapid.IntRange(1, 6).Draw(t, "address"))}
	}
	return s
}

// TestAnAddressIsNeverGivenTwiceNorTakenAway has users, two managers that may be killed between any
// two writes and read what is long past, and ranges that change.
func TestAnAddressIsNeverGivenTwiceNorTakenAway(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		c := cluster{
			claims: map[netip.Addr]Claim{}, versions: map[netip.Addr]int{}, services: map[types.NamespacedName]object{},
			servers: map[place]server{}, ranges: 5,
		}
		cached := []cluster{c.clone(), c.clone()}
		pending := make([]*write, 2)
		uid := 0
		name := rapid.Custom(func(t *rapid.T) types.NamespacedName {
			return types.NamespacedName{Namespace: rapid.SampledFrom([]string{"a", "b"}).Draw(t, "namespace"), Name: rapid.SampledFrom([]string{"web", "dns"}).Draw(t, "name")}
		})
		manager := rapid.IntRange(0, 1)
		t.Repeat(map[string]func(*rapid.T){
			"create or edit": func(t *rapid.T) {
				of := name.Draw(t, "service")
				before, there := c.services[of]
				if !there {
					uid++
					before.version = uid << 20 // A recreated object never repeats a resourceVersion.
				}
				before.wants, before.version = drawService(t, of, uid), before.version+1
				if there {
					before.wants.UID = c.services[of].wants.UID
				}
				before.ours = rapid.IntRange(0, 4).Draw(t, "ours") > 0
				c.services[of] = before
			},
			"delete": func(t *rapid.T) { delete(c.services, name.Draw(t, "service")) },
			"restore from a backup": func(t *rapid.T) {
				of := name.Draw(t, "service")
				if before, there := c.services[of]; there {
					uid++
					before.wants.UID, before.shown, before.version = types.UID(fmt.Sprint(uid)), nil, before.version+1000
					c.services[of] = before
				}
			},
			"collect garbage": func(*rapid.T) {
				maps.DeleteFunc(c.servers, func(p place, s server) bool { return c.services[p.service].wants.UID != s.Owner })
			},
			"wait a day":       func(*rapid.T) { c.now += int(Kept.Seconds()) },
			"change the range": func(t *rapid.T) { c.ranges = rapid.IntRange(1, 6).Draw(t, "addresses") },
			"another host takes an address": func(t *rapid.T) {
				c.occupied = map[netip.Addr]bool{addressOf(IPv4, rapid.IntRange(1, 6).Draw(t, "occupied")): true}
			},
			"read": func(t *rapid.T) {
				// Caches of different kinds are from different times.
				now, cache := c.clone(), &cached[manager.Draw(t, "manager")]
				switch rapid.IntRange(0, 3).Draw(t, "kind") {
				case 0:
					cache.claims, cache.versions = now.claims, now.versions
				case 1:
					cache.services = now.services
				case 2:
					cache.servers = now.servers
				default:
					cache.ranges, cache.occupied = now.ranges, now.occupied
				}
			},
			"finish":   func(t *rapid.T) { c.settle(t) },
			"announce": func(*rapid.T) { c.announce() },
			"decide": func(t *rapid.T) {
				i, of := manager.Draw(t, "manager"), name.Draw(t, "service")
				seen := cached[i]
				step, _ := seen.next(of)
				if step.Do.Takes() {
					seen = c.clone()
					step, _ = seen.next(of)
				}
				pending[i] = &write{step, of, seen}
			},
			"write": func(t *rapid.T) {
				i := manager.Draw(t, "manager")
				if pending[i] != nil {
					c.apply(t, *pending[i])
					pending[i] = nil
				}
			},
			"": func(t *rapid.T) { c.check(t) },
		})
		c.settle(t)
		c.checkPassedOver(t)
		c.occupied = nil
		c.settle(t)
		c.checkSettled(t)
		c.checkKept(t, func() { c.ranges = 0 })
		c.ranges = 6
		c.settle(t)
		if c.allServed() && !c.sharesAcrossNamespaces() {
			c.checkKept(t, func() { c.restoreElsewhere(t) })
		}
		if c.allServed() {
			c.checkKept(t, func() {
				// All are deleted, and made again with nothing written on them.
				before := c.services
				c.services = map[types.NamespacedName]object{}
				c.settle(t)
				for name, object := range before {
					object.noted, object.shown, object.version = nil, nil, object.version+1
					object.wants.UID += "again"
					c.services[name] = object
				}
			})
		}
	})
}

// checkPassedOver wants that a Service waits for another host's address only if it asks for it, clients
// know it, or there is a problem to tell of.
func (c cluster) checkPassedOver(t *rapid.T) {
	for name, object := range c.services {
		_, problems := c.next(name)
		for _, addr := range c.book().HeldBy(name) {
			if c.occupied[addr] && !object.wants.asks(addr) && !slices.Contains(object.noted, addr) && len(problems) == 0 {
				t.Fatalf("%s waits for %s, which another host has", name, addr)
			}
		}
	}
}

// sharesAcrossNamespaces says whether an address has holders of two namespaces. Their keys may have changed
// since, and a note is no proof that they may share.
func (c cluster) sharesAcrossNamespaces() bool {
	for _, claim := range c.claims {
		if slices.ContainsFunc(claim.Holders, func(h Holder) bool { return h.Service.Namespace != claim.Holders[0].Service.Namespace }) {
			return true
		}
	}
	return false
}

// restoreElsewhere puts the Services into an empty cluster, without status and before there is a range. The
// old cluster answers for their addresses until all have come to rest.
func (c *cluster) restoreElsewhere(t *rapid.T) {
	ranges := c.ranges
	c.claims, c.servers, c.occupied, c.ranges = map[netip.Addr]Claim{}, map[place]server{}, map[netip.Addr]bool{}, 0
	for name, object := range c.services {
		for _, addr := range object.shown {
			c.occupied[addr] = true
		}
		object.shown, object.version = nil, object.version+1
		object.wants.UID += "restored"
		c.services[name] = object
	}
	c.settle(t)
	c.ranges = ranges
	c.settle(t)
	c.occupied = nil
}

// allServed says whether no Service has a problem. Otherwise one may get what is kept for another.
func (c cluster) allServed() bool {
	for name := range c.services {
		if _, problems := c.next(name); len(problems) > 0 {
			return false
		}
	}
	return true
}

// checkKept has all Services keep their addresses through a change.
func (c *cluster) checkKept(t *rapid.T, change func()) {
	before := map[types.NamespacedName][]netip.Addr{}
	for name, object := range c.services {
		before[name] = object.shown
	}
	change()
	c.settle(t)
	for _, name := range c.names() {
		object := c.services[name]
		for _, addr := range before[name] {
			// It moves to what it asks for as soon as it can.
			asked := ofFamily(object.wants.Asked, FamilyOf(addr))
			if !slices.Contains(object.shown, addr) && (len(asked) == 0 || slices.Contains(asked, addr)) {
				t.Fatalf("%s had %v and has %v", name, before[name], object.shown)
			}
		}
	}
}
