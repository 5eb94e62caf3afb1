package app

import (
	"context"
	"errors"
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/realserver"
)

// withLocalClients calls fn with the routing for the local clients of some VIPs.
func withLocalClients(host hostKernel, vips []netip.Addr, fn func(*routetable.LocalClients) error) error {
	clients, err := routetable.NewLocalClients(host.namespace, vips)
	if err != nil {
		return err
	}
	return errors.Join(fn(clients), clients.Close())
}

// forwardLocalClients runs before the VIPs are added to lo, so that no client reaches the local server meanwhile.
func forwardLocalClients(ctx context.Context, host hostKernel, vips []netip.Addr) error {
	if len(vips) == 0 {
		return nil
	}
	state, err := host.Observe(ctx)
	if err != nil {
		return err
	}
	// A VIP may be the host's own address by mistake, and a rule for it would send the host's connections to itself
	// elsewhere. Reconciler.SetUp would notice that too late, so conflicts are checked here as well.
	if conflicts := realserver.Conflicts(vips, state); len(conflicts) > 0 {
		return errors.New(strings.Join(conflicts, "; "))
	}
	return withLocalClients(host, vips, func(c *routetable.LocalClients) error { return c.Prepare(ctx) })
}

// pruneLocalClients undoes forwardLocalClients for all other VIPs. It runs after they have left lo.
func pruneLocalClients(ctx context.Context, host hostKernel, keep []netip.Addr) error {
	return withLocalClients(host, keep, func(c *routetable.LocalClients) error { return c.Prune(ctx) })
}

// readLocalClientsStatus adds the local clients, if they are forwarded, to a status.
func readLocalClientsStatus(ctx context.Context, host hostKernel, status *realserver.Status) error {
	err := withLocalClients(host, nil, func(c *routetable.LocalClients) (err error) {
		status.Forwarded, err = c.Forwarded()
		return err
	})
	if err != nil || len(status.Forwarded) == 0 {
		return err
	}
	return withLocalClients(host, status.Forwarded, func(c *routetable.LocalClients) (err error) {
		status.ClientProblems, err = c.Problems(ctx)
		return err
	})
}
