// Package nodeplan decides the last hop: which of a node's own pods receive the connections that
// directors send to the node, with which weights, and whose connections are reset. It applies the
// same health and slow start rules as the directors. Start with Plan.AddService, which
// plan.ForNode calls for each service of each VIP.
package nodeplan

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
	"github.com/lvs-operator/lvs-operator/internal/plan/slowstart"
)

// Plan is the desired forwarding state of one node.
type Plan struct {
	// Services are those with at least one usable pod on the node, and VirtualServers their owners.
	Services       map[netstate.ServiceKey]netstate.Backends
	VirtualServers map[types.NamespacedName]struct{}
	// Ports describes the Services that have several ports.
	Ports netstate.ServicePorts
	// Pods is the set of pods that are reached through the node, even if they get no connections.
	Pods map[types.UID]struct{}
	// Endpoints describes each of those pods for each entry of spec.ports, for the metrics.
	Endpoints map[netstate.DestinationKey]Endpoint
	// Tunneled is the set of VIPs whose packets arrive through a tunnel.
	Tunneled map[netip.Addr]struct{}
	// ReachedAt has, for each VIP, the node's address to which directors on its networks send.
	ReachedAt map[netip.Addr]netip.Addr
	// Probes maps each health check to the namespace whose budget it uses.
	Probes map[health.Probe]string
	// InServiceSince holds the time at which each serving pod first got new connections.
	InServiceSince map[netstate.DestinationKey]time.Time
	// Passed is the set of pods that have passed the checks of a service since the agent started.
	Passed map[Member]struct{}
	// Ejectable lists, for the address and port of a pod, the services that can eject it.
	Ejectable map[netip.AddrPort][]ejection.Service
	// Next is the delay until the next slow start step, or 0.
	Next time.Duration
}

// Member is a pod of one service. It has no address, because a pod in the host network inherits that of its predecessor.
type Member struct {
	Service netstate.ServiceKey
	Pod     types.UID
}

// Endpoint names a pod and the objects that select it.
type Endpoint struct {
	VirtualServer    types.NamespacedName
	VirtualServerUID types.UID
	Service, Pod     string
	PodUID           types.UID
	// EndPort is the last port of a range, or 0. The endpoint's key has the first.
	EndPort uint16
}

// New returns an empty Plan.
func New() Plan {
	return Plan{
		Services:       map[netstate.ServiceKey]netstate.Backends{},
		Ports:          netstate.ServicePorts{},
		VirtualServers: map[types.NamespacedName]struct{}{},
		Pods:           map[types.UID]struct{}{},
		Endpoints:      map[netstate.DestinationKey]Endpoint{},
		Tunneled:       map[netip.Addr]struct{}{},
		ReachedAt:      map[netip.Addr]netip.Addr{},
		Probes:         map[health.Probe]string{},
		Ejectable:      map[netip.AddrPort][]ejection.Service{},
		InServiceSince: map[netstate.DestinationKey]time.Time{},
		Passed:         map[Member]struct{}{},
	}
}

// Add merges the plan of other VirtualServers into p.
func (p *Plan) Add(other Plan) {
	for service := range other.Services {
		p.CopyService(other, service)
	}
	maps.Copy(p.VirtualServers, other.VirtualServers)
	maps.Copy(p.Pods, other.Pods)
	maps.Copy(p.Endpoints, other.Endpoints)
	maps.Copy(p.Tunneled, other.Tunneled)
	maps.Copy(p.ReachedAt, other.ReachedAt)
	maps.Copy(p.Probes, other.Probes)
	maps.Copy(p.InServiceSince, other.InServiceSince)
	maps.Copy(p.Passed, other.Passed)
	for pod, services := range other.Ejectable {
		p.Ejectable[pod] = append(p.Ejectable[pod], services...)
	}
	p.replanAfter(other.Next)
}

// CopyService adds a service of another plan, unless it Overlaps.
func (p *Plan) CopyService(from Plan, service netstate.ServiceKey) {
	if !p.Overlaps(service, from.Ports) {
		p.Services[service] = from.Services[service]
		p.Ports.Set(service, from.Ports[service])
	}
}

