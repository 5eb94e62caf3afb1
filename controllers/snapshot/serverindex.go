package snapshot

import (
	"maps"
	"net/netip"
	"reflect"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
)

// ServerIndex finds VirtualServers by the things that they refer to. It is safe for concurrent use.
// Each addFor method adds the keys whose plans depend on its argument.
type ServerIndex struct {
	mu     sync.Mutex
	byName map[types.NamespacedName]*entry
	byVIP  index[Key]
	// byRealServer covers spec.realServers and the sorry server.
	byRealServer index[netip.Addr]
	byService    index[types.NamespacedName]
	byNamespace  index[string]
	// withSelector has the VirtualServers with a podSelector or egress, by namespace.
	withSelector index[string]
	// withNodes has those with a nodeSelector.
	withNodes index[struct{}]
}

// entry lets a status update replace the object without touching the indexes. The object is shared
// with the cache.
type entry struct{ vs *v1alpha1.VirtualServer }

type index[K comparable] map[K][]*entry

// update adds or removes an entry. Removal does not keep the order, so that it moves one element.
func (i index[K]) update(key K, e *entry, exists bool) {
	entries := i[key]
	if exists {
		entries = append(entries, e)
	} else if at, last := slices.Index(entries, e), len(entries)-1; at >= 0 {
		entries[at] = entries[last]
		entries = slices.Delete(entries, last, last+1)
	}
	i[key] = entries
	if len(entries) == 0 {
		delete(i, key)
	}
}

func newServerIndex() *ServerIndex {
	return &ServerIndex{
		byName: map[types.NamespacedName]*entry{}, byVIP: index[Key]{}, byRealServer: index[netip.Addr]{},
		byService: index[types.NamespacedName]{}, byNamespace: index[string]{}, withSelector: index[string]{},
		withNodes: index[struct{}]{},
	}
}

// ServiceOf returns the serviceName of a VirtualServer, or "" if it has none or does not exist.
func (x *ServerIndex) ServiceOf(name types.NamespacedName) string {
	x.mu.Lock()
	defer x.mu.Unlock()
	if e := x.byName[name]; e != nil {
		return e.vs.Spec.ServiceName
	}
	return ""
}

// Len returns the number of VirtualServers.
func (x *ServerIndex) Len() int {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.byName)
}

// Names returns the VirtualServers whose spec.directorPoolName matches. A nil match returns all.
// The index is locked while match runs.
func (x *ServerIndex) Names(match func(pool string) bool) []types.NamespacedName {
	x.mu.Lock()
	defer x.mu.Unlock()
	var names []types.NamespacedName
	for name, e := range x.byName {
		if match == nil || match(e.vs.Spec.DirectorPoolName) {
			names = append(names, name)
		}
	}
	return names
}

// WithVIP returns the VirtualServers of a pool that list a VIP.
func (x *ServerIndex) WithVIP(pool string, key netstate.Key) []types.NamespacedName {
	x.mu.Lock()
	defer x.mu.Unlock()
	var names []types.NamespacedName
	for _, e := range x.byVIP[Key{pool, key}] {
		names = append(names, client.ObjectKeyFromObject(e.vs))
	}
	return names
}

// VIPs returns the VIPs of a pool's VirtualServers, accepted or not, in no particular order.
func (x *ServerIndex) VIPs(pool string) []netstate.Key {
	x.mu.Lock()
	defer x.mu.Unlock()
	var vips []netstate.Key
	for key := range x.byVIP {
		if key.Pool == pool {
			vips = append(vips, key.Key)
		}
	}
	return vips
}

// AffectedVIPs returns the VIPs of a pool whose plans depend on whether addrs are reserved.
func (x *ServerIndex) AffectedVIPs(pool string, addrs []netip.Addr) []netstate.Key {
	keys := Keys{}
	x.addForAddresses(keys, pool, addrs)
	return keys.In(pool)
}

