package speaker

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"

	"github.com/osrg/gobgp/v4/api"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// GoBGP has one table for all neighbors. Routes therefore carry tags, large communities with a reserved
// AS number, which each neighbor's export policy applies and removes.
const (
	tagASN = math.MaxUint32
	// tagPeer is followed by the number of a neighbor, or by 0 for all. tagPrepends is followed by their count.
	tagPeer, tagPrepends = 1, 2

	importPolicy, exportPolicy = "import", "export"
)

// export is the state of the export policy.
type export struct {
	asn uint32
	// names numbers the neighbors. It only grows, because routes keep their tags.
	names   []string
	applied []bgp.Neighbor
}

func (e *export) number(name string) uint32 {
	if !slices.Contains(e.names, name) {
		e.names = append(e.names, name)
	}
	return uint32(slices.Index(e.names, name)) + 1
}

func (e *export) tags(a bgp.Attributes) []bgp.Community {
	tags := []bgp.Community{{tagASN, tagPrepends, uint32(a.Prepends)}}
	for _, name := range a.Peers {
		tags = append(tags, bgp.Community{tagASN, tagPeer, e.number(name)})
	}
	if len(a.Peers) == 0 {
		tags = append(tags, bgp.Community{tagASN, tagPeer, 0})
	}
	return tags
}

// policies returns both policies. GoBGP applies the import policy to local routes too.
func (e *export) policies(neighbors []bgp.Neighbor) *api.SetPoliciesRequest {
	var sets definedSets
	var statements []*api.Statement
	for _, n := range neighbors {
		statements = append(statements, e.statements(n, &sets)...)
	}
	for i, statement := range statements {
		statement.Name = fmt.Sprint(exportPolicy, i)
	}
	local := &api.Statement{
		Name:       "local",
		Conditions: &api.Conditions{RouteType: api.Conditions_ROUTE_TYPE_LOCAL},
		Actions:    &api.Actions{RouteAction: api.RouteAction_ROUTE_ACTION_ACCEPT},
	}
	return &api.SetPoliciesRequest{DefinedSets: sets, Policies: []*api.Policy{
		{Name: importPolicy, Statements: []*api.Statement{local}},
		{Name: exportPolicy, Statements: statements},
	}}
}

func (e *export) statements(n bgp.Neighbor, sets *definedSets) (all []*api.Statement) {
	neighbor := sets.match(api.DefinedType_DEFINED_TYPE_NEIGHBOR, netip.PrefixFrom(n.Address, n.Address.BitLen()).String())
	tagged := func(kind int, value any) *api.Conditions {
		tags := sets.match(api.DefinedType_DEFINED_TYPE_LARGE_COMMUNITY, tagPattern(kind, value))
		return &api.Conditions{NeighborSet: neighbor, LargeCommunitySet: tags}
	}
	add := func(when *api.Conditions, do *api.Actions) {
		all = append(all, &api.Statement{Conditions: when, Actions: do})
	}
	// A router in the same AS would take prepends for a loop.
	if asn := cmp.Or(n.LocalASN, e.asn); asn != n.ASN {
		for count := uint32(1); count <= bgp.MaxPrepends; count++ {
			add(tagged(tagPrepends, count), &api.Actions{AsPrepend: &api.AsPrependAction{Asn: asn, Repeat: count * bgp.PrependStep}})
		}
	}
	for _, hop := range []netip.Addr{n.NextHop4, n.NextHop6} {
		if hop.IsValid() {
			family := []*api.Family{{Afi: afis[bgp.FamilyOf(hop)], Safi: api.Family_SAFI_UNICAST}}
			add(&api.Conditions{NeighborSet: neighbor, AfiSafiIn: family}, &api.Actions{Nexthop: &api.NexthopAction{Address: hop.String()}})
		}
	}
	add(tagged(tagPeer, fmt.Sprintf("(0|%d)", e.number(n.Name))), &api.Actions{
		LargeCommunity: &api.CommunityAction{
			Type: api.CommunityAction_TYPE_REMOVE, Communities: []string{tagPattern(tagPeer, ".*"), tagPattern(tagPrepends, ".*")},
		},
		RouteAction: api.RouteAction_ROUTE_ACTION_ACCEPT,
	})
	return all
}

func tagPattern(kind int, value any) string {
	return fmt.Sprintf("^%d:%d:%v$", uint32(tagASN), kind, value)
}

type definedSets []*api.DefinedSet

func (s *definedSets) match(kind api.DefinedType, element string) *api.MatchSet {
	name := fmt.Sprint("set", len(*s))
	*s = append(*s, &api.DefinedSet{DefinedType: kind, Name: name, List: []string{element}})
	return &api.MatchSet{Type: api.MatchSet_TYPE_ANY, Name: name}
}

// assignPolicies rejects every route that no statement accepts. The Speaker therefore never passes one router's
// routes to another.
func (s *Speaker) assignPolicies(ctx context.Context) error {
	assign := func(name string, direction api.PolicyDirection) error {
		return s.server.SetPolicyAssignment(ctx, &api.SetPolicyAssignmentRequest{Assignment: &api.PolicyAssignment{
			Name: "global", Direction: direction, Policies: []*api.Policy{{Name: name}}, DefaultAction: api.RouteAction_ROUTE_ACTION_REJECT,
		}})
	}
	return errors.Join(
		s.server.SetPolicies(ctx, s.export.policies(nil)),
		assign(importPolicy, api.PolicyDirection_POLICY_DIRECTION_IMPORT),
		assign(exportPolicy, api.PolicyDirection_POLICY_DIRECTION_EXPORT))
}

// updateExport applies the neighbors' policies, also to the routes that they already have.
func (s *Speaker) updateExport(ctx context.Context, neighbors []bgp.Neighbor) error {
	if slices.Equal(neighbors, s.export.applied) {
		return nil
	}
	err := s.server.SetPolicies(ctx, s.export.policies(neighbors))
	if err == nil {
		err = s.server.ResetPeer(ctx, &api.ResetPeerRequest{Address: "all", Soft: true, Direction: api.ResetPeerRequest_DIRECTION_OUT})
	}
	if err != nil {
		return fmt.Errorf("updating the BGP export policy: %w", err)
	}
	s.export.applied = slices.Clone(neighbors)
	return nil
}
