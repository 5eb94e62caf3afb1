package uplink

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// maxSecondary is the number of secondary networks that fit in a Director's status.
const maxSecondary = 64

// Place selects the secondary networks: those that contain a gateway of the pool or, unless the pool
// names its interface, the start of one of its ranges. A range that merely covers a network does not
// select it, or 0.0.0.0/0 would let any user turn a pod bridge into an uplink.
//
// A network that before had selected stays when the node loses its address there, as it may with the
// carrier. Its VIPs would otherwise fall back to the primary, where no client looks for them.
// Place returns before if nothing has changed.
func Place(pool state.Pool, primary string, networks netstate.Networks, before *netstate.Placement) *netstate.Placement {
	p := &netstate.Placement{Primary: primary, Pinned: pool.Interface != "", Within: pool.Within, Gateways: pool.Gateways}
	anchors := pool.Gateways
	if !p.Pinned {
		anchors = slices.Concat(anchors, pool.Within)
	}

	p.Connected = distinct(networks, primary, before.Secondary)
	p.Lost = filter(before.Secondary, func(old netstate.Network) bool {
		return old.Link != primary && slices.ContainsFunc(anchors, func(addr netip.Addr) bool {
			now := p.Connected.Of(addr)
			return old.Address.Contains(addr) && now.Link != old.Link && now.Address.Bits() < old.Address.Bits()
		})
	})
	p.Connected = append(p.Connected, p.Lost...)
	for _, addr := range anchors {
		n := p.Connected.Of(addr)
		if n.Link != "" && n.Link != primary && !slices.Contains(p.Secondary, n) && len(p.Secondary) < maxSecondary {
			p.Secondary = append(p.Secondary, n)
		}
	}
	if reflect.DeepEqual(p, before) {
		return before
	}
	return p
}

// distinct keeps one interface for each network: the primary, or else the one in use, or else the first.
func distinct(networks netstate.Networks, primary string, used netstate.Networks) netstate.Networks {
	chosen := map[netip.Prefix]netstate.Network{}
	for _, n := range networks {
		if other, found := chosen[n.Address.Masked()]; !found || other.Link != primary && (n.Link == primary || slices.Contains(used, n)) {
			chosen[n.Address.Masked()] = n
		}
	}
	return filter(networks, func(n netstate.Network) bool { return chosen[n.Address.Masked()] == n })
}

func filter(networks netstate.Networks, keep func(netstate.Network) bool) (kept netstate.Networks) {
	for _, n := range networks {
		if keep(n) {
			kept = append(kept, n)
		}
	}
	return kept
}

// Misplaced explains why a VIP is announced on an interface whose networks do not contain it, or
// returns "".
func Misplaced(p *netstate.Placement, vip netip.Addr) string {
	switch network := p.Connected.Of(vip); {
	case network.Link == p.LinkOf(vip):
		return ""
	case network.Link == "":
		return fmt.Sprintf("%s is on none of the director's networks and is announced on %s, so a router must send it there", vip, p.Primary)
	case p.Pinned:
		return fmt.Sprintf("%s is on the network of %s, but is announced on %s because the DirectorPool names that interface", vip, network.Link, p.Primary)
	default:
		return fmt.Sprintf("%s is announced on %s; to use %s, allow a range that starts in %s", vip, p.Primary, network.Link, network.Address.Masked())
	}
}
