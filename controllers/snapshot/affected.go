package snapshot

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"reflect"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Key identifies a VIP in one pool. Pools are planned independently.
type Key struct {
	Pool string
	netstate.Key
}

// Keys is a set of keys.
type Keys map[Key]struct{}

func (k Keys) add(keys ...Key) {
	for _, key := range keys {
		k[key] = struct{}{}
	}
}

// In returns the VIPs of one pool, sorted.
func (k Keys) In(pool string) []netstate.Key {
	var vips []netstate.Key
	for key := range k {
		if key.Pool == pool {
			vips = append(vips, key.Key)
		}
	}
	slices.SortFunc(vips, netstate.Key.Compare)
	return vips
}

// Affected lists the plans that a change may alter.
type Affected struct {
	// Pool, if it is not empty, is a pool in which every key is affected.
	Pool string
	Keys Keys
}

// Set stores a new or changed VirtualServer, DirectorPool, Namespace, Node, Director or
// RealServerNode. Calls for one object must not overlap.
func (c *Cluster) Set(ctx context.Context, object client.Object) Affected {
	return c.update(ctx, object, true)
}

// Delete removes an object of one of the kinds that Set stores.
func (c *Cluster) Delete(ctx context.Context, object client.Object) Affected {
	return c.update(ctx, object, false)
}

func (c *Cluster) update(ctx context.Context, object client.Object, exists bool) Affected {
	affected, name := Affected{Keys: Keys{}}, object.GetName()
	switch object := object.(type) {
	case *v1alpha1.VirtualServer:
		c.Servers.update(affected.Keys, object, exists)
	case *v1alpha1.DirectorPool:
		old, existed := c.pools.get(name)
		c.pools.update(name, object, exists)
		if !exists || !existed || !sameSpec(old, object) {
			affected.Pool = name
		}
	case *corev1.Namespace:
		if old, existed := c.namespaceLabels.get(name); existed != exists || exists && !maps.Equal(old, object.Labels) {
			c.namespaceLabels.update(name, object.Labels, exists)
			c.Servers.addForNamespace(affected.Keys, name)
		}
	case *corev1.Node, *v1alpha1.Director, *v1alpha1.RealServerNode:
		change := c.Nodes.update(object, exists)
		affected.Pool = change.wholePool
		c.addForNodeChange(ctx, affected.Keys, name, change)
	}
	return affected
}

func (c *Cluster) addForNodeChange(ctx context.Context, keys Keys, node string, change nodeChange) {
	c.addForAddresses(keys, change.reserved)
	for _, director := range change.directors {
		c.Servers.addForAddresses(keys, director.pool, director.addrs)
		c.Servers.addForRealServers(keys, director.pool, director.addrs)
	}
	for _, director := range change.directors {
		// Source ranges always admit the directors, so these plans contain the directors' addresses.
		c.Servers.addForSourceRanges(keys, director.pool)
	}
	if len(change.directors) > 0 {
		// Any pod may run in a director's host network.
		c.Servers.addForWorkloads(keys, func(pool string) bool {
			return slices.ContainsFunc(change.directors, func(d directorInfo) bool { return d.pool == pool })
		})
	}
	c.Servers.addForServers(keys, change.forwarded)
	prepared := slices.ContainsFunc(change.pods, func(uid types.UID) bool { return plan.IsNodeServer(string(uid)) })
	if prepared || change.server || change.state || len(change.rerouted) > 0 || len(change.directors) > 0 {
		c.Servers.addForNodeSelectors(keys)
	}
	everyPod := func(types.UID) bool { return true }
	for _, name := range change.rerouted {
		c.addForPodsOn(ctx, keys, name, everyPod)
	}
	if change.state {
		c.addForPodsOn(ctx, keys, node, everyPod)
	}
	if len(change.pods) > 0 {
		c.addForPodsOn(ctx, keys, node, sets.New(change.pods...).Has)
	}
}

