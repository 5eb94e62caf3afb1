package programmer

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// KernelAnswers selects the VIPs for which the kernel itself answers ARP and NDP. Normally a VIP is only
// on netstate.DummyLink, and the director process answers. A director without peers and without the rules of
// package failstatic also adds it to the announcement interface, so that it stays reachable while the process restarts.
type KernelAnswers struct {
	// Groups is the number of election groups.
	Groups int
	// Decided are the groups that this value covers; the others keep the kernel's current state. On
	// is the subset for which the kernel answers.
	Decided, On GroupSet
	// Link is the primary interface. Placement, if not nil, selects another for some VIPs.
	Link      string
	Placement *netstate.Placement
	// Unconfigured get no VIP, whether or not its group is decided.
	Unconfigured []LinkFamily
}

// LinkFamily is one address family of an interface.
type LinkFamily struct {
	Link string
	Is4  bool
}

func (a KernelAnswers) equal(b KernelAnswers) bool {
	sameGroups := a.Groups == b.Groups && a.Decided == b.Decided && a.On == b.On
	return sameGroups && a.Link == b.Link && a.Placement == b.Placement && slices.Equal(a.Unconfigured, b.Unconfigured)
}

func (a KernelAnswers) permits(link string, vip netip.Addr) bool {
	return !slices.Contains(a.Unconfigured, LinkFamily{link, vip.Is4()})
}

// linkOf returns the interface on which the kernel must answer for a VIP, or "".
func (a KernelAnswers) linkOf(vip netip.Addr) string {
	if !a.On.Has(election.GroupOf(vip, a.Groups)) {
		return ""
	}
	if link := a.placed(vip); a.permits(link, vip) {
		return link
	}
	return ""
}

// placed returns the announcement interface of a VIP, or "" if the VIP cannot be added to it.
func (a KernelAnswers) placed(vip netip.Addr) string {
	if a.Placement == nil {
		return a.Link
	}
	network := a.Placement.SecondaryOf(vip)
	if slices.Contains(a.Placement.Lost, network) {
		return "" // The interface may no longer exist.
	}
	if network.Unnumbered && vip.Is4() {
		return "" // Deleting an interface's last IPv4 address would delete its link routes.
	}
	return cmp.Or(network.Link, a.Link)
}

// GroupSet is a set of groups.
type GroupSet uint32

// AllGroups contains every group.
const AllGroups = ^GroupSet(0)

// With returns the set with the group added.
func (s GroupSet) With(group int) GroupSet { return s | 1<<group }

// Has reports whether the group is in the set.
func (s GroupSet) Has(group int) bool { return s>>group&1 != 0 }

// merge fills in the undecided groups from an earlier value with the same number of groups.
func (a KernelAnswers) merge(before KernelAnswers) KernelAnswers {
	if before.Groups != a.Groups {
		return a
	}
	a.On |= before.On &^ a.Decided
	a.Decided |= before.Decided
	a.Link, a.Placement = cmp.Or(a.Link, before.Link), cmp.Or(a.Placement, before.Placement)
	if a.On == 0 {
		a.Link, a.Placement = "", nil
	}
	return a
}

// satisfiedBy reports whether the entry's last outcome already matches a.
func (a KernelAnswers) satisfiedBy(key netstate.Key, e *entry) bool {
	if e.phase != planned || !e.outcome.Programmed {
		return false
	}
	link := a.linkOf(key.Addr)
	if link == "" {
		return !e.indexed.has[hasAnswers]
	}
	_, answers := e.outcome.State.Addresses[netstate.AddressKey{Link: link, Addr: key.Addr}]
	return answers
}

// addTo returns want with the VIPs of the groups in On added to the announcement interface. VIPs of
// undecided groups stay on it if they are there in have.
func (a KernelAnswers) addTo(want, have netstate.State) netstate.State {
	addresses := maps.Clone(want.Addresses)
	for vip := range want.Addresses {
		if link := a.linkOf(vip.Addr); link != "" {
			addresses[netstate.AddressKey{Link: link, Addr: vip.Addr}] = netstate.Address{}
		}
	}
	for address, value := range have.Addresses {
		_, stays := want.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: address.Addr}]
		decided := a.Decided.Has(election.GroupOf(address.Addr, a.Groups))
		if !decided && stays && address.Link != netstate.DummyLink && a.permits(address.Link, address.Addr) {
			addresses[address] = value
		}
	}
	want.Addresses = addresses
	return want
}

// withoutAnswers returns the state without the addresses on the announcement interface.
func withoutAnswers(s netstate.State) netstate.State {
	s.Addresses = maps.Clone(s.Addresses)
	maps.DeleteFunc(s.Addresses, func(k netstate.AddressKey, _ netstate.Address) bool { return k.Link != netstate.DummyLink })
	return s
}