// component returns the VirtualServers that are admitted together with those of a VIP.
func (x *ServerIndex) component(pool string, key netstate.Key) []v1alpha1.VirtualServer {
	x.mu.Lock()
	defer x.mu.Unlock()
	return admission.Component(key, func(addr netip.Addr) []v1alpha1.VirtualServer {
		entries := x.byVIP[Key{pool, netstate.Key{Addr: addr}}]
		servers := make([]v1alpha1.VirtualServer, len(entries))
		for i, e := range entries {
			servers[i] = *e.vs
		}
		return servers
	})
}

// update stores or removes a VirtualServer, and adds the affected keys.
func (x *ServerIndex) update(keys Keys, vs *v1alpha1.VirtualServer, exists bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	name := client.ObjectKeyFromObject(vs)
	old := x.byName[name]
	if exists && old != nil && samePlanInput(old.vs, vs) {
		if admission.AcceptanceOf(old.vs) != admission.AcceptanceOf(vs) {
			x.addConnected(keys, x.contested(vs))
		}
		if !reflect.DeepEqual(old.vs.Status.Egress, vs.Status.Egress) {
			x.addConnected(keys, keysOf(vs))
		}
		old.vs = vs
		return
	}
	var changed []Key
	if old != nil {
		delete(x.byName, name)
		x.reindex(old, false)
		changed = keysOf(old.vs)
	}
	if exists {
		x.byName[name] = &entry{vs}
		x.reindex(x.byName[name], true)
		changed = append(changed, keysOf(vs)...)
	}
	x.addConnected(keys, changed)
}

// samePlanInput reports whether two versions of a VirtualServer, apart from their status, lead to
// the same plan.
func samePlanInput(a, b *v1alpha1.VirtualServer) bool {
	return sameSpec(a, b) && a.CreationTimestamp.Equal(&b.CreationTimestamp) &&
		(a.DeletionTimestamp == nil) == (b.DeletionTimestamp == nil) && maps.Equal(serverAnnotations(a), serverAnnotations(b)) &&
		a.Labels[v1alpha1.LabelService] == b.Labels[v1alpha1.LabelService]
}

// contested returns the keys of a VirtualServer that another namespace also lists. Only their plans
// depend on the Accepted condition. The caller holds x.mu.
func (x *ServerIndex) contested(vs *v1alpha1.VirtualServer) []Key {
	return slices.DeleteFunc(keysOf(vs), func(key Key) bool {
		return !slices.ContainsFunc(x.byVIP[key], func(other *entry) bool { return other.vs.Namespace != vs.Namespace })
	})
}

// reindex adds an entry to all indexes, or removes it. The caller holds x.mu.
func (x *ServerIndex) reindex(e *entry, exists bool) {
	vs := e.vs
	for _, key := range keysOf(vs) {
		x.byVIP.update(key, e, exists)
	}
	for _, addr := range staticRealServers(vs) {
		x.byRealServer.update(addr, e, exists)
	}
	x.byNamespace.update(vs.Namespace, e, exists)
	for _, name := range plan.Services(&vs.Spec) {
		x.byService.update(types.NamespacedName{Namespace: vs.Namespace, Name: name}, e, exists)
	}
	if vs.Spec.NodeSelector != nil {
		x.withNodes.update(struct{}{}, e, exists)
	}
	if vs.Spec.PodSelector != nil || vs.Spec.Egress != nil {
		x.withSelector.update(vs.Namespace, e, exists)
	}
}

// addConnected adds the start keys and all keys that are connected to them by VirtualServers with
// several VIPs, since these are admitted together. It stops at keys that are already in the set, so
// it must run before anything adds keys without their connections. The caller holds x.mu.
func (x *ServerIndex) addConnected(keys Keys, start []Key) {
	for stack := slices.Clone(start); len(stack) > 0; {
		key := stack[len(stack)-1]
		stack = stack[:len(stack)-1]
		if _, seen := keys[key]; seen {
			continue
		}
		keys.add(key)
		for _, e := range x.byVIP[key] {
			if len(e.vs.Spec.Addresses) > 1 {
				stack = append(stack, keysOf(e.vs)...)
			}
		}
	}
}

