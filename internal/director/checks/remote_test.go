package checks

import (
	"context"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

// remoteNode is how a node behind a router responds.
type remoteNode struct {
	err   error
	rules Delivery
}

func (n *remoteNode) Check(context.Context, health.Target) (health.Feedback, error) {
	return health.Feedback{}, n.err
}

func TestRemoteNodeNeedsItsRules(t *testing.T) {
	ready := remoteNode{rules: RulesPresent}
	booted := remoteNode{rules: RulesMissing}
	off := remoteNode{err: context.DeadlineExceeded}
	server := netip.MustParseAddrPort("192.0.2.31:7960")
	for name, tc := range map[string]struct {
		states []remoteNode
		server netip.AddrPort
		passes bool
	}{
		"rebooted":                       {[]remoteNode{ready, off, booted}, server, false},
		"rebooted, and the agent runs":   {[]remoteNode{ready, off, booted, ready}, server, true},
		"an agent of an earlier version": {[]remoteNode{ready, off, booted}, netip.AddrPort{}, true},
		"a firewall rejects all probes":  {[]remoteNode{booted, off, booted}, server, true},
	} {
		var node remoteNode
		check := &remoteCheck{alive: &node, probe: func(netip.AddrPort) Delivery { return node.rules }}
		var err error
		for _, node = range tc.states {
			_, err = check.Check(t.Context(), health.Target{Addr: server.Addr(), Server: tc.server})
		}
		if (err == nil) != tc.passes {
			t.Errorf("%s: Check = %v, want it to pass: %t", name, err, tc.passes)
		}
	}
}
