package metallb

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// rackLabel returns the label by which nodes have different routers, or "". It warns in both cases, because
// the input does not show the nodes' networks.
func (r *reader) rackLabel(peers []v1alpha1.BGPPeer) string {
	peers = slices.DeleteFunc(slices.Clone(peers), func(p v1alpha1.BGPPeer) bool { return p.NodeSelector.Size() == 0 })
	if !routersDiffer(peers) {
		return ""
	}
	at := r.peers[slices.IndexFunc(r.peers, func(p peer) bool { return slices.Contains(p.entries, peers[0].Name) })].At("nodeSelectors")
	var keys []string
	for key, first := range requiredLabels(peers[0].NodeSelector) {
		// With a rack for each node, no directors would sync connections.
		if key != corev1.LabelHostname && slices.ContainsFunc(peers, func(p v1alpha1.BGPPeer) bool {
			value, found := requiredLabels(p.NodeSelector)[key]
			return found && value != first
		}) {
			keys = append(keys, key)
		}
	}
	if len(keys) != 1 {
		r.Warnf(at,
			"nodes have different peers, but no single label names their racks; set bgp.rackLabel unless all directors share one L2 network")
		return ""
	}
	r.Warnf(at, "bgp.rackLabel becomes %s, which needs IP tunnels between the racks and limits ARP and NDP to the active director's rack; "+
		"remove it if all directors share one L2 network", keys[0])
	return keys[0]
}

// routersDiffer is false if the selectors only vary the sessions with the same routers, as for sourceAddress.
func routersDiffer(peers []v1alpha1.BGPPeer) bool {
	var all []v1alpha1.IPAddress
	bySelector := map[string][]v1alpha1.IPAddress{}
	for i := range peers {
		selector := peers[i].NodeSelector.String()
		bySelector[selector] = sortedSet(bySelector[selector], peers[i].Address)
		all = sortedSet(all, peers[i].Address)
	}
	for _, routers := range bySelector {
		if len(routers) < len(all) {
			return true
		}
	}
	return false
}

// requiredLabels returns the values that a selector accepts for each key, joined by commas.
func requiredLabels(selector *metav1.LabelSelector) map[string]string {
	required := map[string]string{}
	maps.Copy(required, selector.MatchLabels)
	for _, e := range selector.MatchExpressions {
		if e.Operator == metav1.LabelSelectorOpIn {
			required[e.Key] = strings.Join(sortedSet(e.Values), ",")
		}
	}
	return required
}
