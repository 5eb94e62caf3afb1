package conditions

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/budget"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// survey groups a VirtualServer's destinations by real server and by service.
type survey struct {
	// servers is keyed by address and by the port in spec.realServers, which is 0 for a server
	// without one. A pod therefore has one entry, whatever its target ports are.
	servers map[netip.AddrPort]*serverState
	// listed holds the entries of spec.realServers.
	listed   map[netip.AddrPort]plan.Server
	services map[netstate.ServiceKey]*serviceSummary
	// order lists the keys of services, sorted.
	order []netstate.ServiceKey
}

// destinationState is the state of one real server in one service.
type destinationState struct {
	server plan.Server
	// included means that it is neither excluded nor Disabled.
	included bool
	// health and detail combine its checks and readiness, if it is included.
	health health.Status
	detail observation
	cause  plan.Cause
	// weight is its weight in the kernel, or its share of that of its node.
	weight uint32
	// broken is why the connections that it gets fail.
	broken Failure
	// tunnel is set if it is down because of the tunnel to its node.
	tunnel Failure
	// podChecks are its checks if it is a ready pod.
	podChecks []plan.Check
}

func (s destinationState) excluded() Failure { return Failure{s.server.Reason, s.server.Message} }

// enabled reports whether the configuration allows new connections.
func (s destinationState) enabled() bool {
	return s.server.State == v1alpha1.RealServerEnabled && s.server.Weight > 0
}

func newSurvey(in Outcome) survey {
	s := survey{
		servers: map[netip.AddrPort]*serverState{}, listed: map[netip.AddrPort]plan.Server{},
		services: map[netstate.ServiceKey]*serviceSummary{}, order: servicesOf(in),
	}
	for _, service := range s.order {
		s.services[service] = newServiceSummary(in, in.Addresses[service.Key.Addr], service)
	}
	for i := range in.VirtualServer.Spec.RealServers {
		server := &in.VirtualServer.Spec.RealServers[i]
		if addr, err := netip.ParseAddr(string(server.Address)); err == nil {
			s.listed[netip.AddrPortFrom(addr, uint16(server.Port))] = serverFromSpec(server)
		}
	}
	for _, vip := range addressesOf(in.VirtualServer) {
		address := expandPods(in, in.Addresses[vip])
		for service, limit := range budget.CapsIn(address.State) {
			if t := s.services[service]; t != nil {
				t.capped = limit > 0
			}
		}
		for _, key := range destinationsOf(address.Desired) {
			if t := s.services[key.Service]; t != nil {
				id := s.serverOf(key)
				found := inspect(in, address, key, s.listed[id])
				t.count(key.Addr, found)
				s.at(id).add(found, t)
			}
		}
		s.addDraining(address, in.Now)
	}
	for id, server := range s.listed {
		p := s.at(id)
		p.listed = true
		if !p.planned {
			p.configure(server)
		}
	}
	return s
}

// serverOf returns the key in survey.servers that a destination belongs to.
func (s *survey) serverOf(key netstate.DestinationKey) netip.AddrPort {
	id := netip.AddrPortFrom(key.Addr, key.Port)
	if _, ok := s.listed[id]; ok {
		return id
	}
	return netip.AddrPortFrom(key.Addr, 0)
}

// expandPods replaces each node destination of the plan with its pods.
func expandPods(in Outcome, address Address) Address {
	desired, _ := address.Desired.WithReportedWeights(func(probe health.Probe) health.Feedback { return in.report(probe).Feedback }, nil).
		ExpandPods(netstate.Observation{}, func(netstate.DestinationKey) bool { return false })
	for key, pod := range desired.Delivered {
		if pod.Leaving {
			delete(desired.State.Destinations, key) // It stays only for its open connections.
		}
	}
	address.Desired = desired
	return address
}

func (s *survey) at(id netip.AddrPort) *serverState {
	if s.servers[id] == nil {
		s.servers[id] = &serverState{}
	}
	return s.servers[id]
}

// addDraining records the draining destinations that are still in the kernel, except for the sorry
// server and nodes. For a terminating pod behind a node the start time is not known, so it uses
// now.
func (s *survey) addDraining(address Address, now time.Time) {
	for key, since := range address.Draining {
		t := s.services[key.Service]
		destination, present := address.State.Destinations[key]
		if !present || t == nil || key.Addr == t.sorry || address.Desired.IsNode(key, destination) {
			continue
		}
		if p := s.at(s.serverOf(key)); p.draining.IsZero() || since.Before(p.draining) {
			p.draining = since
		}
	}
	for key, pod := range address.Desired.Delivered {
		if _, present := address.State.Destinations[pod.Node(key)]; present && pod.Leaving && s.services[key.Service] != nil {
			s.at(s.serverOf(key)).draining = now
		}
	}
}