// Overlaps reports whether a service, as described by ports, shares a port with another service of
// the plan. The kernel would reject a table that has both.
func (p *Plan) Overlaps(service netstate.ServiceKey, ports netstate.ServicePorts) bool {
	others := maps.Keys(p.Ports)
	if _, several := ports[service]; several {
		others = maps.Keys(p.Services)
	}
	for other := range others {
		if other.Key == service.Key && other != service && slices.ContainsFunc(p.Ports.Of(other), func(r netstate.PortRange) bool {
			return slices.ContainsFunc(ports.Of(service), r.Overlaps)
		}) {
			return true
		}
	}
	return false
}

func (p *Plan) replanAfter(delay time.Duration) {
	if delay > 0 && (p.Next == 0 || delay < p.Next) {
		p.Next = delay
	}
}

// Rank orders pods by their suitability for new connections, best first. A node uses the best rank
// that it has, because directors may keep sending for a moment after its last good pod is gone.
type Rank int

// The ranks.
const (
	Serving     Rank = iota // ready, enabled and healthy
	Terminating             // being deleted, but still ready
	Unchecked               // waiting for its first health check result
	Idle                    // unready, drained or down
	Excluded                // never gets connections
)

// Pod is a pod of the node, for one service.
type Pod struct {
	netstate.Backend
	// Rank ignores health checks and must be better than Excluded.
	Rank   Rank
	Health health.Status
	Checks []health.Probe
	// Passed means that the pod is in Plan.Passed.
	Passed bool
	// Unready and Terminating are the pod's Kubernetes state.
	Unready, Terminating bool
	// KeepsOpen means that an unready pod keeps its open connections.
	KeepsOpen bool
	// KeepsUDP means that a terminating pod keeps its UDP flows.
	KeepsUDP bool
}

// Service is the input for one IPVS service.
type Service struct {
	Key           netstate.ServiceKey
	VirtualServer *parsed.VirtualServer
	Pods          []Pod
	// Ports is empty unless the service has several.
	Ports []netstate.PortRange
	// Stateless, Refused and Masqueraded are copied to the netstate.Backends.
	Stateless   bool
	Refused     []netstate.ClientRange
	Masqueraded []netip.Addr
	Tunneled    bool
	// Ejects enables passive failure detection, and Ejected is its result.
	Ejects  bool
	Ejected ejection.Set
	// Remote returns the ready endpoints on other nodes. It is called only if they may be needed.
	Remote func() []netstate.Backend
}

// AddService adds a service to the plan, unless it has no pods. previous is the InServiceSince of
// the last plan; if it is nil, as after a restart, no pod goes through slow start.
func (p *Plan) AddService(s Service, previous map[netstate.DestinationKey]time.Time, now time.Time) {
	if len(s.Pods) == 0 {
		return
	}
	vs := s.VirtualServer
	best := Excluded
	for _, pod := range s.Pods {
		best = min(best, pod.effectiveRank())
	}
	backends := netstate.Backends{
		Persistence: vs.Service.Persistence, PersistencePrefix: vs.PersistencePrefix(s.Key.Key.Addr),
		Stateless: s.Stateless, Refused: s.Refused, Masqueraded: s.Masqueraded, Failed: s.failed(best), Node: vs.Selection.Nodes != nil,
		Finishing: s.finishing(), Closed: s.closed(best),
	}
	ejected := p.addEjectable(&s)
	for _, pod := range s.Pods {
		switch key := s.keyOf(pod); {
		case pod.effectiveRank() != best, slices.Contains(ejected, key):
			backends.Unused = append(backends.Unused, pod.Addr)
			continue
		case best == Serving:
			since, ok := previous[key]
			// A new agent cannot tell how long its pods have been serving. They keep the zero time, and so their
			// full weight, because a restart must not shift traffic.
			if !ok && previous != nil {
				since = now
			}
			p.InServiceSince[key] = since
			pod.Weight = p.rampWeight(pod.Weight, vs.Policy.SlowStart, max(now.Sub(since), 0))
		case best != Unchecked:
			pod.Weight = 1
		}
		backends.Pods = append(backends.Pods, pod.Backend)
	}
	slices.SortFunc(backends.Pods, netstate.Backend.Compare)
	backends.Diverted, backends.Remote = s.divert(best)
	backends.LeftToProxy = backends.Diverted && len(backends.Remote) == 0 && s.proxyAvoidsPods()
	p.Services[s.Key] = backends
	p.Ports.Set(s.Key, s.Ports)
	p.VirtualServers[vs.Name] = struct{}{}
	if s.Tunneled {
		p.Tunneled[s.Key.Key.Addr] = struct{}{}
	}
}

