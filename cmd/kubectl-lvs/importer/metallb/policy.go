package metallb

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

// The limits of a DirectorPool.
const (
	maxRanges         = 64
	maxRangeAddresses = 64
	maxCommunities    = 16
)

// addPolicy adds a pool's entries to bgp.ranges. If they do not fit, it returns false, and the caller must
// omit the pool, because every peer would receive its routes.
func (r *reader) addPolicy(to *v1alpha1.BGP, p pool) bool {
	if to == nil {
		return true
	}
	ranges := slices.Clone(to.Ranges)
	byFamily := map[bool][]v1alpha1.AddressRange{}
	for _, addresses := range r.ranges(p) {
		is6 := strings.Contains(string(addresses), ":")
		byFamily[is6] = append(byFamily[is6], addresses)
	}
	for _, is6 := range []bool{false, true} {
		if len(byFamily[is6]) == 0 {
			continue
		}
		policy := r.policyOf(p, is6)
		if policy.Announce != v1alpha1.AnnounceL2 {
			model.ReportUnreached(r.Report, p.Pos, to, policy, byFamily[is6][0])
		}
		if len(policy.Peers) == len(to.Peers) {
			policy.Peers = nil
		}
		for _, addresses := range byFamily[is6] {
			ranges = appendRange(ranges, policy, addresses)
		}
	}
	if len(ranges) > maxRanges {
		r.Errorf(p.Pos, "IPAddressPool %s is not imported: spec.bgp.ranges would exceed %d entries", p.Metadata.Name, maxRanges)
		return false
	}
	to.Ranges = ranges
	return true
}

// appendRange shares an entry among addresses with the same policy. The default policy needs none.
func appendRange(ranges []v1alpha1.BGPRange, policy v1alpha1.BGPRange, addresses v1alpha1.AddressRange) []v1alpha1.BGPRange {
	if reflect.DeepEqual(policy, v1alpha1.BGPRange{}) {
		return ranges
	}
	for i := range ranges {
		policy.Addresses = ranges[i].Addresses
		if len(policy.Addresses) < maxRangeAddresses && reflect.DeepEqual(policy, ranges[i]) {
			ranges[i].Addresses = sortedSet(policy.Addresses, addresses)
			return ranges
		}
	}
	policy.Addresses = []v1alpha1.AddressRange{addresses}
	return append(ranges, policy)
}

// policyOf converts one address family of a pool, because an advertisement can aggregate only the other.
func (r *reader) policyOf(p pool, is6 bool) v1alpha1.BGPRange {
	hosts, aggregates := r.routesOf(p, is6)
	if len(hosts)+len(aggregates) == 0 {
		return v1alpha1.BGPRange{Announce: v1alpha1.AnnounceL2}
	}
	policy := r.combine(p, hosts)
	if r.nodesOf(p, "L2Advertisement") == nil {
		policy.Announce = v1alpha1.AnnounceBGP
	}
	if len(aggregates) == 0 {
		return policy
	}
	covering := r.combine(p, aggregates)
	policy.Aggregate = &v1alpha1.BGPAggregate{
		Peers: covering.Peers, Communities: covering.Communities, LocalPreference: covering.LocalPreference,
	}
	if is6 {
		policy.Aggregate.IPv6PrefixLength = aggregates[0].length6
	} else {
		policy.Aggregate.IPv4PrefixLength = aggregates[0].length4
	}
	if len(hosts) == 0 {
		r.Warnf(p.Pos,
			"the peers of IPAddressPool %s will also receive host routes, which select the directors; they get the community no-advertise",
			p.Metadata.Name)
		policy.Peers = covering.Peers
		policy.Communities = []v1alpha1.BGPCommunity{"no-advertise"}
		policy.LocalPreference = covering.LocalPreference
	}
	return policy
}

// routesOf returns the advertisements of a pool's host routes, and those of its first aggregation length.
func (r *reader) routesOf(p pool, is6 bool) (hosts, aggregates []*routes) {
	hostBits := func(a *routes) int32 {
		if is6 {
			return 128 - a.length6
		}
		return 32 - a.length4
	}
	for i := range r.routes {
		switch a := &r.routes[i]; {
		case len(a.receivers) == 0 || !a.selects(p.Object):
		case hostBits(a) == 0:
			hosts = append(hosts, a)
		case len(aggregates) == 0 || hostBits(a) == hostBits(aggregates[0]):
			aggregates = append(aggregates, a)
		default:
			r.Acceptablef(a.Pos, "aggregates",
				"this aggregate is not imported for IPAddressPool %s: a range has one aggregation length", p.Metadata.Name)
		}
	}
	return hosts, aggregates
}

// combine merges advertisements of the same routes. It keeps all communities, because one may restrict the routes.
func (r *reader) combine(p pool, all []*routes) (merged v1alpha1.BGPRange) {
	communities := map[string][]v1alpha1.BGPCommunity{}
	preferences := map[string]int64{}
	differs := false
	for _, a := range all {
		own := r.communitiesOf(a)
		preference := int64(a.localPreference)
		merged.Peers = sortedSet(merged.Peers, a.receivers...)
		merged.Communities = sortedSet(merged.Communities, own...)
		merged.LocalPreference = cmp.Or(merged.LocalPreference, preference)
		differs = differs || preference != 0 && preference != merged.LocalPreference
		for _, name := range a.receivers {
			communities[name] = sortedSet(communities[name], own...)
			preferences[name] = cmp.Or(preferences[name], preference)
		}
	}
	for _, name := range merged.Peers {
		differs = differs || preferences[name] != merged.LocalPreference || !slices.Equal(communities[name], merged.Communities)
	}
	if differs {
		r.Acceptablef(p.Pos, "different-advertisements",
			"the advertisements of IPAddressPool %s differ, but all peers of a range get all communities and the first localPref",
			p.Metadata.Name)
	}
	if len(merged.Communities) > maxCommunities {
		r.Acceptablef(p.Pos, "communities",
			"only %d communities are imported for IPAddressPool %s", maxCommunities, p.Metadata.Name)
		merged.Communities = merged.Communities[:maxCommunities]
	}
	return merged
}

// sortedSet returns a new sorted list without duplicates.
func sortedSet[T cmp.Ordered](list []T, more ...T) []T {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(list, more))))
}
