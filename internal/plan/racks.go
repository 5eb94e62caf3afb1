package plan

import (
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

// Topology returns the networks that concern the snapshot's VIP.
func (s *Snapshot) Topology() topology.Topology {
	return topology.Topology{
		VIP:       s.Key.Addr,
		Primary:   s.Networks,
		Secondary: s.SecondaryNetworks,
		Connected: s.LocalNode.Connected,
		Racks:     s.usesBGP() && s.Pool.Spec.BGP.RackLabel != "",
	}
}

// Topology returns the fields on which the route to the node depends.
func (n Node) Topology() topology.Node {
	return topology.Node{Addresses: n.Addresses, Internal: n.Internal, ReadySince: n.ReadySince}
}

// setRacks records whether a service needs a director beside its servers, and whether this one is.
func (p *Policy) setRacks(s *Snapshot, candidates []*candidate) {
	adjacent := func(c *candidate) bool { return c.method.Adjacent }
	inReach := func(c *candidate) bool { return c.excluded == nil || c.excluded.Reason != v1alpha1.ReasonNotAdjacent }
	p.RackBound = s.Topology().Racks && slices.ContainsFunc(candidates, adjacent)
	p.OutOfReach = p.RackBound && !slices.ContainsFunc(candidates, inReach)
}
