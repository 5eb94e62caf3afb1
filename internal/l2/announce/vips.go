package announce

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// role is this director's relation to a VIP.
type role uint8

const (
	absent role = iota
	standby
	active
)

// vipTable records the role of each VIP. It is not safe for concurrent use.
type vipTable struct {
	// announced is a subset of held.
	held, announced map[netip.Addr]struct{}
	count           map[ethernet.Family]int
	// flags are added to all advertisements of an address.
	flags map[netip.Addr]ethernet.NDPFlags
}

func newVIPTable() *vipTable {
	return &vipTable{
		held: map[netip.Addr]struct{}{}, announced: map[netip.Addr]struct{}{},
		count: map[ethernet.Family]int{}, flags: map[netip.Addr]ethernet.NDPFlags{},
	}
}

func (t *vipTable) holds(addr netip.Addr) bool     { _, ok := t.held[addr]; return ok }
func (t *vipTable) announces(addr netip.Addr) bool { _, ok := t.announced[addr]; return ok }
func (t *vipTable) advertised() []netip.Addr       { return slices.Collect(maps.Keys(t.announced)) }

// set changes the role of a VIP and reports whether the result of socketSpec may have changed: one
// socket covers all VIPs of a family, but each IPv6 VIP needs a multicast group.
func (t *vipTable) set(vip netip.Addr, to role) (socketsChanged bool) {
	if to == active {
		t.announced[vip] = struct{}{}
	} else {
		delete(t.announced, vip)
	}
	family := ethernet.FamilyOf(vip)
	switch {
	case to != absent && !t.holds(vip):
		t.held[vip] = struct{}{}
		t.count[family]++
		return family == ethernet.IPv6 || t.count[family] == 1
	case to == absent && t.holds(vip):
		delete(t.held, vip)
		t.count[family]--
		return family == ethernet.IPv6 || t.count[family] == 0
	default:
		return false
	}
}

// socketSpec returns the sockets that the VIPs need on an interface.
func (t *vipTable) socketSpec(index int) *socketSpec {
	spec := &socketSpec{index: index, families: map[ethernet.Family]bool{}, groups: map[netip.Addr]struct{}{}}
	for family, count := range t.count {
		spec.families[family] = count > 0
	}
	if spec.families[ethernet.IPv6] {
		for vip := range t.held {
			if vip.Is6() {
				spec.groups[ethernet.SolicitedNode(vip)] = struct{}{}
			}
		}
	}
	return spec
}
