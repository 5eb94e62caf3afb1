package bgproutes

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

// Awaited returns the names of the peers that a new director needs sessions with before another director may stop.
// settings may be nil.
//
// The other directors show whether a missing session is worth waiting for. The previous pod's status would not: it is
// gone after the first attempt of an upgrade that breaks the sessions, so the second attempt would remove all routes.
func Awaited(settings *bgp.Settings, own *Status, others peers.Set) (names []string) {
	if settings == nil || own.RemoteLeader != "" {
		return nil
	}
	// A list from the checkpoint has no sessions, and shows only whether the director is alone.
	alone := others.Known && len(others.List) == 0
	unknown := !others.Reported && !alone
	routers, advertised := routersOf(others.List)
	for _, peer := range settings.Peers {
		address := cmp.Or(own.addressOf(peer.Name), peer.Address)
		connected := slices.ContainsFunc(own.Peers, func(p PeerStatus) bool { return p.Established && p.Address == address })
		// If other directors have the same router, they show whether it works. If none has, as with one router in each
		// rack, it counts as working, and is needed for the routes that no session of this director carries yet.
		needed := advertised&own.lacksWithout(settings, peer.Name)&familiesOf(peer, address) != 0
		if families, shared := routers[address]; shared {
			needed = families != 0
		}
		needed = needed || unknown
		if needed && !connected {
			names = append(names, peer.Name)
		}
	}
	return names
}

// routersOf returns the families that the live directors advertise to each of their routers, and to any. The status
// of a director that is not live may be stale, and a rolling update does not spare its pod.
func routersOf(list []peers.Peer) (routers map[netip.Addr]bgp.Families, all bgp.Families) {
	routers = map[netip.Addr]bgp.Families{}
	for _, director := range list {
		if !director.Live {
			continue
		}
		for _, router := range director.Routers {
			routers[router.Address] |= router.Families
			all |= router.Families
		}
	}
	return routers, all
}

// familiesOf returns the families that a session may have. The address is unknown without a default gateway.
func familiesOf(peer bgp.Peer, address netip.Addr) bgp.Families {
	if !address.IsValid() {
		return cmp.Or(peer.Families, bgp.IPv4|bgp.IPv6)
	}
	return cmp.Or(peer.Families, bgp.FamilyOf(address))
}

func (s *Status) addressOf(name string) netip.Addr {
	if i := slices.IndexFunc(s.Peers, func(p PeerStatus) bool { return p.Name == name }); i >= 0 {
		return s.Peers[i].Address
	}
	return netip.Addr{}
}

// lacksWithout returns the families in which routes that are meant for a peer reach none that has a session.
func (s *Status) lacksWithout(settings *bgp.Settings, name string) (lacking bgp.Families) {
	exports := []bgp.Export{{}} // That of the VIPs outside the ranges.
	for _, r := range settings.Ranges {
		exports = append(exports, r.Hosts, r.Aggregates)
	}
	for _, export := range exports {
		if !export.Reaches(name) {
			continue
		}
		missing := bgp.IPv4 | bgp.IPv6
		for _, p := range s.Peers {
			if export.Reaches(p.Name) {
				missing &^= p.Families
			}
		}
		lacking |= missing
	}
	return lacking
}
