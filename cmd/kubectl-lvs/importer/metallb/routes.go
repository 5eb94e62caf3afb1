package metallb

import (
	"cmp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/manifest"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
)

// routes is a BGPAdvertisement.
type routes struct {
	advertisement
	peers, communities []string
	localPreference    uint32
	length4, length6   int32
	// receivers are the entries of bgp.peers that it selects.
	receivers []string
}

func (a routes) reaches(p *peer) bool {
	return len(a.peers) == 0 || slices.Contains(a.peers, p.Metadata.Name)
}

func (r *reader) addRoutes(o manifest.Object) {
	a := routes{advertisement: advertisement{Object: o}, length4: 32, length6: 128}
	r.hasAdvertisements = true
	if !o.ReadSpec(map[string]any{
		"ipAddressPools": &a.pools, "ipAddressPoolSelectors": &a.poolSelectors, "nodeSelectors": &a.nodes, "peers": &a.peers,
		"communities": &a.communities, "localPref": &a.localPreference, "aggregationLength": &a.length4, "aggregationLengthV6": &a.length6,
	}, r.Report) {
		return
	}
	if a.length4 < 8 || a.length4 > 32 || a.length6 < 16 || a.length6 > 128 {
		r.Errorf(o.Pos, "BGPAdvertisement %s is not imported: the aggregation length must be 8 to 32, or 16 to 128 for IPv6", o.Metadata.Name)
		return
	}
	r.routes = append(r.routes, a)
	r.advertisements = append(r.advertisements, a.advertisement)
}

func (r *reader) addAliases(o manifest.Object) {
	var aliases []struct{ Name, Value string }
	if o.ReadSpec(map[string]any{"communities": &aliases}, r.Report) {
		for _, alias := range aliases {
			if old, found := r.aliases[alias.Name]; found && old != alias.Value {
				r.Errorf(o.At("communities"), "the community %.60q has two values; %.40q is imported", alias.Name, alias.Value)
			}
			r.aliases[alias.Name] = alias.Value
		}
	}
}

// readBGP returns the BGP settings without ranges, or nil if no peer can be imported.
func (r *reader) readBGP() *v1alpha1.BGP {
	// MetalLB always withdraws the route of a Service without endpoints.
	settings := &v1alpha1.BGP{Withdraw: v1alpha1.WithdrawWhenUnavailable}
	slices.SortStableFunc(r.peers, func(a, b peer) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) })
	slices.SortStableFunc(r.routes, func(a, b routes) int { return cmp.Compare(a.Metadata.Name, b.Metadata.Name) })
	for i := range r.peers {
		if p := &r.peers[i]; slices.ContainsFunc(r.routes, func(a routes) bool { return a.reaches(p) }) {
			r.appendPeer(settings, p)
		} else {
			r.Warnf(p.Pos, "BGPPeer %s is not imported: no BGPAdvertisement selects it", p.Metadata.Name)
		}
	}
	for i := range r.routes {
		a := &r.routes[i]
		for j := range r.peers {
			if a.reaches(&r.peers[j]) {
				a.receivers = append(a.receivers, r.peers[j].entries...)
			}
		}
		switch {
		case len(r.peers) == 0 && len(r.advertisements) > len(r.routes):
			// With only BGPAdvertisements, the peers are more likely missing from the input.
			r.Warnf(a.Pos, "BGPAdvertisement %s is not imported: it has no effect without a BGPPeer", a.Metadata.Name)
		case len(a.receivers) == 0:
			r.Errorf(a.Pos, "BGPAdvertisement %s is not imported: the input has no valid BGPPeer for it", a.Metadata.Name)
		}
	}
	if len(settings.Peers) == 0 {
		return nil
	}
	settings.RackLabel = r.rackLabel(settings.Peers)
	return settings
}

func (r *reader) communitiesOf(a *routes) (all []v1alpha1.BGPCommunity) {
	for _, text := range a.communities {
		if community, err := bgp.ParseCommunity(strings.TrimPrefix(cmp.Or(r.aliases[text], text), "large:")); err != nil {
			r.Errorf(a.At("communities"), "%v, and no Community defines it", err)
		} else {
			all = append(all, v1alpha1.BGPCommunity(community.String()))
		}
	}
	return all
}
