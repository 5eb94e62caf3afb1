package plan

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/adminstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/endpointslice"
	"github.com/lvs-operator/lvs-operator/internal/plan/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

// source is the origin of a candidate. If several yield the same address, the lowest value wins:
// the spec is explicit, and a pod is validated more strictly than a plain endpoint.
type source uint8

const (
	fromSpec source = iota
	fromPod
	fromEndpoint
)

// candidate is a potential real server of one VirtualServer on one VIP, for all its ports.
type candidate struct {
	addr netip.Addr
	// port is the server's own port from the spec; 0 means the port that clients connect to.
	port   uint16
	source source
	// pod is nil for a host. uid is the referenced pod, even if that is unknown.
	pod    *Pod
	uid    types.UID
	weight uint32
	admin  adminstate.Requests
	// terminating describes who is deleting the candidate; it is empty otherwise.
	terminating string
	// serving is the EndpointSlice condition, which stays true while a ready pod terminates.
	serving bool
	// unready is why the candidate gets no new connections. If quiesced is set, it keeps its open
	// ones.
	unready  string
	quiesced bool
	// keepsOpen means that its TCP and SCTP connections stay open while it is not ready or is
	// terminating, as they do behind kube-proxy.
	keepsOpen bool
	// anyPort means that the candidate listens on the port that clients connect to. Otherwise ports
	// lists those of its EndpointSlices.
	anyPort bool
	ports   [][]endpointslice.Port
	// method is how packets reach the candidate. node is set if they go through its node.
	method forwarding.Method
	node   netip.Addr
	// delivery is the delivery address of a node that direct routing reaches, or of any node with racks.
	delivery netip.Addr
	// excluded is why the candidate cannot be used, or nil.
	excluded *admission.Denial
}

// out reports whether the candidate is excluded, terminating or disabled.
func (c *candidate) out() bool {
	return c.excluded != nil || c.terminating != "" || c.admin.State == v1alpha1.RealServerDisabled
}

// keepsConnections reports whether the candidate is being deleted and keeps its open connections until
// it is gone, instead of for the drain timeout.
func (c *candidate) keepsConnections() bool {
	return (c.method.ViaNode || c.keepsOpen) && c.terminating != "" && c.excluded == nil && c.admin.State != v1alpha1.RealServerDisabled
}

// keepsUDPFlows is keepsConnections for UDP. A pod that fails its readiness probe loses its flows, as behind kube-proxy.
func (c *candidate) keepsUDPFlows(vs *parsed.VirtualServer) bool {
	return vs.Policy.KeepUDP && c.pod != nil && c.rank() == nodeplan.Terminating && !refusesAtZero(vs.Service)
}

// compare orders candidates with the same address, best first. Pods share an address if they use
// the host network, or if the address was reused.
func (c *candidate) compare(other *candidate) int {
	return cmp.Or(
		cmp.Compare(c.source, other.source),
		compareBools(c.out(), other.out()),
		compareBools(c.unready != "", other.unready != ""),
		cmp.Compare(c.uid, other.uid),
	)
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	default:
		return 1
	}
}

// implied returns the Server that Desired.Servers may omit: an enabled server from the spec. For
// other sources it returns the zero Server.
func (c *candidate) implied() Server {
	if c.source != fromSpec {
		return Server{}
	}
	return Server{Weight: c.weight, State: v1alpha1.RealServerEnabled}
}

// server describes the candidate for the status.
func (c *candidate) server() Server {
	server := Server{Weight: c.weight, State: c.admin.State, Why: c.admin.Why()}
	if c.pod != nil {
		server.Pod = c.pod.Name.Name
		server.HostNetwork = c.pod.HostNetwork
	}
	switch {
	case c.terminating != "":
		server.State, server.Why = v1alpha1.RealServerDisabled, c.terminating
	case c.excluded != nil && c.admin.State != v1alpha1.RealServerDisabled:
		server.Reason, server.Message = c.excluded.Reason, c.excluded.Message
	}
	return server
}

