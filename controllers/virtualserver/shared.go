package virtualserver

import (
	"net/netip"
	"slices"
	"sync"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Site describes the node that a plan is for.
type Site = snapshot.Site

// Shared is the state that a director's Planner and Reporter share, so that each plan is computed
// once.
type Shared struct {
	cluster *snapshot.Cluster
	plans   planStore
}

// NewShared returns the shared state for the controllers of one manager.
func NewShared(mgr manager.Manager) (*Shared, error) {
	cluster, err := snapshot.ForManager(mgr)
	if err != nil {
		return nil, err
	}
	return &Shared{cluster: cluster}, nil
}

// ServiceOf returns the serviceName of a VirtualServer, or "" if it has none or does not exist.
func (s *Shared) ServiceOf(name types.NamespacedName) string {
	return s.cluster.Servers.ServiceOf(name)
}

// FilteredNodes returns conditions.Address.FilteredNodes for a VIP.
func (s *Shared) FilteredNodes(vip netip.Addr) map[netstate.ServiceKey]telemetry.Filter {
	if stored, planned := s.plans.get(netstate.Key{Addr: vip}); planned {
		return stored.filtered
	}
	return nil
}

// IsNode reports whether an address belongs to a node.
func (s *Shared) IsNode(addr netip.Addr) bool { return s.cluster.Nodes.HasAddress(addr) }

// PodRuns is plan.Health.PodRuns.
func (s *Shared) PodRuns(pod plan.PodAddress) bool { return s.cluster.Workloads.PodRuns(pod) }

// Workers returns the addresses of the nodes that are not directors of this director's pool.
func (s *Shared) Workers() []netip.Addr {
	return s.cluster.Nodes.AddressesOutside(s.plans.currentSite().Pool)
}

// GatewayProblem returns why a gateway of the director's pool gets no plan, or "".
func (s *Shared) GatewayProblem(gateway netip.Addr) string {
	site := s.plans.currentSite()
	return plan.GatewayProblem(s.cluster.WithoutWorkloads(site, site.Pool, netstate.Key{Addr: gateway}))
}

// planStore holds the latest plan of each VIP. It is safe for concurrent use.
type planStore struct {
	mu    sync.Mutex
	site  Site
	byKey map[netstate.Key]storedPlan
	// blockers summarizes byKey.
	blockers sloppyBlockers
	// listener queues VirtualServers for the Reporter. It is nil until the Reporter starts.
	listener func([]types.NamespacedName)
}

// storedPlan is the plan of a VIP, with the inputs that it was computed from.
type storedPlan struct {
	desired    plan.Desired
	rejections []plan.Rejection
	egress     map[types.NamespacedName]egress.Report
	versions   []version
	// filtered is the result of filteredNodes.
	filtered map[netstate.ServiceKey]telemetry.Filter
	// routed are the addresses whose routes the plan used.
	routed []netip.Addr
}

// version identifies one generation of a VirtualServer.
type version struct {
	name       types.NamespacedName
	uid        types.UID
	generation int64
}

func versionsOf(servers []v1alpha1.VirtualServer) []version {
	versions := make([]version, len(servers))
	for i := range servers {
		versions[i] = version{client.ObjectKeyFromObject(&servers[i]), servers[i].UID, servers[i].Generation}
	}
	return versions
}

// covers reports whether the plan includes the current generation of a VirtualServer.
func (s *storedPlan) covers(vs *v1alpha1.VirtualServer) bool {
	return slices.ContainsFunc(s.versions, func(v version) bool { return v.uid == vs.UID && v.generation >= vs.Generation })
}

// set stores a plan, or deletes it if it has no VirtualServers.
func (p *planStore) set(key netstate.Key, stored storedPlan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(stored.versions) == 0 {
		delete(p.byKey, key)
		return
	}
	if p.byKey == nil {
		p.byKey = map[netstate.Key]storedPlan{}
	}
	p.byKey[key] = stored
}

func (p *planStore) get(key netstate.Key) (storedPlan, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	stored, ok := p.byKey[key]
	return stored, ok
}

// matching returns the keys whose plans match, in no particular order.
func (p *planStore) matching(match func(netstate.Key, *storedPlan) bool) []netstate.Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	var keys []netstate.Key
	for key, stored := range p.byKey {
		if match(key, &stored) {
			keys = append(keys, key)
		}
	}
	return keys
}

// setSite records the site for later plans. It drops all plans if the pool has changed.
func (p *planStore) setSite(site Site) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.site.Pool != site.Pool {
		p.byKey = nil
		p.blockers.reset()
	}
	p.site = site
}

// currentSite returns the latest site. Its Pool is empty before the first call of setSite.
func (p *planStore) currentSite() Site {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.site
}

func (p *planStore) setReporterQueue(listener func([]types.NamespacedName)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.listener = listener
}

// queueStatuses passes VirtualServers whose status may have changed to the queue of the Reporter, once that has started.
func (p *planStore) queueStatuses(names []types.NamespacedName) {
	p.mu.Lock()
	listener := p.listener
	p.mu.Unlock()
	if listener != nil && len(names) > 0 {
		listener(names)
	}
}
