package plan

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
)

func (s *Snapshot) hasRacks() bool { return s.usesBGP() && s.Pool.Spec.BGP.RackLabel != "" }

// identity returns the address from which all racks derive a node's delivery address. The InternalIP stays
// the same when the node's rack loses its directors.
func (r *resolver) identity(node Node) netip.Addr {
	return cmp.Or(r.internalIP(node), r.snapshot.adjacentAddress(node.Addresses))
}

// routeAcrossRacks is routeToNode for a pool with racks.
func (r *resolver) routeAcrossRacks(name string, node Node) (netip.Addr, forwarding.Method, *admission.Denial) {
	if !r.identity(node).IsValid() {
		return netip.Addr{}, forwarding.NodeTunnel, admission.Deny(v1alpha1.ReasonNotAdjacent,
			"node %s has no InternalIP of the VIP's IP family", name)
	}
	addr := r.snapshot.adjacentAddress(node.Addresses)
	if denial := r.checkUnique(r.deliveryAddress(node, addr)); denial != nil {
		return netip.Addr{}, forwarding.Node, denial
	}
	if r.snapshot.LocalNode.Connected.Of(addr).Link != "" {
		return addr, forwarding.Node, nil
	}
	return cmp.Or(addr, r.identity(node)), forwarding.NodeTunnel, nil
}

// deliveryAddress returns the IPVS destination for a node that is reached at addr.
func (r *resolver) deliveryAddress(node Node, addr netip.Addr) netip.Addr {
	if r.snapshot.hasRacks() {
		return netstate.SecondaryDeliveryAddress(r.identity(node))
	}
	return r.snapshot.deliveryAddress(addr)
}

// setRacks records whether a service needs a director beside its servers, and whether this one is.
func (p *Policy) setRacks(s *Snapshot, candidates []*candidate) {
	adjacent := func(c *candidate) bool { return c.method.Adjacent }
	inReach := func(c *candidate) bool { return c.excluded == nil || c.excluded.Reason != v1alpha1.ReasonNotAdjacent }
	p.RackBound = s.hasRacks() && slices.ContainsFunc(candidates, adjacent)
	p.OutOfReach = p.RackBound && !slices.ContainsFunc(candidates, inReach)
}

// rack returns Desired.Rack.
func (s *Snapshot) rack() netip.Prefix {
	if s.hasRacks() {
		for _, network := range slices.Concat(s.Networks, s.SecondaryNetworks) {
			if network.Contains(s.Key.Addr) {
				return network
			}
		}
	}
	return netip.Prefix{}
}
