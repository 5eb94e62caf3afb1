package directornodes

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// announces reports whether a director on a node could announce one address range.
type announces func(*corev1.Node) bool

// perRange is the number of directors that each range keeps, even beyond the count. Failover needs two.
func (c choice) perRange() int { return min(c.count, 2) }

// additionForRange returns the best eligible node for a range that lacks directors, or nil.
func (c choice) additionForRange(working, eligible []*corev1.Node) *corev1.Node {
	// An upgrade must not relabel nodes, so a range with one director gets a second only during another change.
	changing := len(working) < c.count || len(working) > c.count && len(filter(working, c.isNeeded)) < len(working)
	for _, r := range c.ranges {
		have := len(filter(working, r))
		if have >= c.perRange() || have > 0 && !changing {
			continue
		}
		if candidates := filter(eligible, r); len(candidates) > 0 {
			return c.best(working, candidates)
		}
	}
	return nil
}

// setPools derives the criteria that depend on the pools. It sorts them.
func (c *choice) setPools(pools []v1alpha1.DirectorPool, networks map[string][]netip.Prefix) {
	poolOf := membership(pools, c.labels)
	c.joinsPool = func(node *corev1.Node) bool { return c.mayRun(node) && poolOf(node) >= 0 }
	for i := range pools {
		hasPeer := peering(pools[i].Spec.BGP, c.labels)
		serves := func(node *corev1.Node) bool { return c.mayRun(node) && poolOf(node) == i && hasPeer(node) }
		addresses, anywhere := neededNetworks(&pools[i].Spec, networks)
		if bgp := pools[i].Spec.BGP; bgp != nil && bgp.RackLabel != "" {
			c.rackLabel = bgp.RackLabel
			anywhere = true
		}
		if anywhere || len(networks) == 0 {
			c.ranges = append(c.ranges, serves)
			continue
		}
		for _, r := range addresses {
			beside := func(network netip.Prefix) bool { return overlapsAny(network, iprange.Ranges{r}) }
			c.ranges = append(c.ranges, func(node *corev1.Node) bool {
				return slices.ContainsFunc(networks[node.Name], beside) && serves(node)
			})
		}
	}
}

// membership sorts pools by age. Its result returns the index of the pool that a labeled node would join, or -1.
func membership(pools []v1alpha1.DirectorPool, written labels.Set) func(*corev1.Node) int {
	slices.SortFunc(pools, func(a, b v1alpha1.DirectorPool) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	selectors := make([]labels.Selector, len(pools))
	for i := range pools {
		selectors[i] = selectorOf(&pools[i].Spec.NodeSelector)
	}
	return func(node *corev1.Node) int {
		labeled := labels.Merge(node.Labels, written)
		return slices.IndexFunc(selectors, func(s labels.Selector) bool { return s.Matches(labeled) })
	}
}

// peering returns whether a director on a node would connect to a peer. It is true without BGP.
func peering(bgp *v1alpha1.BGP, written labels.Set) func(*corev1.Node) bool {
	if bgp == nil || len(bgp.Peers) == 0 {
		return func(*corev1.Node) bool { return true }
	}
	selectors := make([]labels.Selector, len(bgp.Peers))
	for i, peer := range bgp.Peers {
		selectors[i] = selectorOf(cmp.Or(peer.NodeSelector, &metav1.LabelSelector{}))
	}
	return func(node *corev1.Node) bool {
		labeled := labels.Merge(node.Labels, written)
		return slices.ContainsFunc(selectors, func(s labels.Selector) bool { return s.Matches(labeled) })
	}
}

// selectorOf returns a selector that matches nothing if from is invalid.
func selectorOf(from *metav1.LabelSelector) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(from)
	if err != nil {
		return labels.Nothing()
	}
	return selector
}

// mayRun reports whether the directors' node affinity would admit a node, once it is labeled.
func (c *choice) mayRun(node *corev1.Node) bool {
	if c.affinity == nil {
		return true
	}
	return c.affinity.Match(&corev1.Node{Name: node.Name, Labels: labels.Merge(node.Labels, c.labels)})
}

// neededNetworks returns the addresses on whose networks a pool's directors must be, unless they can
// be anywhere. With BGP and no node beside the VIPs, the first peer that is beside a node decides.
func neededNetworks(spec *v1alpha1.DirectorPoolSpec, networks map[string][]netip.Prefix) (addresses iprange.Ranges, anywhere bool) {
	for _, rule := range spec.Allow {
		addresses = append(addresses, iprange.ParseAll(rule.Addresses)...)
	}
	all := slices.Concat(slices.Collect(maps.Values(networks))...)
	besideNode := func() bool {
		return slices.ContainsFunc(all, func(network netip.Prefix) bool { return overlapsAny(network, addresses) })
	}
	if spec.BGP == nil || besideNode() {
		return addresses, spec.Interface != nil
	}
	for _, peer := range spec.BGP.Peers {
		addresses = iprange.ParseAll([]v1alpha1.AddressRange{v1alpha1.AddressRange(peer.Address)})
		if besideNode() {
			return addresses, false
		}
	}
	return nil, true
}

// overlapsAny reports whether a network contains an address of one of the ranges.
func overlapsAny(network netip.Prefix, ranges iprange.Ranges) bool {
	return slices.ContainsFunc(ranges, func(r iprange.Range) bool {
		_, holds := r.Within(network)
		return holds
	})
}
