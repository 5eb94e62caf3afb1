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
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Key is a key in one pool: pools know nothing of each other.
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

// In returns, in order, those of a pool.
func (k Keys) In(pool string) []netstate.Key {
	var in []netstate.Key
	for key := range k {
		if key.Pool == pool {
			in = append(in, key.Key)
		}
	}
	slices.SortFunc(in, netstate.Key.Compare)
	return in
}

// Touched is whose plans a change may alter.
type Touched struct {
	// Pool is a pool of which every key is touched; empty if there is none.
	Pool string
	Keys Keys
}

// spread adds the keys, those of whoever shares an address with a VirtualServer that names
// one of them, and so on: claims are judged together. The lock is held.
func (c *Cluster) spread(from []Key, touched Keys) {
	for next := slices.Clone(from); len(next) > 0; {
		key := next[len(next)-1]
		next = next[:len(next)-1]
		if _, seen := touched[key]; seen {
			continue
		}
		touched.add(key)
		for _, s := range c.byAddress[key] {
			if len(s.vs.Spec.Addresses) > 1 {
				next = append(next, keysOf(s.vs)...)
			}
		}
	}
}

// handler tells touched of what changes of a kind of workloads touch.
func (c *Cluster) handler(ctx context.Context, kind Kinds, touched func(Keys)) toolscache.ResourceEventHandler {
	switch kind {
	case Pods:
		return changes(func(before, after *corev1.Pod) { touched(c.podChanged(ctx, before, after)) })
	case EndpointSlices:
		return changes(func(before, after *discoveryv1.EndpointSlice) { touched(c.sliceChanged(ctx, before, after)) })
	case AddressClaims:
		return changes(func(before, after *v1alpha1.AddressClaim) { touched(c.holdersChanged(before, after)) })
	default:
		return changes(func(before, after *v1alpha1.RealServerNode) { touched(c.preparationsChanged(ctx, before, after)) })
	}
}

// changes calls changed for each change of an object; before is nil for one that
// is new, after for one that is gone. What there is to begin with is no change:
// everything is planned once all of it is there.
func changes[T any](changed func(before, after *T)) toolscache.ResourceEventHandler {
	return toolscache.ResourceEventHandlerDetailedFuncs{
		AddFunc: func(object any, initial bool) {
			if after, ok := object.(*T); ok && !initial {
				changed(nil, after)
			}
		},
		UpdateFunc: func(before, after any) {
			old, ok := before.(*T)
			current, okToo := after.(*T)
			if ok && okToo {
				changed(old, current)
			}
		},
		DeleteFunc: func(object any) {
			if missed, ok := object.(toolscache.DeletedFinalStateUnknown); ok {
				object = missed.Obj
			}
			if before, ok := object.(*T); ok {
				changed(before, nil)
			}
		},
	}
}

// podChanged returns the keys of the VirtualServers that select the pod, or did,
// and of those whose Service has it as an endpoint; none if nothing changed that
// a plan depends on.
func (c *Cluster) podChanged(ctx context.Context, before, after *corev1.Pod) Keys {
	if before != nil && after != nil && reflect.DeepEqual(PlanPod(before), PlanPod(after)) {
		return nil
	}
	keys := Keys{}
	pod := cmp.Or(after, before)
	c.ofPod(ctx, pod, keys)
	if before != nil && after != nil && !maps.Equal(before.Labels, after.Labels) {
		c.selectingPod(before, keys)
	}
	return keys
}

// ofPod adds the keys of the VirtualServers that a pod is a real server of. Those that
// share an address with them are not touched: claims are judged without workloads.
func (c *Cluster) ofPod(ctx context.Context, pod *corev1.Pod, keys Keys) {
	c.selectingPod(pod, keys)
	if c.lacking(EndpointSlices) != 0 {
		return // nobody names a Service, or everything is planned soon
	}
	var list discoveryv1.EndpointSliceList
	if err := c.reader.List(ctx, &list, client.InNamespace(pod.Namespace), client.MatchingFields{slicePodIndex: pod.Name}); err != nil {
		log.FromContext(ctx).Error(err, "Listing the EndpointSlices that name a pod", "pod", client.ObjectKeyFromObject(pod))
		return
	}
	for i := range list.Items {
		c.namingService(&list.Items[i], keys)
	}
}

