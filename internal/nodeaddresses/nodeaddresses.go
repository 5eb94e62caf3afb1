// Package nodeaddresses lists a node's own addresses, so that none of them is accepted as a VIP. It
// only reads kernel state. Start with Watcher; Own holds the selection rule.
package nodeaddresses

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Address is an address on an interface.
type Address struct {
	// Interface is the interface's name.
	Interface string
	// Prefix is the address with its prefix length.
	Prefix netip.Prefix
	Rank   netstate.AddressRank
}

// vipInterfaces hold the VIPs of a real server, of a director, and of kube-proxy in ipvs mode.
var vipInterfaces = []string{"lo", netstate.DummyLink, "kube-ipvs0"}

// Own returns the node's own addresses, sorted by network and then by rank. A lone director also has
// its VIPs on the announcement interface; they are recognized by being on its dummy interface too.
// Link-local addresses are omitted, because they are not unique across links.
func Own(all []Address) []netip.Prefix {
	vips := map[netip.Addr]bool{}
	for _, a := range all {
		if a.Interface == netstate.DummyLink {
			vips[a.Prefix.Addr()] = true
		}
	}
	ranks := netstate.AddressRanks{}
	for _, a := range all {
		addr := a.Prefix.Addr()
		if !slices.Contains(vipInterfaces, a.Interface) && !vips[addr] && addr.IsGlobalUnicast() {
			ranks[a.Prefix] = a.Rank
		}
	}
	return slices.SortedFunc(maps.Keys(ranks), ranks.Compare)
}
