// Package snapshot is the one reading of the cluster that plans are made of. What does
// not depend on a VIP is read once and shared by all plans; what a VIP depends on is
// found by index. Events keep it, and each of them says which keys it touches.
package snapshot

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Cluster is what plans depend on. Set and Delete take up what changed. Its methods may
// be called concurrently, and what they return is shared: it must not be changed.
type Cluster struct {
	*Workloads

	mu sync.Mutex
	// servers are the VirtualServers as a cache has them, shared with it.
	servers map[types.NamespacedName]*server
	// The indexes of servers: by the addresses that they name in their pool, by the real
	// servers and the sorry server that they write down, by the Service that they name, by
	// namespace, and of those that select pods by namespace.
	byAddress    index[Key]
	byRealServer index[netip.Addr]
	byService    index[types.NamespacedName]
	byNamespace  index[string]
	selecting    index[string]

	pools     map[string]*v1alpha1.DirectorPool
	nodes     map[string]node
	directors map[string]director
	// agents are what nodes' real-server agents say.
	agents     map[string]agent
	namespaces map[string]map[string]string
	shared     shared
}

// server is a VirtualServer. Status alone is exchanged in place.
type server struct{ vs *v1alpha1.VirtualServer }

// index finds VirtualServers.
type index[K comparable] map[K][]*server

// set enters a VirtualServer, or takes it out.
func (i index[K]) set(key K, s *server, in bool) {
	if in {
		i[key] = append(i[key], s)
		return
	}
	left := i[key]
	if at := slices.Index(left, s); at >= 0 {
		left[at] = left[len(left)-1]
		left[len(left)-1] = nil
		left = left[:len(left)-1]
	}
	if i[key] = left; len(left) == 0 {
		delete(i, key)
	}
}

// New returns an empty Cluster that finds pods, EndpointSlices and RealServerNodes in
// workloads.
func New(workloads *Workloads) *Cluster {
	return &Cluster{
		Workloads:    workloads,
		servers:      map[types.NamespacedName]*server{},
		byAddress:    index[Key]{},
		byRealServer: index[netip.Addr]{},
		byService:    index[types.NamespacedName]{},
		byNamespace:  index[string]{},
		selecting:    index[string]{},
		pools:        map[string]*v1alpha1.DirectorPool{},
		nodes:        map[string]node{},
		directors:    map[string]director{},
		agents:       map[string]agent{},
		namespaces:   map[string]map[string]string{},
	}
}

// Read reads a Cluster from nothing: it lists what there is once. Has are the kinds of
// workloads that the reader has; no others are looked for.
func Read(ctx context.Context, reader client.Reader, has Kinds) (*Cluster, error) {
	c := New(&Workloads{reader: reader, asked: has, filled: has})
	for _, list := range []client.ObjectList{
		&v1alpha1.VirtualServerList{}, &v1alpha1.DirectorPoolList{}, &v1alpha1.DirectorList{}, &corev1.NodeList{}, &corev1.NamespaceList{},
		&v1alpha1.RealServerNodeList{},
	} {
		if err := reader.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("reading the cluster: %w", err)
		}
		switch of := list.(type) {
		case *v1alpha1.VirtualServerList:
			setAll(c, of.Items, func(o *v1alpha1.VirtualServer) client.Object { return o })
		case *v1alpha1.DirectorPoolList:
			setAll(c, of.Items, func(o *v1alpha1.DirectorPool) client.Object { return o })
		case *v1alpha1.DirectorList:
			setAll(c, of.Items, func(o *v1alpha1.Director) client.Object { return o })
		case *v1alpha1.RealServerNodeList:
			setAll(c, of.Items, func(o *v1alpha1.RealServerNode) client.Object { return o })
		case *corev1.NodeList:
			setAll(c, of.Items, func(o *corev1.Node) client.Object { return o })
		case *corev1.NamespaceList:
			setAll(c, of.Items, func(o *corev1.Namespace) client.Object { return o })
		}
	}
	return c, nil
}

func setAll[T any](c *Cluster, items []T, object func(*T) client.Object) {
	for i := range items {
		c.take(object(&items[i]), true)
	}
}

// Set takes up an object that is new or has changed, and returns what that touches.
func (c *Cluster) Set(ctx context.Context, object client.Object) Touched {
	return c.change(ctx, object, true)
}

// Delete takes up that an object is gone.
func (c *Cluster) Delete(ctx context.Context, object client.Object) Touched {
	return c.change(ctx, object, false)
}

func (c *Cluster) change(ctx context.Context, object client.Object, there bool) Touched {
	touched, moved, pods := c.take(object, there)
	if moved != "" {
		c.onNode(ctx, moved, touched.Keys)
	}
	for _, uid := range pods {
		if c.lacking(Pods) == 0 {
			c.ofPodWith(ctx, uid, object.GetName(), touched.Keys)
		}
	}
	return touched
}

