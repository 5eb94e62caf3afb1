package metallb

import (
	"cmp"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/model"
)

// readPlacement sets the nodes and the interface, if they are the same for all pools.
func (r *reader) readPlacement(spec *v1alpha1.DirectorPoolSpec) {
	used := r.usedAdvertisements()
	nodes := r.commonNodes()
	sameInterfaces := !slices.ContainsFunc(used, func(a advertisement) bool { return !slices.Equal(a.interfaces, used[0].interfaces) })
	for _, a := range used {
		if len(nodes) == 1 {
			spec.NodeSelector = nodes[0]
		} else if len(a.nodes) > 0 {
			r.Acceptablef(a.At("nodeSelectors"), "nodeSelectors",
				"nodeSelectors is not imported: a DirectorPool has one selector; create one pool for each set of nodes")
		}
		if sameInterfaces && len(a.interfaces) == 1 && model.IsInterface(a.interfaces[0]) {
			spec.Interface = &v1alpha1.Interface{Name: a.interfaces[0]}
		} else if len(a.interfaces) > 0 {
			r.Warnf(a.At("interfaces"), "interfaces is not imported: each VIP is announced on the interface whose network contains it")
		}
	}
}

// usedAdvertisements returns the advertisements that select a pool, and reports unknown pool names.
func (r *reader) usedAdvertisements() (used []advertisement) {
	for _, a := range r.advertisements {
		for _, name := range a.pools {
			if !slices.ContainsFunc(r.pools, func(p pool) bool { return p.Metadata.Name == name }) {
				r.Warnf(a.At("ipAddressPools"), "the input has no valid IPAddressPool %.60q", name)
			}
		}
		if slices.ContainsFunc(r.pools, func(p pool) bool { return a.selects(p.Object) }) {
			used = append(used, a)
		}
	}
	return used
}

// commonNodes returns the announcing nodes, or nil if they differ between pools or protocols.
func (r *reader) commonNodes() (common selectors) {
	for _, p := range r.pools {
		for _, kind := range []string{"L2Advertisement", "BGPAdvertisement"} {
			switch nodes := r.nodesOf(p, kind); {
			case nodes == nil:
			case common == nil:
				common = nodes
			case !reflect.DeepEqual(common, nodes):
				return nil
			}
		}
	}
	return common
}

// nodesOf returns the union of the nodes in a pool's advertisements, as MetalLB does, or nil without any.
func (r *reader) nodesOf(p pool, kind string) (union selectors) {
	for _, a := range r.advertisements {
		if a.Kind != kind || !a.selects(p.Object) {
			continue
		}
		if len(a.nodes) == 0 {
			return selectors{{}}
		}
		union = append(union, a.nodes...)
	}
	if union == nil {
		return nil
	}
	slices.SortFunc(union, func(a, b metav1.LabelSelector) int { return cmp.Compare(a.String(), b.String()) })
	union = slices.CompactFunc(union, func(a, b metav1.LabelSelector) bool { return reflect.DeepEqual(a, b) })
	return union.merged()
}

// reportSpreading warns once if MetalLB elects a node for each address.
func (r *reader) reportSpreading() {
	for _, p := range r.pools {
		if !r.hasAdvertisements || r.nodesOf(p, "L2Advertisement") != nil {
			r.Warnf(p.Pos, "MetalLB spreads its addresses over the nodes, but %s", model.OneDirector)
			return
		}
	}
}