// resolver finds the real servers of accepted VirtualServers on the snapshot's VIP.
type resolver struct {
	snapshot *Snapshot
	admitter *admission.Admitter
	pods     podIndex
	routes   map[netip.Addr]route
	// replyLinks are the interfaces on which tunneled pods reply to the director's own pods.
	replyLinks []string
	// rivals is nil until it is needed.
	rivals *topology.Rivals
}

func newResolver(s *Snapshot, admitter *admission.Admitter) *resolver {
	return &resolver{snapshot: s, admitter: admitter, pods: indexPods(s.Pods), routes: map[netip.Addr]route{}}
}

// candidates returns the real servers of the VIP's family, sorted and unique by address and port.
func (r *resolver) candidates(vs *parsed.VirtualServer) []*candidate {
	if vs.Proxied() {
		return nil
	}
	found := map[netip.AddrPort]*candidate{}
	add := func(next *candidate) {
		where := netip.AddrPortFrom(next.addr, next.port)
		if known, ok := found[where]; !ok || next.compare(known) < 0 {
			found[where] = next
		}
	}
	r.addStatic(vs, add)
	r.addSelected(vs, add)
	r.addEndpoints(vs, add)
	r.addNodes(vs, add)
	all := slices.SortedFunc(maps.Values(found), func(a, b *candidate) int { return cmp.Or(a.addr.Compare(b.addr), cmp.Compare(a.port, b.port)) })
	all = limitServers(vs, all)
	r.excludeDirectors(all)
	return all
}

// addStatic adds the real servers that the spec lists. Admission has already validated them.
func (r *resolver) addStatic(vs *parsed.VirtualServer, add func(*candidate)) {
	for _, server := range vs.RealServers {
		if !r.ofFamily(server.Addr) {
			continue
		}
		next := &candidate{
			addr: server.Addr, port: server.Port, source: fromSpec, weight: server.Weight, admin: adminstate.New(),
			anyPort: true, method: vs.HostMethod,
		}
		next.admin.Add(server.State, "the spec")
		next.admin.AddDrained(server.Addr, &vs.Drained)
		next.excluded = r.checkReachable(server.Addr, next.method)
		next.unready, next.quiesced = r.unreadyDirector(server.Addr)
		add(next)
	}
}

func (r *resolver) ofFamily(addr netip.Addr) bool {
	return addr.BitLen() == r.snapshot.Key.Addr.BitLen()
}

// route is a cached result of Snapshot.Reach.
type route struct {
	Reach
	known bool
}

func (r *resolver) reach(addr netip.Addr) route {
	if r.snapshot.LocalNode.Reach == nil {
		return route{}
	}
	if cached, ok := r.routes[addr]; ok {
		return cached
	}
	reach, known := r.snapshot.LocalNode.Reach(addr)
	r.routes[addr] = route{reach, known}
	return r.routes[addr]
}

// checkReachable returns why the director cannot forward to addr with the given method, or nil.
func (r *resolver) checkReachable(addr netip.Addr, method forwarding.Method) *admission.Denial {
	reach := r.reach(addr)
	switch {
	case method.HostsOnly:
		return r.checkHost(addr, method)
	case !method.Adjacent, !reach.known, reach.Local && r.isDirector(addr):
		return nil
	case reach.Local:
		return admission.Deny(v1alpha1.ReasonRealServerIsDirector,
			"%s is an address of the director's own node; use the address that its Director reports in status.address or status.ipv6Address", addr)
	case reach.Gateway.IsValid():
		return admission.Deny(v1alpha1.ReasonNotAdjacent, "%s is behind gateway %s, but direct routing requires a directly connected network",
			addr, reach.Gateway)
	case reach.Link == "":
		return admission.Deny(v1alpha1.ReasonNotAdjacent, "the director has no route to %s; direct routing requires a directly connected network", addr)
	case r.isDirector(addr) && r.snapshot.LocalNode.Interface != "" &&
		reach.Link != r.snapshot.LocalNode.Interface && reach.Link != r.snapshot.LocalNode.Connected.Of(addr).Link:
		return admission.Deny(v1alpha1.ReasonNotAdjacent,
			"the route to director %s uses interface %s, but directors must reach each other through the announcement interface %s",
			r.snapshot.Directors[addr], reach.Link, r.snapshot.LocalNode.Interface)
	default:
		return nil
	}
}

