package bgproutes

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// class identifies the routes that have the same attributes.
type class struct {
	family bgp.Families
	// group is the election group, or spread.
	group int
	// policy is a result of bgp.Settings.NumberOf.
	policy    int
	aggregate bool
}

// spread is the group of the VIPs that all directors forward.
const spread = -1

// table tracks which routes a Speaker has. Its work is proportional to the routes that change.
type table struct {
	classes map[netip.Prefix]class
	members map[class]*members
	// removed are the routes that must be withdrawn.
	removed map[netip.Prefix]struct{}
}

type members struct {
	// all have the attributes sent, except for those in added.
	all, added map[netip.Prefix]struct{}
	sent       bgp.Attributes
}

func newTable() *table {
	return &table{classes: map[netip.Prefix]class{}, members: map[class]*members{}, removed: map[netip.Prefix]struct{}{}}
}

// set adds a route or moves it to another class. A move replaces the route without withdrawing it.
func (t *table) set(route netip.Prefix, c class) {
	if t.classes[route] == c {
		return
	}
	t.remove(route)
	delete(t.removed, route)
	if t.members[c] == nil {
		t.members[c] = &members{all: map[netip.Prefix]struct{}{}, added: map[netip.Prefix]struct{}{}}
	}
	t.classes[route] = c
	t.members[c].all[route] = struct{}{}
	t.members[c].added[route] = struct{}{}
}

func (t *table) remove(route netip.Prefix) {
	if c, found := t.classes[route]; found {
		delete(t.classes, route)
		delete(t.members[c].all, route)
		delete(t.members[c].added, route)
		t.removed[route] = struct{}{}
	}
}

// flush sends the changes. A class without a next hop has no routes. After an error, the next call
// repeats the changes.
func (t *table) flush(to Speaker, attributes func(class) bgp.Attributes) (err error) {
	for c, m := range t.members {
		if len(m.all) == 0 {
			delete(t.members, c) // Its range may no longer exist.
			continue
		}
		if desired := attributes(c); !reflect.DeepEqual(desired, m.sent) {
			m.sent, m.added = desired, maps.Clone(m.all)
		}
		if routes := slices.Collect(maps.Keys(m.added)); m.sent.NextHop.IsValid() {
			err = to.Advertise(m.sent, routes)
		} else {
			err = to.Withdraw(routes)
		}
		if err != nil {
			return err
		}
		clear(m.added)
	}
	if err = to.Withdraw(slices.Collect(maps.Keys(t.removed))); err == nil {
		clear(t.removed)
	}
	return err
}

// count returns the number of routes in the given families that a peer receives.
func (t *table) count(families bgp.Families, peer string) (n int) {
	for c, m := range t.members {
		if families.Has(c.family) && (len(m.sent.Peers) == 0 || slices.Contains(m.sent.Peers, peer)) {
			n += len(m.all)
		}
	}
	return n
}