func (x *ServerIndex) addForAddresses(keys Keys, pool string, addrs []netip.Addr) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, addr := range addrs {
		if key := (Key{pool, netstate.Key{Addr: addr}}); len(x.byVIP[key]) > 0 {
			x.addConnected(keys, []Key{key})
		}
	}
}

func (x *ServerIndex) addForRealServers(keys Keys, pool string, addrs []netip.Addr) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, addr := range addrs {
		for _, e := range x.byRealServer[addr] {
			if e.vs.Spec.DirectorPoolName == pool {
				x.addConnected(keys, keysOf(e.vs))
			}
		}
	}
}

func (x *ServerIndex) addForNamespace(keys Keys, namespace string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.byNamespace[namespace] {
		x.addConnected(keys, keysOf(e.vs))
	}
}

// The remaining methods add no connected keys, because admission does not depend on workloads.

func (x *ServerIndex) addForSelectedPod(keys Keys, pod *corev1.Pod) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.withSelector[pod.Namespace] {
		if slices.ContainsFunc(selectorsOf(e.vs), func(s labels.Selector) bool { return s.Matches(labels.Set(pod.Labels)) }) {
			keys.add(keysOf(e.vs)...)
		}
	}
}

func (x *ServerIndex) addForService(keys Keys, service types.NamespacedName) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.byService[service] {
		keys.add(keysOf(e.vs)...)
	}
}

func (x *ServerIndex) addForServers(keys Keys, names []types.NamespacedName) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, name := range names {
		if e := x.byName[name]; e != nil {
			keys.add(keysOf(e.vs)...)
		}
	}
}

func (x *ServerIndex) addForNodeSelectors(keys Keys) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.withNodes[struct{}{}] {
		keys.add(keysOf(e.vs)...)
	}
}

// addForSourceRanges covers the VirtualServers of a pool that restrict their clients. These always
// admit the pool's directors.
func (x *ServerIndex) addForSourceRanges(keys Keys, pool string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, e := range x.byName {
		if e.vs.Spec.DirectorPoolName == pool && len(e.vs.Spec.SourceRanges)+len(e.vs.Spec.DeniedSources) > 0 {
			keys.add(keysOf(e.vs)...)
		}
	}
}

// addForWorkloads covers all VirtualServers in the matching pools that select pods or refer to a Service.
func (x *ServerIndex) addForWorkloads(keys Keys, match func(pool string) bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if len(x.withSelector)+len(x.byService) == 0 {
		return
	}
	for _, e := range x.byName {
		if spec := &e.vs.Spec; match(spec.DirectorPoolName) && (spec.PodSelector != nil || len(plan.Services(spec)) > 0) {
			keys.add(keysOf(e.vs)...)
		}
	}
}

func keysOf(vs *v1alpha1.VirtualServer) []Key {
	vips := plan.Keys(vs)
	keys := make([]Key, len(vips))
	for i, vip := range vips {
		keys[i] = Key{vs.Spec.DirectorPoolName, vip}
	}
	return keys
}

// staticRealServers returns the distinct addresses of spec.realServers and the sorry server.
func staticRealServers(vs *v1alpha1.VirtualServer) []netip.Addr {
	addrs := make([]netip.Addr, 0, len(vs.Spec.RealServers)+1)
	add := func(text v1alpha1.IPAddress) {
		if addr, err := netip.ParseAddr(string(text)); err == nil && !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	for i := range vs.Spec.RealServers {
		add(vs.Spec.RealServers[i].Address)
	}
	if vs.Spec.SorryServer != nil {
		add(vs.Spec.SorryServer.Address)
	}
	return addrs
}
