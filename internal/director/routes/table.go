package routes

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// class identifies the VIPs whose routes have the same attributes.
type class struct {
	family bgp.Families
	// group is the election group, or spread.
	group int
}

// spread is the group of the VIPs that all directors forward.
const spread = -1

// table tracks which routes a Speaker has. Its work is proportional to the routes that change.
type table struct {
	classes map[netip.Addr]class
	members map[class]*members
	// removed are the VIPs whose routes must be withdrawn.
	removed map[netip.Addr]struct{}
}

type members struct {
	// all have the attributes sent, except for those in added.
	all, added map[netip.Addr]struct{}
	sent       bgp.Attributes
}

func newTable() *table {
	return &table{classes: map[netip.Addr]class{}, members: map[class]*members{}, removed: map[netip.Addr]struct{}{}}
}

// set adds a VIP or moves it to another class. A move replaces the route without withdrawing it.
func (t *table) set(vip netip.Addr, c class) {
	if t.classes[vip] == c {
		return
	}
	t.remove(vip)
	delete(t.removed, vip)
	if t.members[c] == nil {
		t.members[c] = &members{all: map[netip.Addr]struct{}{}, added: map[netip.Addr]struct{}{}}
	}
	t.classes[vip] = c
	t.members[c].all[vip] = struct{}{}
	t.members[c].added[vip] = struct{}{}
}

func (t *table) remove(vip netip.Addr) {
	if c, found := t.classes[vip]; found {
		delete(t.classes, vip)
		delete(t.members[c].all, vip)
		delete(t.members[c].added, vip)
		t.removed[vip] = struct{}{}
	}
}

// flush sends the changes. A class without a next hop has no routes. After an error, the next call
// repeats the changes.
func (t *table) flush(to Speaker, attributes func(class) bgp.Attributes) (err error) {
	for c, m := range t.members {
		if desired := attributes(c); !reflect.DeepEqual(desired, m.sent) {
			m.sent, m.added = desired, maps.Clone(m.all)
		}
		if vips := slices.Collect(maps.Keys(m.added)); m.sent.NextHop.IsValid() {
			err = to.Advertise(m.sent, vips)
		} else {
			err = to.Withdraw(vips)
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

// count returns the number of VIPs in the given families.
func (t *table) count(families bgp.Families) (n int) {
	for c, m := range t.members {
		if families.Has(c.family) {
			n += len(m.all)
		}
	}
	return n
}
