package service

import (
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// A Service keeps its addresses and conditions after an uninstallation. The uninstall Job may not write Services, so
// the manager withdraws AddressReady as soon as the directors have left, while the Job still waits for the agents.

// livePools returns the pools that are not removed. A pool's mark alone proves nothing, because it can be left from an
// earlier installation. Nor does its absence, because directors keep a deleted pool for a while.
func livePools(pools []v1alpha1.DirectorPool, directors []v1alpha1.Director) map[string]bool {
	live := map[string]bool{}
	for i := range pools {
		live[pools[i].Name] = pools[i].Annotations[v1alpha1.AnnotationRemoval] == ""
	}
	for i := range directors {
		live[directors[i].Spec.DirectorPoolName] = true
	}
	return live
}

// withdrawn returns the addresses among addrs whose pool is removed.
func (view *serviceView) withdrawn(addrs []netip.Addr) []netip.Addr {
	return slices.DeleteFunc(slices.Clone(addrs), func(addr netip.Addr) bool {
		vs := view.servers[addr]
		return vs == nil || view.livePools[vs.Spec.DirectorPoolName]
	})
}

// directorsChanged returns all Services with an address when a director joins or leaves a pool.
func (c *Controller) directorsChanged(before, after *v1alpha1.Director) []types.NamespacedName {
	if before != nil && after != nil && before.Spec.DirectorPoolName == after.Spec.DirectorPoolName {
		return nil
	}
	return c.claims.holders()
}