func serverFromSpec(server *v1alpha1.RealServer) plan.Server {
	weight := int32(1)
	if server.Weight != nil {
		weight = max(0, *server.Weight)
	}
	return plan.Server{Weight: uint32(weight), State: cmp.Or(server.State, v1alpha1.RealServerEnabled)}
}

// inspect returns the state of a destination. If Desired.Servers omits it, the entry from the spec
// applies, or else the planned destination.
func inspect(in Outcome, address Address, key netstate.DestinationKey, listed plan.Server) destinationState {
	_, included := address.Desired.State.Destinations[key]
	server, ok := address.Desired.Servers[key]
	switch {
	case ok:
	case listed.State != "":
		server = listed
	default:
		server, _ = address.Desired.Server(key)
	}
	server.State = cmp.Or(server.State, v1alpha1.RealServerEnabled)
	found := destinationState{server: server, included: included && server.Reason == ""}
	if !found.included {
		return found
	}
	decision := address.Decisions.Of(&address.Desired, key, plan.Health{
		Status:  func(probe health.Probe) health.Status { return in.report(probe).Status },
		OnTrial: func(probe health.Probe) bool { return in.report(probe).Feedback.OnTrial },
	})
	found.cause, found.health = decision.Cause, decision.Cause.Status()
	found.detail = in.explain(decision, address.Desired.Checks[key])
	// The kernel can lack a weight that was decided, if an operation has failed.
	found.weight = budget.WeightOf(address.State.Destinations[key])
	if pod, delivered := address.Desired.Delivered[key]; delivered {
		found.weight = min(decision.Weight, budget.WeightOf(address.State.Destinations[pod.Node(key)]))
	}
	if decision.Cause == plan.BrokenTunnel {
		found.tunnel = tunnelFailure(decision.Check)
	}
	if decision.Cause == plan.Unready {
		return found
	}
	if broken := address.Broken[key].failure(); broken.isSet() && found.weight > 0 {
		found.broken, found.health, found.detail = broken, health.Down, observation{reason: broken.String()}
	}
	if server.Pod != "" {
		found.podChecks = address.Desired.Checks[key]
	}
	return found
}