// addForAddresses adds the keys, in all pools, that depend on who may use addrs as VIPs.
func (c *Cluster) addForAddresses(keys Keys, addrs []netip.Addr) {
	for name, pool := range c.pools.all() {
		c.Servers.addForAddresses(keys, name, addrs)
		for _, gateway := range plan.GatewayKeys(pool) {
			if slices.Contains(addrs, gateway.Addr) {
				keys.add(Key{name, gateway})
			}
		}
	}
}

// addForPodsOn calls addForPod for the pods of a node whose UIDs match.
func (c *Cluster) addForPodsOn(ctx context.Context, keys Keys, node string, match func(types.UID) bool) {
	var pods corev1.PodList
	c.Workloads.listIfSynced(ctx, Pods, &pods, client.MatchingFields{podNodeIndex: node})
	for i := range pods.Items {
		if match(pods.Items[i].UID) {
			c.addForPod(ctx, keys, &pods.Items[i])
		}
	}
}

// addForPod adds the keys of the VirtualServers that select a pod or have it as an endpoint.
func (c *Cluster) addForPod(ctx context.Context, keys Keys, pod *corev1.Pod) {
	c.Servers.addForSelectedPod(keys, pod)
	var list discoveryv1.EndpointSliceList
	c.Workloads.listIfSynced(ctx, EndpointSlices, &list, client.InNamespace(pod.Namespace), client.MatchingFields{slicePodIndex: pod.Name})
	for i := range list.Items {
		c.Servers.addForService(keys, serviceOf(&list.Items[i]))
	}
}

func serviceOf(slice *discoveryv1.EndpointSlice) types.NamespacedName {
	return types.NamespacedName{Namespace: slice.Namespace, Name: slice.Labels[discoveryv1.LabelServiceName]}
}

// The remaining methods return the keys that a change of a workload affects. Before is nil for a
// new object, and after is nil for a deleted one.

func (c *Cluster) podChanged(ctx context.Context, before, after *corev1.Pod) Keys {
	keys := Keys{}
	c.addForHostPorts(keys, before, after)
	if before != nil && after != nil && reflect.DeepEqual(PlanPod(before), PlanPod(after)) {
		return keys
	}
	c.addForPod(ctx, keys, cmp.Or(after, before))
	if before != nil && after != nil && !maps.Equal(before.Labels, after.Labels) {
		// The new labels no longer lead to a VirtualServer that the pod has just left, so the old ones are looked up
		// too.
		c.Servers.addForSelectedPod(keys, before)
	}
	return keys
}

func (c *Cluster) sliceChanged(before, after *discoveryv1.EndpointSlice) Keys {
	if before != nil && after != nil && serviceOf(before) == serviceOf(after) && reflect.DeepEqual(PlanEndpoints(before), PlanEndpoints(after)) {
		return nil
	}
	keys := Keys{}
	for _, slice := range []*discoveryv1.EndpointSlice{before, after} {
		if slice != nil {
			c.Servers.addForService(keys, serviceOf(slice))
		}
	}
	return keys
}

func (c *Cluster) claimChanged(before, after *v1alpha1.AddressClaim) Keys {
	if before != nil && after != nil && reflect.DeepEqual(before.Spec, after.Spec) {
		return nil
	}
	keys := Keys{}
	if addr, err := netip.ParseAddr(string(cmp.Or(after, before).Spec.Address)); err == nil {
		c.addForAddresses(keys, []netip.Addr{addr})
	}
	return keys
}

// preparationsChanged covers only the prepared pods, which plans read from the cache. Set must cover
// the fields that the NodeStore copies, because the handlers of one event run in any order.
func (c *Cluster) preparationsChanged(ctx context.Context, before, after *v1alpha1.RealServerNode) Keys {
	if c.Workloads.missing(Pods) != 0 {
		return nil
	}
	keys, node := Keys{}, cmp.Or(after, before).Name
	old, current := preparations(before), preparations(after)
	c.addForPodsOn(ctx, keys, node, func(uid types.UID) bool {
		a, inOld := old[uid]
		b, inCurrent := current[uid]
		return inOld != inCurrent || !reflect.DeepEqual(a, b)
	})
	return keys
}