func (p Pod) effectiveRank() Rank {
	switch p.Health {
	case health.Down:
		return max(p.Rank, Idle)
	case health.Unknown:
		return max(p.Rank, Unchecked)
	default:
		return p.Rank
	}
}

func (p *Plan) rampWeight(weight uint32, duration, elapsed time.Duration) uint32 {
	if duration == 0 {
		return weight
	}
	ramp := slowstart.Ramp{Full: slowstart.Scale * weight, Duration: duration}
	if elapsed < duration {
		p.replanAfter(max(ramp.Until(elapsed), slowstart.MinStep))
	}
	return ramp.Weight(elapsed)
}

func (s *Service) finishing() (pods []netstate.Backend) {
	for _, pod := range s.Pods {
		if pod.KeepsUDP {
			pods = append(pods, pod.Backend)
		}
	}
	return pods
}

// outlastsFailure reports whether directors keep a failed server at weight 0, with its open connections, whatever
// onFailure says. They do so with Maglev hashing for TCP, to keep their tables equal. The key of a service with several
// ports shows only the protocol of the first, so such a service may have TCP connections too.
func (s *Service) outlastsFailure() bool {
	mayHaveTCP := s.Key.Protocol != netstate.UDP || len(s.Ports) > 0
	return s.VirtualServer.Service.Ordered() && mayHaveTCP
}

// closed reports whether the node must drop new connections instead of passing them to a pod that fails a check.
// A client that was reset reconnects at once, possibly before the directors have noticed the failure. If they
// then keep the node's connections, nothing would end the new one.
//
// A pod that has never passed does not count. It is starting, and the directors may see it pass before the agent does.
func (s *Service) closed(best Rank) bool {
	policy := &s.VirtualServer.Policy
	if best < Idle || !s.outlastsFailure() || policy.Quiesce || policy.Overrule {
		return false
	}
	return slices.ContainsFunc(s.Pods, func(pod Pod) bool { return pod.Health == health.Down && pod.Passed })
}

// failed returns the sorted pods whose open connections must be reset.
func (s *Service) failed(best Rank) []netip.Addr {
	vs := s.VirtualServer
	if vs.Policy.Quiesce {
		return nil
	}
	var failed []netip.Addr
	for _, pod := range s.Pods {
		keepsOpen := pod.KeepsOpen || s.outlastsFailure()
		endsUnready := pod.Unready && !keepsOpen
		// A check can select a role, such as a database primary, so its failure ends connections with any scheduler.
		down := pod.Health == health.Down || endsUnready
		// While the node has no better pod, directors may be overruling the failed checks.
		overruled := vs.Policy.Overrule && !pod.Unready && best >= Idle
		if down && !pod.Terminating && !overruled {
			failed = append(failed, pod.Addr)
		}
	}
	slices.SortFunc(failed, netip.Addr.Compare)
	return failed
}

// divert decides whether the node's own pods and processes must avoid the node's pods, and returns
// the endpoints on other nodes that they use instead. Without such endpoints they connect through
// the directors.
//
// Remote endpoints are preferred because a connection that a director sends back to the client's
// own node fails, and a director can see a pod become ready before the agent does.
func (s *Service) divert(best Rank) (diverted bool, remote []netstate.Backend) {
	if best == Serving || best == Unchecked {
		return false, nil
	}
	remote = s.Remote()
	if best == Terminating && s.VirtualServer.Selection.Service != "" && len(remote) == 0 {
		return false, nil // Directors also keep a Service's last terminating pods in service.
	}
	if len(s.VirtualServer.Checks) > 0 {
		return true, nil // Only the directors know the health of remote pods.
	}
	return true, remote
}

// proxyAvoidsPods reports whether kube-proxy handles internal clients, and knows that it must not use the node's pods.
func (s *Service) proxyAvoidsPods() bool {
	anyReady := slices.ContainsFunc(s.Pods, func(pod Pod) bool { return !pod.Unready })
	return s.VirtualServer.ProxiesInternal && len(s.VirtualServer.Checks) == 0 && !anyReady
}
