package checks

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// remoteCheck passes if a node behind a router is up. If the target has a Server, the node must also
// have the rules that deliver connections to its pods.
type remoteCheck struct {
	alive health.Checker
	probe func(netip.AddrPort) Delivery
	nodes nodeStates
}

// Check implements health.Checker.
func (c *remoteCheck) Check(ctx context.Context, target health.Target) (health.Feedback, error) {
	feedback, err := c.alive.Check(ctx, target)
	if err != nil || !target.Server.IsValid() {
		c.nodes.lost(target)
		return feedback, unconfirmed(err)
	}
	return feedback, c.nodes.verify(target, func() Delivery {
		result := c.probe(target.Server)
		if result == RulesMissing && !c.nodes.get(target).answers {
			return Unanswered // A firewall on the path may reject every probe.
		}
		return result
	})
}

// unconfirmed marks a failure without changing its text. No ARP reply distinguishes a firewall from a dead node.
func unconfirmed(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w%w", err, health.UnconfirmedError(""))
}