// canProbeVIP reports whether the director can connect to the VIP on the candidate as a client
// would: by direct routing on the announcement interface. Another director would schedule
// the probe like a client's connection.
func (r *resolver) canProbeVIP(c *candidate) bool {
	if !c.method.KeepsVIP || !c.method.Adjacent || r.isDirector(c.addr) {
		return false
	}
	reach := r.reach(c.addr)
	return reach.known && !reach.Local && reach.Link == r.snapshot.LocalNode.Interface
}

// sorryServer returns the sorry server for the VIP, or why it cannot be used.
func (r *resolver) sorryServer(vs *parsed.VirtualServer) (addr netip.Addr, problem string) {
	addr = vs.Policy.Sorry
	if !addr.IsValid() || !r.ofFamily(addr) {
		return netip.Addr{}, ""
	}
	if excluded := r.checkReachable(addr, vs.HostMethod); excluded != nil {
		return netip.Addr{}, excluded.Reason + ": " + excluded.Message
	}
	return addr, ""
}

// addReplyLink records the network plugin's interface to a pod behind a router. The pod's replies
// to the director's own pods arrive there, with the VIP as their source.
func (r *resolver) addReplyLink(pod netip.Addr) {
	if reach := r.reach(pod); reach.known && !reach.Local && reach.Link != "" {
		r.replyLinks = append(r.replyLinks, reach.Link)
	}
}

// links returns Desired.Links. It includes pending, draining and disabled servers, so that their
// connections can start immediately or continue.
func (r *resolver) links() []string {
	links := r.replyLinks
	for _, reach := range r.routes {
		if reach.known && !reach.Local && !reach.Gateway.IsValid() && reach.Link != "" {
			links = append(links, reach.Link)
		}
	}
	links = slices.DeleteFunc(links, func(link string) bool { return link == r.snapshot.LocalNode.Interface })
	slices.Sort(links)
	return slices.Compact(links)
}

// limitServers truncates the candidates to the size limit, keeping their order and preferring those
// that can receive connections. Scaling up therefore never takes a VirtualServer down. One extra
// candidate stays, excluded, so that the status shows the limit.
func limitServers(vs *parsed.VirtualServer, all []*candidate) []*candidate {
	limit := vs.MaxServers()
	if len(all) <= limit {
		return all
	}
	ranked := slices.SortedStableFunc(slices.Values(all), func(a, b *candidate) int {
		return cmp.Or(compareBools(a.source != fromSpec, b.source != fromSpec), cmp.Compare(a.rank(), b.rank()))
	})
	ranked[limit].excluded = admission.Deny(v1alpha1.ReasonTooLarge,
		"the VirtualServer is limited to %d real servers by its addresses, ports and health checks, so %d are excluded; split it", limit, len(all)-limit)
	kept := make(map[*candidate]bool, limit+1)
	for _, server := range ranked[:limit+1] {
		kept[server] = true
	}
	return slices.DeleteFunc(all, func(server *candidate) bool { return !kept[server] })
}

// rank returns the candidate's suitability for new connections, ignoring health checks.
func (c *candidate) rank() nodeplan.Rank {
	switch {
	case c.excluded != nil || c.admin.State == v1alpha1.RealServerDisabled:
		return nodeplan.Excluded
	case c.unready != "":
		return nodeplan.Idle
	case c.terminating != "":
		return nodeplan.Terminating
	case c.admin.State == v1alpha1.RealServerDrained || c.weight == 0:
		return nodeplan.Idle
	default:
		return nodeplan.Serving
	}
}
