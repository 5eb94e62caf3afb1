package plan

import (
	"maps"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Cause is why a real server is or is not in service.
type Cause uint8

// The causes. Those from FailedCheck on are failures.
const (
	// Healthy servers pass their checks. They have no weight if they are drained, or replaced by the sorry server.
	Healthy Cause = iota
	// Ramping servers are in slow start.
	Ramping
	// Spare servers are healthy, but a floating address has chosen another.
	Spare
	// Unchecked servers await the first result of a check.
	Unchecked
	// FailedCheck servers fail a health check, or the check of their node.
	FailedCheck
	// Overruled servers stay in service despite a failed check, because all servers fail and the Policy blames the check.
	Overruled
	// Suspect servers stay in service despite a failed check, because a firewall may drop only the probes.
	Suspect
	// BrokenTunnel servers are behind a tunnel that has failed. They have a weight during a trial, or if no other has.
	BrokenTunnel
	// Unready servers are in Desired.Unready.
	Unready
	// Ejected servers pass their checks, but their new connections fail.
	Ejected
	// SilentNode servers are ejected because their node does not answer.
	SilentNode
	// DownAtPeer servers pass their checks here, but have no weight on the director that this one follows.
	DownAtPeer
)

// Status returns the health of a server with this cause.
func (c Cause) Status() health.Status {
	switch {
	case c >= FailedCheck:
		return health.Down
	case c == Unchecked:
		return health.Unknown
	default:
		return health.Up
	}
}

// Decision is the result of Evaluate for one real server of one service.
type Decision struct {
	Cause Cause
	// Weight is the server's own, also if it shares a destination with the other pods of its node.
	Weight uint32
	// Check is the check that has failed or has no result, if that is the cause.
	Check Check
	// Detail describes an unready or ejected server, and Since is the start of an ejection.
	Detail string
	Since  time.Time
}

// Decisions holds a Decision for each server of an evaluated plan. Healthy servers at their full weight need no memory.
type Decisions struct {
	exceptions map[netstate.DestinationKey]Decision
	// healthy is Memory.FullWeight.
	healthy map[netstate.DestinationKey]netstate.Destination
}

// Of returns the decision for a server of a plan with expanded pods. The plan may be newer than the evaluation, or
// may be held back and have none. A server that Evaluate has not seen is assessed with h, by the same rules.
func (d Decisions) Of(expanded *Desired, key netstate.DestinationKey, h Health) Decision {
	decision, found := d.exceptions[key]
	if found {
		return decision
	}
	if _, healthy := d.healthy[key]; !healthy {
		decision = expanded.assess(key, h)
	}
	if decision.Cause.Status() != health.Down {
		decision.Weight = expanded.State.Destinations[key].Weight
	}
	return decision
}

func (d Decisions) hasWeight(key netstate.DestinationKey) bool {
	if decision, found := d.exceptions[key]; found {
		return decision.Weight > 0
	}
	_, healthy := d.healthy[key]
	return healthy
}

// SameExceptions reports whether two evaluations agree on the servers that are not healthy at their full weight.
func (d Decisions) SameExceptions(other Decisions) bool {
	return maps.Equal(d.exceptions, other.exceptions)
}

// assess returns what a server's readiness and checks imply, regardless of other servers. The first failed check
// decides, so a dead node is not reported as a broken tunnel.
func (d *Desired) assess(key netstate.DestinationKey, h Health) (decision Decision) {
	if why, unready := d.Unready[key]; unready {
		return Decision{Cause: Unready, Detail: why}
	}
	for _, check := range d.Checks[key] {
		switch status := h.Status(check.Probe); {
		case isTunnel(check.Probe) && (status == health.Down || h.OnTrial != nil && h.OnTrial(check.Probe)):
			return Decision{Cause: BrokenTunnel, Check: check}
		case status == health.Down:
			return Decision{Cause: FailedCheck, Check: check}
		case status == health.Unknown && decision.Cause == Healthy:
			decision = Decision{Cause: Unchecked, Check: check}
		}
	}
	return decision
}

// recordDecisions needs the final weight of each pod, so it directly precedes collapsePods.
func (e *evaluation) recordDecisions(conditions map[netstate.DestinationKey]condition) {
	e.later.Decisions = Decisions{exceptions: map[netstate.DestinationKey]Decision{}, healthy: e.later.FullWeight}
	for key, condition := range conditions {
		if decision := e.decide(key, condition); decision.Cause != Healthy || decision.Weight == 0 {
			e.later.Decisions.exceptions[key] = decision
		}
	}
}

func (e *evaluation) decide(key netstate.DestinationKey, c condition) (decision Decision) {
	weight := e.want.Destinations[key].Weight
	kept, isKept := e.kept[key]
	_, followed := e.health.Peer[key]
	// Most servers are up by their own checks, whose results need not be read again.
	if c != up || weight == 0 || isKept || followed || slices.ContainsFunc(e.desired.Checks[key], checksTunnel) {
		decision = e.desired.assess(key, e.health)
	}
	_, ramping := e.later.Ramping[key]
	switch ejection := e.later.Ejected[key]; {
	case decision.Cause == FailedCheck && isKept && weight > 0:
		decision.Cause = kept
	case c == ejected && decision.Cause.Status() != health.Down:
		decision = Decision{Cause: Ejected, Detail: ejection.Cause, Since: ejection.Since}
		if ejection.OfNode {
			decision.Cause = SilentNode
		}
	case decision.Cause != Healthy:
	case c == down && followed:
		decision.Cause = DownAtPeer
	case c == spare:
		decision.Cause = Spare
	case ramping:
		decision.Cause = Ramping
	}
	decision.Weight = weight
	return decision
}

func checksTunnel(check Check) bool { return isTunnel(check.Probe) }