// destinationsOf returns the plan's real servers sorted by service and address, so that messages
// are stable.
func destinationsOf(desired plan.Desired) []netstate.DestinationKey {
	keys := slices.AppendSeq(make([]netstate.DestinationKey, 0, len(desired.Servers)), maps.Keys(desired.Servers))
	for key := range desired.State.Destinations {
		if _, known := desired.Servers[key]; !known {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(a, b netstate.DestinationKey) int {
		return cmp.Or(a.Service.Key.Compare(b.Service.Key), cmp.Compare(a.Service.Port, b.Service.Port),
			cmp.Compare(a.Service.Protocol, b.Service.Protocol), a.Addr.Compare(b.Addr), cmp.Compare(a.Port, b.Port))
	})
	return keys
}

// serverState combines the states of one real server in all services of the VirtualServer.
type serverState struct {
	// listed means that the spec lists the server, and planned that a plan contains it.
	listed, planned bool
	pod             string
	weight          uint32
	state           v1alpha1.RealServerState
	why             string
	// excluded is why a service excludes it. A transient reason is kept only if there is no other.
	excluded Failure
	// health, detail and cause are the worst among the services that include it.
	health health.Status
	detail observation
	cause  plan.Cause
	// included counts those services, and active the ones that send it new connections.
	included, active int
	// sorry is the sorry server that gets its new connections, if any.
	sorry netip.Addr
	// draining is the start of its drain, or zero.
	draining time.Time
}

func (p *serverState) add(found destinationState, t *serviceSummary) {
	p.planned = true
	p.configure(found.server)
	if reason := found.excluded(); reason.isSet() && (!p.excluded.isSet() || isTransient(p.excluded) && !isTransient(reason)) {
		p.excluded = reason
	}
	if !found.included {
		return
	}
	p.mergeHealth(found.health, found.detail, found.cause)
	p.included++
	if found.weight > 0 && !found.broken.isSet() && !found.tunnel.isSet() {
		p.active++
	} else if found.health == health.Up && found.enabled() && t.sorryActive() {
		p.sorry = t.sorry
	}
}

// isTransient reports whether an exclusion normally ends by itself.
func isTransient(failure Failure) bool { return failure.Reason == v1alpha1.ReasonNotPrepared }

// configure merges the configuration from one service. The least strict state wins, since other
// services may have dropped the server earlier.
func (p *serverState) configure(server plan.Server) {
	p.pod = cmp.Or(p.pod, server.Pod)
	p.weight = max(p.weight, server.Weight)
	if p.state == "" || parsed.Strictness(server.State) < parsed.Strictness(p.state) {
		p.state, p.why = server.State, server.Why
	}
}

// mergeHealth keeps the worst status and, among healthy ones, the latest transition.
func (p *serverState) mergeHealth(status health.Status, detail observation, cause plan.Cause) {
	switch {
	case p.included == 0,
		status == health.Down && p.health != health.Down,
		status == health.Unknown && p.health == health.Up:
		p.health, p.detail, p.cause = status, detail, cause
	case status == health.Up && p.health == health.Up && detail.since.After(p.detail.since):
		p.detail = detail
	}
}

// getsConnections reports whether every service that includes the server sends it new connections.
func (p *serverState) getsConnections() bool {
	return p.included > 0 && p.active == p.included && !p.excluded.isSet()
}

// isLeaving reports whether the server is being removed: it is not in the spec, and is unplanned or
// terminating.
func (p *serverState) isLeaving() bool {
	return !p.listed && (!p.planned || p.state == v1alpha1.RealServerDisabled)
}

// observe returns the server's state. Problems take precedence over a requested drain, because the
// user must know about them before enabling the server again.
func (p *serverState) observe() observation {
	switch {
	case !p.planned && !p.listed:
		return observation{state: v1alpha1.ObservedDraining, since: p.draining}
	case p.state == v1alpha1.RealServerDisabled && !p.draining.IsZero():
		return observation{v1alpha1.ObservedDraining, cmp.Or(p.why, "disabled by the spec"), p.draining}
	case p.state == v1alpha1.RealServerDisabled:
		return observation{state: v1alpha1.ObservedDisabled, reason: cmp.Or(p.why, "disabled by the spec")}
	case p.excluded.isSet() && !isTransient(p.excluded):
		return observation{state: v1alpha1.ObservedDown, reason: p.excluded.String()}
	case p.included > 0 && p.health == health.Down:
		return observation{v1alpha1.ObservedDown, p.detail.reason, p.detail.since}
	case p.excluded.isSet():
		return observation{state: v1alpha1.ObservedUnknown, reason: p.excluded.String()}
	case p.state == v1alpha1.RealServerDrained:
		return observation{state: v1alpha1.ObservedDraining, reason: cmp.Or(p.why, "drained by the spec")}
	case p.weight == 0:
		return observation{state: v1alpha1.ObservedDraining, reason: "its weight is 0"}
	case p.included == 0:
		return observation{state: v1alpha1.ObservedUnknown, reason: "not programmed yet"}
	case p.health == health.Unknown:
		return observation{v1alpha1.ObservedUnknown, p.detail.reason, p.detail.since}
	case p.sorry.IsValid():
		return observation{state: v1alpha1.ObservedDraining, reason: fmt.Sprintf("the quorum is lost; new connections go to the sorry server %s", p.sorry)}
	default:
		return observation{v1alpha1.ObservedUp, p.why, p.detail.since} // why may report an invalid annotation
	}
}

// String formats the failure as a real server's reason in the status.
func (f Failure) String() string {
	if f.Message == "" {
		return f.Reason
	}
	return f.Reason + ": " + f.Message
}

// explain words a decision about a server with these checks.
func (in Outcome) explain(decision plan.Decision, checks []plan.Check) (detail observation) {
	switch decision.Cause {
	case plan.Healthy, plan.Ramping, plan.Spare:
		for _, check := range checks {
			if since := in.report(check.Probe).Since; since.After(detail.since) {
				detail.since = since
			}
		}
	case plan.Unchecked:
		return observation{reason: checkName(decision.Check) + " has no result yet", since: in.report(decision.Check.Probe).Since}
	case plan.FailedCheck, plan.Overruled, plan.Suspect:
		report := in.report(decision.Check.Probe)
		if report.LastError == "" {
			return observation{reason: checkName(decision.Check) + " failed", since: report.Since}
		}
		return observation{reason: checkName(decision.Check) + ": " + report.LastError, since: report.Since}
	case plan.BrokenTunnel:
		return observation{reason: tunnelFailure(decision.Check).String(), since: in.report(decision.Check.Probe).Since}
	case plan.Unready:
		return observation{reason: cmp.Or(decision.Detail, "its pod is not ready")}
	case plan.Ejected:
		return observation{reason: EjectedReason(decision.Detail), since: decision.Since}
	case plan.SilentNode:
		return observation{reason: decision.Detail, since: decision.Since}
	case plan.DownAtPeer:
		return observation{reason: "the active director gives it no connections"}
	}
	return detail
}

func (in Outcome) report(probe health.Probe) health.Report {
	if in.Report == nil {
		return health.Report{}
	}
	return in.Report(probe)
}

func checkName(check plan.Check) string {
	target := check.Probe.Target
	if target.Type == health.Node && target.Port != 0 {
		return "the check of the host"
	}
	if target.Type.ChecksNode() {
		return "the check of its node " + target.Addr.String()
	}
	if target.Type == health.VIP {
		return fmt.Sprintf("check %q of %s by direct routing", check.Name, netip.AddrPortFrom(target.Addr, target.Port))
	}
	if target.Type.Portless() {
		return fmt.Sprintf("%s check %q", target.Type, check.Name)
	}
	return fmt.Sprintf("%s check %q of port %d", target.Type, check.Name, target.Port)
}
