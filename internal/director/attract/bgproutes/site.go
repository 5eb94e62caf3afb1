package bgproutes

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// maxPassword is TCP_MD5SIG_MAXKEYLEN.
const maxPassword = 80

// site holds the properties of the node that sessions and routes depend on.
type site struct {
	node, link string
	// own are the node's addresses on link, its primary interface, and all those on any interface.
	own, all []netip.Prefix
	// gateway is the default gateway on link, or the zero Addr.
	gateway   netip.Addr
	passwords map[string][]byte
	networks  netstate.Networks
	// routers are the next hops of the node's routes.
	routers  []netip.Addr
	asn      uint32
	sourceTo func(peer netip.Addr) netip.Addr
	// peers is set only for a pool with racks.
	peers peers.Set
}

func (s site) nextHop(family bgp.Families) netip.Addr { return s.addressIn(s.own, family) }

// addressIn prefers a network with a router, which may have no route to the others.
func (s site) addressIn(addresses []netip.Prefix, family bgp.Families) netip.Addr {
	ofFamily := func(addr netip.Addr) bool { return bgp.FamilyOf(addr) == family }
	routed := slices.DeleteFunc(slices.Clone(addresses), func(p netip.Prefix) bool { return !slices.ContainsFunc(s.routers, p.Contains) })
	return cmp.Or(state.Source(routed, ofFamily), state.Source(addresses, ofFamily))
}

// setNextHops gives an adjacent router in another AS next hops on its own link, because it would ignore others
// (RFC 4271, section 6.3).
func (s site) setNextHops(n *bgp.Neighbor) {
	if n.MultihopBFD || n.ASN == cmp.Or(n.LocalASN, s.asn) {
		return
	}
	addresses := s.own
	if link := s.networks.Of(n.Address).Link; link != "" && link != s.link {
		addresses = s.networks.On(link)
	}
	sameFamily := func(addr netip.Addr) bool { return addr.Is4() == n.Address.Is4() }
	s.routers = append(slices.DeleteFunc(slices.Clone(s.routers), sameFamily), n.Address)
	n.NextHop4 = s.addressIn(addresses, bgp.IPv4)
	n.NextHop6 = s.addressIn(addresses, bgp.IPv6)
}

// routerID is the director's IPv4 address, or else derived from its name. Some routers accept only
// unicast addresses.
func (s site) routerID() netip.Addr {
	return cmp.Or(s.nextHop(bgp.IPv4), netip.AddrFrom4([4]byte(binary.BigEndian.AppendUint32(nil, 10<<24|hash(s.node)>>8))))
}

// resolve returns the neighbors to connect to, and a status for each peer.
func (s site) resolve(configured []bgp.Peer) (neighbors []bgp.Neighbor, statuses []PeerStatus) {
	for _, peer := range configured {
		n, problem := s.neighbor(peer)
		if i := slices.IndexFunc(neighbors, func(other bgp.Neighbor) bool { return other.Address == n.Address }); i >= 0 {
			problem = "the peer " + neighbors[i].Name + " has the same address"
		}
		status := PeerStatus{Name: peer.Name, Address: n.Address, Idle: problem != "", Session: bgp.Session{LastError: problem}}
		if !peer.SourceNetwork.IsValid() {
			status.Source = n.Source
		}
		statuses = append(statuses, status)
		if problem == "" {
			neighbors = append(neighbors, n)
		}
	}
	return neighbors, statuses
}

func (s site) neighbor(peer bgp.Peer) (n bgp.Neighbor, problem string) {
	peer.Address = cmp.Or(peer.Address, s.gateway)
	peer.Families = cmp.Or(peer.Families, bgp.FamilyOf(peer.Address))
	n = bgp.Neighbor{
		Peer: peer, Source: state.Source(s.all, peer.SourceNetwork.Contains), Password: string(s.passwords[peer.PasswordKey]),
		MultihopBFD: peer.Hops > 1 || !contains(s.all, peer.Address),
	}
	if !peer.SourceNetwork.IsValid() {
		// Without a source, GoBGP starts BFD after BGP, whereas some routers wait for BFD.
		n.Source = s.sourceTo(peer.Address)
	}
	s.setNextHops(&n)
	switch {
	case !peer.Address.IsValid():
		problem = s.link + " has no default gateway with a global address; set the peer's address"
	case peer.SourceNetwork.IsValid() && n.Source.BitLen() != peer.Address.BitLen():
		problem = fmt.Sprintf("the node has no address of the peer's family in the sourceNetwork %s", peer.SourceNetwork)
	case peer.PasswordKey != "" && (n.Password == "" || len(n.Password) > maxPassword):
		problem = fmt.Sprintf("the Secret %s has no key %s with 1 to %d bytes", v1alpha1.BGPSecret, peer.PasswordKey, maxPassword)
	}
	return n, problem
}

func contains(networks []netip.Prefix, addr netip.Addr) bool {
	return slices.ContainsFunc(networks, func(network netip.Prefix) bool { return network.Contains(addr) })
}
