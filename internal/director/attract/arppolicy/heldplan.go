package arppolicy

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// preparationTimeout is how long a free address waits for an agent to prepare a real server. The VIP
// is then programmed anyway, so that its status names the problem. During an installation, the agent
// of a busy node can be tens of seconds behind the directors.
const preparationTimeout = 10 * OccupiedInterval

// heldPlan is the plan of a VIP that an AddressCheck is probing for.
type heldPlan struct {
	desired   plan.Desired
	nextProbe time.Time
	// silent counts consecutive unanswered probes.
	silent int
	// failingSince is zero unless probes are failing.
	failingSince time.Time
	// owner is zero until another host has answered.
	owner ethernet.MAC
	// mustReply is a holder that has answered an echo request to the VIP, or has reported its release.
	mustReply ethernet.MAC
	// linkFailed means that the last attempt ended with ErrLinkFailed.
	linkFailed bool
	// freeSince is zero unless the address is free and the plan only waits for its real servers.
	freeSince time.Time
	// released means that the plan is programmed, and is probed only because it has Holders.
	released bool
}

// update replaces the plan, and reports whether a probe is now due.
func (h *heldPlan) update(desired plan.Desired) (due bool) {
	if !slices.Equal(h.desired.Holders, desired.Holders) {
		h.nextProbe = time.Time{}
		h.silent = 0
		if len(desired.Holders) == 0 && !h.owner.IsZero() {
			h.silent = ReleasedRounds - freeRounds // The owner has reported the release, so it is not merely busy.
			h.mustReply = h.owner
		}
	}
	if !h.freeSince.IsZero() && !awaitsPreparation(desired) {
		h.nextProbe = time.Time{}
	}
	h.desired = desired
	return h.nextProbe.IsZero()
}

// undecided reports whether the probes have no result yet, and can get one.
func (h *heldPlan) undecided() bool {
	return h.owner.IsZero() && !h.linkFailed && h.freeSince.IsZero() && !h.released
}

// record applies the result of a probe, and reports whether the plan may be programmed.
func (h *heldPlan) record(owner ethernet.MAC, err error, now time.Time) (release bool) {
	if h.released && owner.IsZero() {
		h.nextProbe = now.Add(OccupiedInterval)
		return false
	}
	h.released = false
	if !h.advance(owner, err, now) {
		h.freeSince = time.Time{}
		return false
	}
	h.freeSince = cmp.Or(h.freeSince, now)
	h.nextProbe = now.Add(OccupiedInterval)
	return !awaitsPreparation(h.desired) || now.Sub(h.freeSince) >= preparationTimeout
}

// awaitsPreparation reports whether a plan would refuse all connections until an agent has prepared a
// real server. Programming it could cause an outage: no probe finds another load balancer that runs
// on this node or uses BGP, and the guard takes that one's packets away from kube-proxy.
func awaitsPreparation(desired plan.Desired) bool {
	if len(desired.State.Destinations) > 0 {
		return false
	}
	for _, policy := range desired.Policies {
		if policy.Proxied || policy.Sorry.IsValid() {
			return false
		}
	}
	for _, server := range desired.Servers {
		if server.Reason == v1alpha1.ReasonNotPrepared {
			return true
		}
	}
	return false
}

// advance applies the result of a probe, and reports whether the address now counts as free.
func (h *heldPlan) advance(owner ethernet.MAC, err error, now time.Time) (free bool) {
	h.nextProbe, h.linkFailed = now.Add(RoundInterval), errors.Is(err, ErrLinkFailed)
	switch {
	case errors.Is(err, ErrRouted):
		return true
	case errors.Is(err, neighbor.ErrNotReady):
		// Wait indefinitely for a link that is down: nothing can be announced on it.
		return false
	case err != nil:
		h.failingSince = cmp.Or(h.failingSince, now)
		// Probes that keep failing must not block a new VIP forever, so it is programmed unchecked in the end. That
		// does not apply once an owner is known, because the VIP would take that host off the network.
		return h.owner.IsZero() && now.Sub(h.failingSince) >= probeFailureTimeout
	case !owner.IsZero():
		h.owner = owner
		h.silent = 0
		h.nextProbe = now.Add(OccupiedInterval)
	default:
		h.silent++
	}
	h.failingSince = time.Time{}
	return h.owner.IsZero() && h.silent >= freeRounds || h.silent >= ReleasedRounds
}