// take takes up an object. StateOf names the node whose pods are to be in another state. Pods are
// those that an agent knows newly, or no longer.
func (c *Cluster) take(object client.Object, there bool) (touched Touched, stateOf string, pods []types.UID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	touched.Keys = Keys{}
	switch o := object.(type) {
	case *v1alpha1.VirtualServer:
		c.setServer(o, there, touched.Keys)
	case *v1alpha1.DirectorPool:
		touched.Pool = c.setPool(o, there)
	case *v1alpha1.Director:
		touched.Pool = c.setDirector(o, there, touched.Keys)
	case *v1alpha1.RealServerNode:
		knew := c.agents[o.Name].pods
		c.setAgent(o, there, touched.Keys)
		differing(knew, c.agents[o.Name].pods, func(uid types.UID) { pods = append(pods, uid) })
	case *corev1.Node:
		if c.setNode(o, there, touched.Keys) {
			stateOf = o.Name
		}
	case *corev1.Namespace:
		c.setNamespace(o, there, touched.Keys)
	}
	return touched, stateOf, pods
}

func (c *Cluster) setServer(vs *v1alpha1.VirtualServer, there bool, touched Keys) {
	name := client.ObjectKeyFromObject(vs)
	before := c.servers[name]
	if there && before != nil && wantsTheSame(before.vs, vs) {
		if plan.AcceptanceOf(before.vs) != plan.AcceptanceOf(vs) {
			c.spread(contested(vs, c.byAddress), touched)
		}
		before.vs = vs
		return
	}
	if before != nil {
		c.file(before, false)
		delete(c.servers, name)
	}
	if there {
		now := &server{vs}
		c.servers[name] = now
		c.file(now, true)
		c.spread(keysOf(vs), touched)
	}
	if before != nil {
		c.spread(keysOf(before.vs), touched)
	}
}

// wantsTheSame says whether two versions of a VirtualServer differ in status alone, or
// in what no plan depends on.
func wantsTheSame(a, b *v1alpha1.VirtualServer) bool {
	drainedA, hasA := a.Annotations[v1alpha1.AnnotationDrainedServers]
	drainedB, hasB := b.Annotations[v1alpha1.AnnotationDrainedServers]
	return a.UID == b.UID && a.Generation == b.Generation && a.CreationTimestamp.Equal(&b.CreationTimestamp) &&
		(a.DeletionTimestamp == nil) == (b.DeletionTimestamp == nil) && drainedA == drainedB && hasA == hasB &&
		a.Labels[v1alpha1.LabelService] == b.Labels[v1alpha1.LabelService]
}

// file enters a VirtualServer into the indexes, or takes it out.
func (c *Cluster) file(s *server, in bool) {
	vs := s.vs
	for _, key := range keysOf(vs) {
		c.byAddress.set(key, s, in)
	}
	for _, addr := range writtenDown(vs) {
		c.byRealServer.set(addr, s, in)
	}
	c.byNamespace.set(vs.Namespace, s, in)
	for _, name := range plan.Services(&vs.Spec) {
		c.byService.set(types.NamespacedName{Namespace: vs.Namespace, Name: name}, s, in)
	}
	if vs.Spec.PodSelector != nil {
		c.selecting.set(vs.Namespace, s, in)
	}
}

// keysOf returns the keys that a VirtualServer names in its pool.
func keysOf(vs *v1alpha1.VirtualServer) []Key {
	named := plan.Keys(vs)
	keys := make([]Key, len(named))
	for i, key := range named {
		keys[i] = Key{vs.Spec.DirectorPoolName, key}
	}
	return keys
}

// writtenDown returns the addresses that the spec sends to, each once.
func writtenDown(vs *v1alpha1.VirtualServer) []netip.Addr {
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

// setPool returns the pool's name if its spec changed.
func (c *Cluster) setPool(pool *v1alpha1.DirectorPool, there bool) string {
	before := c.pools[pool.Name]
	if !there {
		delete(c.pools, pool.Name)
		return pool.Name
	}
	c.pools[pool.Name] = pool
	if before != nil && before.UID == pool.UID && before.Generation == pool.Generation {
		return ""
	}
	return pool.Name
}

func (c *Cluster) setNamespace(namespace *corev1.Namespace, there bool, touched Keys) {
	before, known := c.namespaces[namespace.Name]
	if there && known && maps.Equal(before, namespace.Labels) || !there && !known {
		return
	}
	c.shared.namespaces = nil
	if there {
		c.namespaces[namespace.Name] = namespace.Labels
	} else {
		delete(c.namespaces, namespace.Name)
	}
	for _, s := range c.byNamespace[namespace.Name] {
		c.spread(keysOf(s.vs), touched)
	}
}
