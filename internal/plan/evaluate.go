package plan

import (
	"maps"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Memory is the state that one Evaluate call passes to the next for the same VIP. With the zero
// Memory, as after a restart, Evaluate infers what it can from the kernel.
type Memory struct {
	// Draining holds the start time of each drain.
	Draining map[netstate.DestinationKey]time.Time
	// Deadlines holds the time at which a destination leaves the kernel because it has lost its pods, or because its
	// node is silent.
	Deadlines map[netstate.DestinationKey]time.Time
	// Pods has the pods behind each destination, including a draining one. It is set only with Health.PodRuns.
	Pods map[netstate.DestinationKey][]PodAddress
	// Ramping holds the start time of each slow start in progress.
	Ramping map[netstate.DestinationKey]time.Time
	// FullWeight is the set of destinations that have finished slow start; weight changes apply to
	// them immediately. The values are unused. If it covers all destinations, it shares the plan's
	// map to save memory.
	FullWeight map[netstate.DestinationKey]netstate.Destination
	// QuorumLost has an entry for each service that has been evaluated.
	QuorumLost map[netstate.ServiceKey]bool
	// Overruled is the set of services whose failed health checks are being ignored.
	Overruled map[netstate.ServiceKey]struct{}
	// Chose is the set of floating services that have had a server in service.
	Chose map[netstate.ServiceKey]bool
	// Ejected is the part of Health.Ejected that is in effect.
	Ejected ejection.Set
	// Decisions explains the weights to the status. The next call does not read it.
	Decisions Decisions
}

// Health is what a director knows about the servers of a plan. Only Status is required.
type Health struct {
	Status func(health.Probe) health.Status
	// Unconfirmed returns health.Report.Unconfirmed.
	Unconfirmed func(health.Probe) bool
	// OnTrial returns health.Feedback.OnTrial.
	OnTrial func(health.Probe) bool
	Ejected ejection.Set
	// Peer holds the results of the active director that replace the checks and the readiness of servers.
	Peer map[netstate.DestinationKey]health.Status
	// Followed holds the servers that the active director chose for floating services.
	Followed map[netstate.DestinationKey]bool
	// PodRuns returns false if no pod has this name and address any longer.
	PodRuns func(PodAddress) bool
}

// Evaluate returns the state to program for one VIP, the Memory for the next call, and the delay
// until a slow start or a grace period needs that call (0 if none does). It does not modify
// its arguments.
//
// Each destination's weight follows its CombinedHealth. A desired weight of 0 always holds.
//
//   - Up: the full weight, limited by slow start, or 0 while the server is ejected.
//   - Down: removed, or weight 0 if the Policy says Quiesce. This does not depend on the kernel's
//     state, so all directors agree. If all servers are down, the Policy may overrule their checks.
//   - Unknown: the weight in the kernel, so that a restart takes no server out of service. A new
//     server is added only if its pending checks are InitiallyUp.
//
// While the quorum is lost, the sorry server takes all new connections. The other servers get
// weight 0, or are removed if the service is UDP or its scheduler would refuse their clients.
//
// A delivered pod is evaluated like a destination, and its node gets the sum of the weights. With a
// netstate.Ordered scheduler, down and unchecked servers of a TCP service stay at weight 0, so that
// all directors have the same hash table. See also float, drain, keepCounterparts, leaveToProxy and
// keepSilentNodes.
func Evaluate(desired Desired, have netstate.Observation, h Health, memory Memory, now time.Time) (netstate.State, Memory, time.Duration) {
	// IPVS has one destination for all pods of a node, but health and slow start apply to each pod. The steps
	// below therefore see the pods as destinations, and collapsePods sums them up again at the end.
	inKernel := have.Destinations
	desired, have = desired.ExpandPods(have, memory.wasUp)
	e := evaluation{
		desired: desired, have: have, inKernel: inKernel, memory: memory, now: now, health: h,
		want: netstate.New(), kept: map[netstate.DestinationKey]Cause{},
		later: Memory{
			Ramping:    map[netstate.DestinationKey]time.Time{},
			FullWeight: map[netstate.DestinationKey]netstate.Destination{},
			Draining:   map[netstate.DestinationKey]time.Time{},
			Deadlines:  map[netstate.DestinationKey]time.Time{},
			Overruled:  map[netstate.ServiceKey]struct{}{},
		},
	}
	maps.Copy(e.want.Guard, desired.State.Guard)
	maps.Copy(e.want.Addresses, desired.State.Addresses)
	maps.Copy(e.want.Services, desired.State.Services)

	// If all servers fail and the policy blames the check, the service keeps working. Those servers must count
	// toward the quorum, so they are overruled before it is computed.
	conditions := e.conditions(h.Status)
	e.overrule(conditions, h.Status)
	e.later.QuorumLost = e.quorums(conditions)

	// An ejected or a spare server has not failed its checks, and must not activate the sorry server. A suspect has
	// failed one, and must not make its service look healthy. These three steps therefore follow the quorum.
	e.keepSuspects(conditions)
	e.eject(conditions)
	e.float(conditions)
	for key, condition := range conditions {
		e.setWeight(key, condition)
	}
	if len(e.later.FullWeight) == len(desired.State.Destinations) {
		e.later.FullWeight = desired.State.Destinations
	}

	// The plan never lists the sorry server, so drain would take an active one for a removed server unless it is
	// added first. These steps set weights to 0, for which keepTables then supplies the last weight.
	e.activateSorryServers()
	e.keepFormerTunnels()
	e.drain()
	e.keepTables()
	e.keepCounterparts()
	// The destinations of kube-proxy are not in the plan either. This step comes after drain, so that it can undo
	// their removal.
	e.leaveToProxy()
	e.recordDecisions(conditions)
	desired.collapsePods(e.want)
	e.keepSilentNodes()
	return e.want, e.later, e.next
}

// wasUp reports whether the destination was up in the previous evaluation.
func (m Memory) wasUp(key netstate.DestinationKey) bool {
	_, ramping := m.Ramping[key]
	_, finished := m.FullWeight[key]
	return ramping || finished
}

// evaluation holds the state of one Evaluate call.
type evaluation struct {
	desired Desired
	have    netstate.Observation
	memory  Memory
	now     time.Time
	health  Health
	// inKernel has the destinations of nodes, where have has their pods.
	inKernel map[netstate.DestinationKey]netstate.Destination
	// kept has the servers that count as up although they are down, as Overruled or Suspect.
	kept map[netstate.DestinationKey]Cause
	// want, later and next are the results.
	want  netstate.State
	later Memory
	next  time.Duration
}

// evaluateIn asks for another evaluation after delay at the latest.
func (e *evaluation) evaluateIn(delay time.Duration) {
	if e.next == 0 || delay < e.next {
		e.next = delay
	}
}

// condition is a destination's health combined with its presence in the kernel.
type condition uint8

const (
	// unchecked has no check result and is not in the kernel.
	unchecked condition = iota
	// adopted has no check result but is already in the kernel.
	adopted
	// assumedUp has no check result, and is added because of InitiallyUp.
	assumedUp
	down
	up
	// ejected is up according to its checks, but its new connections fail.
	ejected
	// spare is not the chosen server of a floating service.
	spare
)

func (e *evaluation) conditions(statusOf func(health.Probe) health.Status) map[netstate.DestinationKey]condition {
	conditions := make(map[netstate.DestinationKey]condition, len(e.desired.State.Destinations))
	for key := range e.desired.State.Destinations {
		status, initiallyUp := e.healthOf(key, statusOf)
		_, present := e.have.Destinations[key]
		switch {
		case status == health.Down:
			conditions[key] = down
		case status == health.Up:
			conditions[key] = up
		case present:
			conditions[key] = adopted
		case initiallyUp && !e.inheritsGrace(key):
			conditions[key] = assumedUp
		default:
			conditions[key] = unchecked
		}
	}
	return conditions
}

// setWeight adds a destination to the result, ignoring the sorry server.
func (e *evaluation) setWeight(key netstate.DestinationKey, condition condition) {
	destination := e.desired.State.Destinations[key]
	switch condition {
	case up, assumedUp:
		destination.Weight = e.rampWeight(key, destination.Weight)
	case adopted:
		destination.Weight = e.adoptedWeight(key, destination.Weight)
	case ejected:
		if e.later.Ejected[key].OfNode {
			e.rampWeight(key, destination.Weight) // This keeps the progress of its slow start.
		}
		destination.Weight = 0
	case spare:
		destination.Weight = 0
	case down:
		// One director may have seen this server up, while another started after it had failed. Both must get the
		// same table, so a quiesced server is added at weight 0 even if the kernel never had it.
		if !e.quiesces(key) && !e.keepsPlace(key.Service) {
			return
		}
		destination.Weight = 0
	case unchecked:
		if !e.keepsPlace(key.Service) {
			return
		}
		destination.Weight = 0
	}
	e.want.Destinations[key] = destination
}

// quiesces reports whether a destination that is down keeps its connections.
func (e *evaluation) quiesces(key netstate.DestinationKey) bool {
	for _, check := range e.checksOf(key) {
		if check.OnFailure != "" && check.OnFailure != removeAfterGrace && e.health.Status(check.Probe) == health.Down {
			return check.OnFailure == v1alpha1.OnFailureQuiesce
		}
	}
	return e.desired.Policy(key.Service).Quiesce
}

// checksOf returns the checks that decide a destination's weight. It has none while a peer's result applies.
func (e *evaluation) checksOf(key netstate.DestinationKey) []Check {
	if _, followed := e.health.Peer[key]; followed {
		return nil
	}
	return e.desired.Checks[key]
}

// healthOf is CombinedHealth, unless a peer's result applies. A peer reports every server without a weight as down,
// which says nothing about one whose desired weight is 0.
func (e *evaluation) healthOf(key netstate.DestinationKey, statusOf func(health.Probe) health.Status) (status health.Status, initiallyUp bool) {
	switch reported, followed := e.health.Peer[key]; {
	case !followed:
		return e.desired.CombinedHealth(key, statusOf)
	case reported == health.Down && e.desired.State.Destinations[key].Weight > 0:
		return health.Down, false
	default:
		return health.Up, true
	}
}

// CombinedHealth returns the combined status of a destination's checks. An Unready destination is
// down, unless its desired weight is 0.
func (d Desired) CombinedHealth(key netstate.DestinationKey, statusOf func(health.Probe) health.Status) (status health.Status, initiallyUp bool) {
	if _, unready := d.Unready[key]; unready && d.State.Destinations[key].Weight > 0 {
		return health.Down, false
	}
	return CombinedHealth(d.Checks[key], statusOf)
}

// CombinedHealth returns Down if any check is down, otherwise Unknown if any is unknown, otherwise
// Up. For Unknown, initiallyUp reports whether all pending checks are InitiallyUp.
func CombinedHealth(checks []Check, statusOf func(health.Probe) health.Status) (status health.Status, initiallyUp bool) {
	status, initiallyUp = health.Up, true
	for _, check := range checks {
		switch statusOf(check.Probe) {
		case health.Up:
		case health.Down:
			return health.Down, false
		case health.Unknown:
			status = health.Unknown
			initiallyUp = initiallyUp && check.InitiallyUp
		}
	}
	return status, initiallyUp
}

// Policy returns the policy of a service, or the API defaults if the plan has none.
func (d Desired) Policy(service netstate.ServiceKey) Policy {
	if policy, ok := d.Policies[service]; ok {
		return *policy
	}
	return Policy{DrainTimeout: parsed.DefaultDrainTimeout, Scale: 1, Quorum: 1}
}

// leaveToProxy preserves the kernel's state of proxied services. kube-proxy in ipvs mode programs
// the same IPVS services, and its destinations are recognized by their NAT method.
func (e *evaluation) leaveToProxy() {
	for key, service := range e.have.Services {
		if e.desired.Policy(key).Proxied {
			e.want.Services[key] = service
		}
	}
	for key, destination := range e.have.Destinations {
		if destination.Method == netstate.NAT && e.desired.Policy(key.Service).Proxied {
			e.want.Destinations[key] = destination
			delete(e.later.Draining, key)
		}
	}
}
