package overview

import (
	"cmp"
	"maps"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// Range is an entry of a pool's bgp.ranges, with the pool's defaults. Without addresses, it covers all other VIPs.
type Range struct {
	Pool string `json:"pool"`
	v1alpha1.BGPRange
}

func rangesOf(state *cluster.State) (all []Range) {
	for _, pool := range slices.Sorted(maps.Keys(state.BGP)) {
		settings := state.BGP[pool]
		for _, r := range slices.Concat(settings.Ranges, []v1alpha1.BGPRange{{}}) {
			r.Announce = cmp.Or(r.Announce, v1alpha1.AnnounceBoth)
			if r.Announce != v1alpha1.AnnounceL2 {
				r.Withdraw = cmp.Or(r.Withdraw, settings.Withdraw, v1alpha1.WithdrawNever)
				r.LocalPreference = cmp.Or(r.LocalPreference, settings.LocalPreference)
				r.Communities = slices.Concat(settings.Communities, r.Communities)
			}
			all = append(all, Range{Pool: pool, BGPRange: r})
		}
	}
	return all
}

func rackOf(state *cluster.State, d *v1alpha1.Director) string {
	if network := cluster.NetworkOf(d); network.IsValid() && state.HasRacks(d.Spec.DirectorPoolName) {
		return cmp.Or(state.Racks[d.Name], network.String())
	}
	return state.Racks[d.Name]
}
