package snapshot

import (
	"context"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// Site is what a plan needs to know of the node that it is for.
type Site struct {
	// Node is the node's name, Pool the DirectorPool that its director is in;
	// empty while it is in none.
	Node, Pool string
	// Interface is the announcement interface, Source the node's IPv4 address
	// on it.
	Interface string
	Source    netip.Addr
	// Reserved are addresses that no VIP may be, and what they are: the node's
	// own, its gateways and the API server's.
	Reserved map[netip.Addr]string
	// NeedsMarks says that services of this node have to be marked.
	NeedsMarks bool
	// Reach tells how the node gets to an address; false says that this is not
	// known. Nil knows nothing.
	Reach func(netip.Addr) (plan.Reach, bool)
}

// Of returns all that the plan of a key of a pool depends on. Lacking are the kinds that
// it depends on too and that are not there yet: without them nothing can be planned,
// unless there is no DirectorPool, which nothing can be planned without either.
func (c *Cluster) Of(ctx context.Context, site Site, pool string, key netstate.Key) (s plan.Snapshot, lacking Kinds, err error) {
	s = c.WithoutWorkloads(site, pool, key)
	needed := needs(s.VirtualServers)
	if s.Pool == nil {
		return s, 0, nil
	}
	if lacking = c.lacking(needed); lacking != 0 {
		return s, lacking, nil
	}
	// AddressClaims are watched from the first VirtualServer of a Service on. Then they bind all others too.
	if c.lacking(AddressClaims) == 0 {
		s.AddressClaims, err = addressClaims(ctx, c.reader, s.VirtualServers)
	}
	if needed == 0 || err != nil {
		return s, 0, err
	}
	return s, 0, c.gather(ctx, &s)
}

// WithoutWorkloads returns what the plan of a key depends on, but for pods, endpoints, and what
// agents have prepared.
func (c *Cluster) WithoutWorkloads(site Site, pool string, key netstate.Key) plan.Snapshot {
	c.mu.Lock()
	defer c.mu.Unlock()
	directors := c.directorsOf(pool)
	return plan.Snapshot{
		Key: key,
		VirtualServers: plan.Component(key, func(addr netip.Addr) []v1alpha1.VirtualServer {
			found := c.byAddress[Key{pool, netstate.Key{Addr: addr}}]
			naming := make([]v1alpha1.VirtualServer, len(found))
			for i, s := range found {
				naming[i] = *s.vs
			}
			return naming
		}),
		Pool:            c.pools[pool],
		NamespaceLabels: c.labels(),
		Reserved:        c.reserved(&site),
		NodeStates:      c.states(),
		Directors:       directors.addresses,
		Starting:        directors.starting,
		Segment:         directors.segment,
		Marked:          site.NeedsMarks || directors.marked,
		Nodes:           c.handingOn(),
		Interface:       site.Interface,
		Source:          site.Source,
		Reach:           site.Reach,
	}
}

// Reserved returns the addresses of nodes, which no VIP may be, and what they are.
func (c *Cluster) Reserved() map[netip.Addr]string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.reserved(&Site{})
}

// Pool returns the DirectorPool of that name, nil if there is none.
func (c *Cluster) Pool(name string) *v1alpha1.DirectorPool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pools[name]
}

// Pools returns all DirectorPools, in no order.
func (c *Cluster) Pools() []*v1alpha1.DirectorPool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.pools))
}

// FirstPool returns the name of the first DirectorPool by name, empty if there is none.
func (c *Cluster) FirstPool() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	first := ""
	for name := range c.pools {
		if first == "" || name < first {
			first = name
		}
	}
	return first
}

// Wanted returns the keys that VirtualServers of the pool name, accepted or not.
func (c *Cluster) Wanted(pool string) map[netstate.Key]struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	wanted := make(map[netstate.Key]struct{}, len(c.byAddress))
	for key := range c.byAddress {
		if key.Pool == pool {
			wanted[key.Key] = struct{}{}
		}
	}
	return wanted
}

// Naming returns the keys of a pool that depend on whether the addresses may be VIPs.
func (c *Cluster) Naming(pool string, addrs []netip.Addr) map[netstate.Key]struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	touched := Keys{}
	c.naming(pool, addrs, touched)
	keys := make(map[netstate.Key]struct{}, len(touched))
	for key := range touched {
		keys[key.Key] = struct{}{}
	}
	return keys
}

// Named returns the VirtualServers of a pool that name a key.
func (c *Cluster) Named(pool string, key netstate.Key) []types.NamespacedName {
	return c.names(func(add func(*server)) {
		for _, s := range c.byAddress[Key{pool, key}] {
			add(s)
		}
	})
}

// InPool returns the VirtualServers that name a pool, be there one of that name or not.
func (c *Cluster) InPool(pool string) []types.NamespacedName {
	return c.names(func(add func(*server)) {
		for _, s := range c.servers {
			if s.vs.Spec.DirectorPoolName == pool {
				add(s)
			}
		}
	})
}

// WithoutPool returns the VirtualServers that name a DirectorPool which does not exist.
func (c *Cluster) WithoutPool() []types.NamespacedName {
	return c.names(func(add func(*server)) {
		for _, s := range c.servers {
			if c.pools[s.vs.Spec.DirectorPoolName] == nil {
				add(s)
			}
		}
	})
}

// Count returns how many VirtualServers there are.
func (c *Cluster) Count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.servers)
}

// All returns all VirtualServers.
func (c *Cluster) All() []types.NamespacedName {
	return c.names(func(add func(*server)) {
		for _, s := range c.servers {
			add(s)
		}
	})
}

// names returns those that each adds.
func (c *Cluster) names(each func(add func(*server))) []types.NamespacedName {
	c.mu.Lock()
	defer c.mu.Unlock()
	var names []types.NamespacedName
	each(func(s *server) { names = append(names, client.ObjectKeyFromObject(s.vs)) })
	return names
}
