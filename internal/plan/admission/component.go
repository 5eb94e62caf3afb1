package admission

import (
	"cmp"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Component returns the VirtualServers that the plan of a VIP depends on, sorted by namespace and
// name: those that use the VIP and, transitively, those that share another address with them.
// lookup returns the VirtualServers that use an address. It is called once for each address in the
// component, so the cost does not depend on the size of the cluster.
func Component(key netstate.Key, lookup func(netip.Addr) []v1alpha1.VirtualServer) []v1alpha1.VirtualServer {
	var found []v1alpha1.VirtualServer
	known := map[types.NamespacedName]struct{}{}
	visited := map[netip.Addr]struct{}{}
	for next := []netip.Addr{key.Addr}; len(next) > 0; {
		current := next[0]
		next = next[1:]
		if _, done := visited[current]; done || !current.IsValid() {
			continue
		}
		visited[current] = struct{}{}
		for _, vs := range lookup(current) {
			name := types.NamespacedName{Namespace: vs.Namespace, Name: vs.Name}
			if _, done := known[name]; done {
				continue
			}
			known[name] = struct{}{}
			found = append(found, vs)
			next = append(next, parsed.Addresses(&vs)...)
		}
	}
	slices.SortFunc(found, func(a, b v1alpha1.VirtualServer) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
	})
	return found
}