// selectingPod adds the keys of the VirtualServers that select a pod.
func (c *Cluster) selectingPod(pod *corev1.Pod, keys Keys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, s := range c.selecting[pod.Namespace] {
		if selectorOf(s.vs).Matches(labels.Set(pod.Labels)) {
			keys.add(keysOf(s.vs)...)
		}
	}
}

// namingService adds the keys of the VirtualServers that name the Service of a slice.
func (c *Cluster) namingService(slice *discoveryv1.EndpointSlice, keys Keys) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, service := range indexSliceService(slice) {
		for _, s := range c.byService[types.NamespacedName{Namespace: slice.Namespace, Name: service}] {
			keys.add(keysOf(s.vs)...)
		}
	}
}

// sliceChanged returns the keys of the VirtualServers that name the Service of an
// EndpointSlice; none if nothing changed that a plan depends on.
func (c *Cluster) sliceChanged(_ context.Context, before, after *discoveryv1.EndpointSlice) Keys {
	keys := Keys{}
	if before != nil && after != nil && reflect.DeepEqual(indexSliceService(before), indexSliceService(after)) {
		if !reflect.DeepEqual(PlanEndpoints(before), PlanEndpoints(after)) {
			c.namingService(after, keys)
		}
		return keys
	}
	for _, slice := range []*discoveryv1.EndpointSlice{before, after} {
		if slice != nil {
			c.namingService(slice, keys)
		}
	}
	return keys
}

// holdersChanged returns the keys that depend on an AddressClaim whose spec has changed.
func (c *Cluster) holdersChanged(before, after *v1alpha1.AddressClaim) Keys {
	keys := Keys{}
	claim := cmp.Or(after, before)
	if before != nil && after != nil && reflect.DeepEqual(before.Spec, after.Spec) {
		return keys
	}
	if addr, err := netip.ParseAddr(string(claim.Spec.Address)); err == nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		for pool := range c.pools {
			c.naming(pool, []netip.Addr{addr}, keys)
		}
	}
	return keys
}

// preparationsChanged returns the keys that depend on the pods of which an agent
// says something else than before. It covers what plans read from the cache. What the Cluster keeps
// itself, Set has to touch: the handlers of one event run in any order.
func (c *Cluster) preparationsChanged(ctx context.Context, before, after *v1alpha1.RealServerNode) Keys {
	keys := Keys{}
	if c.lacking(Pods) != 0 {
		return keys // everything is planned when they are there
	}
	var node string
	var old, current map[types.UID]plan.Preparation
	if before != nil {
		node, old = before.Name, preparations(before)
	}
	if after != nil {
		node, current = after.Name, preparations(after)
	}
	for uid := range old {
		if _, listed := current[uid]; !listed {
			c.ofPodWith(ctx, uid, node, keys)
		}
	}
	for uid, preparation := range current {
		if was, listed := old[uid]; !listed || !reflect.DeepEqual(was, preparation) {
			c.ofPodWith(ctx, uid, node, keys)
		}
	}
	return keys
}

// ofPodWith adds the keys of the VirtualServers that the pod with that UID is a
// real server of, if it is on the node.
func (c *Cluster) ofPodWith(ctx context.Context, uid types.UID, node string, keys Keys) {
	c.ofPods(ctx, client.MatchingFields{podUIDIndex: string(uid)}, func(pod *corev1.Pod) bool { return pod.Spec.NodeName == node }, keys)
}

func (c *Cluster) ofPods(ctx context.Context, which client.ListOption, match func(*corev1.Pod) bool, keys Keys) {
	var list corev1.PodList
	if err := c.reader.List(ctx, &list, which); err != nil {
		log.FromContext(ctx).Error(err, "Listing pods that are real servers")
		return
	}
	for i := range list.Items {
		if match(&list.Items[i]) {
			c.ofPod(ctx, &list.Items[i], keys)
		}
	}
}

// onNode adds the keys that depend on the pods of a node.
func (c *Cluster) onNode(ctx context.Context, node string, keys Keys) {
	if c.lacking(Pods) == 0 {
		c.ofPods(ctx, client.MatchingFields{podNodeIndex: node}, func(*corev1.Pod) bool { return true }, keys)
	}
}

// differing calls each with what only one of two sets has.
func differing[K comparable](a, b map[K]struct{}, each func(K)) {
	for key := range a {
		if _, both := b[key]; !both {
			each(key)
		}
	}
	for key := range b {
		if _, both := a[key]; !both {
			each(key)
		}
	}
}
