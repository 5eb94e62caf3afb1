package metallb

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// maxCommunities is the limit of a DirectorPool.
const maxCommunities = 16

// routes is a BGPAdvertisement.
type routes struct {
	advertisement
	peers, communities []string
	localPreference    uint32
}

func (r *reader) addRoutes(o object) {
	a := routes{advertisement: advertisement{object: o}}
	length4 := 32
	length6 := 128
	r.hasAdvertisements = true
	if !o.readSpec(map[string]any{
		"ipAddressPools": &a.pools, "ipAddressPoolSelectors": &a.poolSelectors, "nodeSelectors": &a.nodes, "peers": &a.peers,
		"communities": &a.communities, "localPref": &a.localPreference, "aggregationLength": &length4, "aggregationLengthV6": &length6,
	}, r.Report) {
		return
	}
	if length4 != 32 || length6 != 128 {
		r.Errorf(o.at("aggregationLength"), "the aggregation length is not imported: directors advertise host routes, so aggregate them on the router")
	}
	r.routes = append(r.routes, a)
	r.advertisements = append(r.advertisements, a.advertisement)
}

func (r *reader) addAliases(o object) {
	var aliases []struct{ Name, Value string }
	if o.readSpec(map[string]any{"communities": &aliases}, r.Report) {
		for _, alias := range aliases {
			r.aliases[alias.Name] = alias.Value
		}
	}
}

// readBGP returns the BGP settings for the imported pools, or nil. A DirectorPool advertises all its
// VIPs to all its peers with the same attributes, so anything narrower is reported.
func (r *reader) readBGP(pools []pool) *v1alpha1.BGP {
	settings := &v1alpha1.BGP{}
	slices.SortStableFunc(r.peers, func(a, b peer) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) })
	slices.SortStableFunc(r.routes, func(a, b routes) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) })
	for i := range r.peers {
		if p := &r.peers[i]; r.receivesRoutes(p, pools) {
			r.appendPeer(settings, p)
		}
	}
	for i := range r.routes {
		switch a, communities := &r.routes[i], r.communitiesOf(&r.routes[i]); {
		case len(r.peers) == 0 && len(r.advertisements) > len(r.routes):
			// With only BGPAdvertisements, the peers are more likely missing from the input.
			r.Warnf(a.pos, "BGPAdvertisement %s is not imported: it has no effect without a BGPPeer", a.Metadata.Name)
		case len(settings.Peers) == 0:
			r.Errorf(a.pos, "BGPAdvertisement %s is not imported: the input has no valid BGPPeer for it", a.Metadata.Name)
		case i == 0:
			settings.Communities, settings.LocalPreference = communities, int64(a.localPreference)
		case !slices.Equal(communities, settings.Communities) || a.localPreference != r.routes[0].localPreference:
			r.Errorf(a.pos, "the communities and localPref are not imported: all routes get those of BGPAdvertisement %s", r.routes[0].Metadata.Name)
		}
	}
	if len(settings.Peers) == 0 {
		return nil
	}
	return settings
}

// receivesRoutes reports whether MetalLB advertises anything to a peer, and which pools it does not.
func (r *reader) receivesRoutes(p *peer, pools []pool) bool {
	own := slices.DeleteFunc(slices.Clone(r.routes), func(a routes) bool { return len(a.peers) > 0 && !slices.Contains(a.peers, p.Metadata.Name) })
	if len(own) == 0 {
		r.Warnf(p.pos, "BGPPeer %s is not imported: no BGPAdvertisement selects it", p.Metadata.Name)
		return false
	}
	for i := range pools {
		if !slices.ContainsFunc(own, func(a routes) bool { return a.selects(pools[i].object) }) {
			r.Errorf(p.pos, "BGPPeer %s will also receive the addresses of IPAddressPool %s; filter them on the router", p.Metadata.Name, pools[i].Metadata.Name)
		}
	}
	return true
}

func (r *reader) communitiesOf(a *routes) (all []v1alpha1.BGPCommunity) {
	for _, text := range a.communities {
		if community, err := bgp.ParseCommunity(strings.TrimPrefix(cmp.Or(r.aliases[text], text), "large:")); err != nil {
			r.Errorf(a.at("communities"), "%v, and no Community defines it", err)
		} else {
			all = append(all, v1alpha1.BGPCommunity(community.String()))
		}
	}
	slices.Sort(all)
	all = slices.Compact(all)
	if len(all) > maxCommunities {
		r.Errorf(a.at("communities"), "only %d communities are imported", maxCommunities)
	}
	return all[:min(len(all), maxCommunities)]
}
