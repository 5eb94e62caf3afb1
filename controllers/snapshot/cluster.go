// Package snapshot holds the cluster state from which plans are computed, and maps each change of
// an object to the VIPs that must be planned again.
//
// Start with Cluster. It combines three stores that do not know each other: ServerIndex for
// VirtualServers, NodeStore for nodes, directors and agents, and Workloads for pods and endpoints.
// Cluster.Snapshot reads them for one VIP, and affected.go has the rules for which change affects
// which VIP. watch.go connects a Cluster to a controller manager.
package snapshot

import (
	"context"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
)

// Site describes the node that a plan is for.
type Site struct {
	// Node is the node's name. Pool is the DirectorPool of its director, or empty.
	Node, Pool string
	// Interface is the primary interface, and Source the node's IPv4 address on it.
	Interface string
	Source    netip.Addr
	// Placement selects another interface for some VIPs. It may be nil.
	Placement *netstate.Placement
	// Reserved describes the addresses that cannot be VIPs: those of the node, its gateways and the
	// API server.
	Reserved map[netip.Addr]string
	// Own and Gateways are the first two kinds of Reserved. Only a director sets them.
	Own, Gateways []netip.Addr
	ControlPlane  admission.ControlPlane
	// NeedsMarks is set if this node's IPVS services must use firewall marks.
	NeedsMarks bool
	// Reach returns the node's route to an address, or false if it is unknown. It may be nil.
	Reach func(netip.Addr) (plan.Reach, bool)
}

// localNode returns the node's configuration for the interface of one VIP.
func (s *Site) localNode(vip netip.Addr) plan.LocalNode {
	local := plan.LocalNode{Interface: s.Interface, Source: s.Source, Reach: s.Reach}
	if s.Placement == nil {
		return local
	}
	local.Connected = s.Placement.Connected
	if network := s.Placement.SecondaryOf(vip); network.Link != "" {
		local.Interface = network.Link
		// The kernel rejects a source that the node no longer has.
		if vip.Is4() && !network.Unnumbered && !slices.Contains(s.Placement.Lost, network) {
			local.Source = network.Address.Addr()
		}
	}
	return local
}

// Cluster holds the objects that plans depend on. It is safe for concurrent use. Callers must not
// modify the values that it returns.
//
// Each store has its own lock. That suffices because an event changes one store before it looks up
// the affected keys in the others, and events of different kinds have no defined order anyway.
type Cluster struct {
	Servers   *ServerIndex
	Nodes     *NodeStore
	Workloads *Workloads

	pools           sharedMap[*v1alpha1.DirectorPool]
	namespaceLabels sharedMap[map[string]string]
}

// New returns an empty Cluster.
func New(workloads *Workloads) *Cluster {
	return &Cluster{Servers: newServerIndex(), Nodes: NewNodeStore(), Workloads: workloads}
}

// Read builds a Cluster by listing each kind once. It reads only the given kinds of workloads.
func Read(ctx context.Context, reader client.Reader, kinds Kinds) (*Cluster, error) {
	c := New(&Workloads{reader: reader})
	add := func(item runtime.Object) error {
		c.Set(ctx, item.(client.Object))
		return nil
	}
	for _, list := range []client.ObjectList{
		&v1alpha1.VirtualServerList{}, &v1alpha1.DirectorPoolList{}, &v1alpha1.DirectorList{}, &corev1.NodeList{}, &corev1.NamespaceList{},
		&v1alpha1.RealServerNodeList{},
	} {
		if err := reader.List(ctx, list, client.UnsafeDisableDeepCopy); err != nil {
			return nil, fmt.Errorf("reading the cluster: %w", err)
		}
		if err := meta.EachListItem(list, add); err != nil {
			return nil, fmt.Errorf("reading %T: %w", list, err)
		}
	}
	// This comes last, so that Set does not look up pods for results that are discarded.
	c.Workloads.requested, c.Workloads.synced = kinds, kinds
	return c, nil
}

// Snapshot returns the input for the plan of one key. The key cannot be planned if s.Pool is nil,
// or if missing is not 0: the plan needs those kinds of workloads, and they have not synced yet.
func (c *Cluster) Snapshot(ctx context.Context, site Site, pool string, key netstate.Key) (s plan.Snapshot, missing Kinds, err error) {
	s = c.WithoutWorkloads(site, pool, key)
	if s.Pool == nil {
		return s, 0, nil
	}
	missing, err = c.Workloads.addTo(ctx, &s)
	c.Nodes.addAgentsTo(&s)
	if err == nil {
		err = c.addHostPortsTo(ctx, &s, site.Node)
	}
	return s, missing, err
}

// WithoutWorkloads is Snapshot without pods, their nodes, endpoints, AddressClaims and prepared pods.
func (c *Cluster) WithoutWorkloads(site Site, pool string, key netstate.Key) plan.Snapshot {
	s := plan.Snapshot{Key: key, VirtualServers: c.Servers.component(pool, key), Pool: c.Pool(pool), NamespaceLabels: c.namespaceLabels.all()}
	s.LocalNode = site.localNode(key.Addr)
	c.Nodes.addTo(&s, &site, pool)
	return s
}

// Pool returns the named DirectorPool, or nil.
func (c *Cluster) Pool(name string) *v1alpha1.DirectorPool { return c.pools.all()[name] }

// Pools returns all DirectorPools, sorted by name.
func (c *Cluster) Pools() []*v1alpha1.DirectorPool {
	return slices.SortedFunc(maps.Values(c.pools.all()), func(a, b *v1alpha1.DirectorPool) int { return strings.Compare(a.Name, b.Name) })
}

// VirtualServer returns a VirtualServer from the cache, which may be ahead of Servers.
func (c *Cluster) VirtualServer(ctx context.Context, name types.NamespacedName) (*v1alpha1.VirtualServer, error) {
	vs := &v1alpha1.VirtualServer{}
	if err := c.Workloads.reader.Get(ctx, name, vs); err != nil {
		return nil, fmt.Errorf("reading VirtualServer %s: %w", name, err)
	}
	return vs, nil
}
