package checks

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/witness"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

const (
	// proofInterval is the time between the delivery probes of a node that answers no echo requests.
	proofInterval = time.Second
	// maxUnanswered consecutive ones make it suspect.
	maxUnanswered = 3

	noAnswer        = "it does not answer"
	errOnlyResolves = health.UnconfirmedError("it has stopped answering probes, although its address still resolves")
)

// nodeCheck passes if a host on the link is alive. If the target has a Server, it is a node that must also have
// the rules that deliver connections to its pods. A change of its neighbor.Presence starts the next attempt.
type nodeCheck struct {
	*Checks
	replies func(netip.AddrPort) bool
}

// Check implements health.Checker.
func (c nodeCheck) Check(_ context.Context, target health.Target) (health.Feedback, error) {
	link := c.linkTo(target.Addr)
	if link == nil {
		return health.Feedback{}, errNoLink
	}
	presence := link.Network.Presence(target.Addr)
	feedback, err := c.probe(link, target, presence)
	reply := witness.Inconclusive
	switch n := c.nodes.get(target); {
	case errors.Is(err, errOnlyResolves):
		reply = witness.Silent
	case presence == neighbor.Alive, err == nil && n.answers && n.unanswered == 0:
		reply = witness.Answers
	}
	if link.Witness != nil && link.Witness(target.Addr, reply) {
		return health.Feedback{}, nil
	}
	return feedback, err
}

// probe returns the result by this director's own evidence.
func (c nodeCheck) probe(link *Link, target health.Target, presence neighbor.Presence) (health.Feedback, error) {
	switch presence {
	case neighbor.Unknown:
		return health.Feedback{}, fmt.Errorf("%w: it has not answered yet", health.ErrInconclusive)
	case neighbor.Absent:
		c.nodes.lost(target)
		if target.Port != 0 {
			return health.Feedback{}, health.UnconfirmedError(noAnswer) // A host may have a static neighbor entry.
		}
		return health.Feedback{}, errors.New(noAnswer)
	default: // A switch may have answered for the node.
	}
	n := c.nodes.get(target)
	defer func() { c.nodes.set(target, n) }()
	if link.Delivers != nil && target.Server.IsValid() {
		origin, _ := link.Origin()
		own := slices.ContainsFunc(origin.Addresses, func(own netip.Prefix) bool { return own.Addr() == target.Addr })
		return n.afterDelivery(presence, link.Delivers(target.Server, own))
	}
	confirm := presence == neighbor.Unresponsive && !n.echoBlocked && target.Port != 0
	if !n.lives(presence, confirm && c.replies(netip.AddrPortFrom(target.Addr, target.Port))) {
		return health.Feedback{}, errOnlyResolves
	}
	return health.Feedback{ValidFor: confirmationInterval}, nil
}

// lives weighs the presence of a host whose address resolves against a TCP probe. Silence counts only for
// a probe that the host has answered before.
func (n *nodeState) lives(presence neighbor.Presence, replied bool) bool {
	switch {
	case presence == neighbor.Alive || replied:
		n.unanswered = 0
		n.echoBlocked = presence == neighbor.Unresponsive
	case presence == neighbor.Unresponsive && !n.echoBlocked:
		n.unanswered = maxUnanswered
	case n.answers:
		n.unanswered++
	}
	return n.unanswered < maxUnanswered
}

// afterDelivery returns the result of a check that included a delivery probe.
func (n *nodeState) afterDelivery(presence neighbor.Presence, result Delivery) (health.Feedback, error) {
	replied := result != Unanswered
	// A suspect may have rebooted, so it must show its rules again.
	n.suspect = !n.lives(presence, replied) || n.suspect && n.answers && !replied
	switch {
	case n.suspect:
		n.passedAt = time.Time{}
		return health.Feedback{}, errOnlyResolves
	case !n.record(result, time.Now()):
		return health.Feedback{}, errNoRules
	case n.failures > 0 || n.unanswered > 0:
		return health.Feedback{}, nil
	case presence != neighbor.Alive && n.answers:
		return health.Feedback{ValidFor: proofInterval}, nil
	default:
		return health.Feedback{ValidFor: confirmationInterval}, nil
	}
}
