// Package repair undoes other programs' changes to a director's node without waiting for the periodic
// audits. It follows the kernel's notifications, and polls what has none. Start with Repairer.Run.
package repair

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// minPollInterval limits the polls that Verify requests.
const minPollInterval = time.Second

// Director performs the repairs that depend on the pool or on a plan. Its methods must not block.
type Director interface {
	// RepairNode prepares the node again and reconciles all VIPs.
	RepairNode()
	InPool() bool
	// RepairSync restarts connection sync. It returns false unless that should be running.
	RepairSync() bool
	// RepairVIP reconciles a VIP. It ignores other addresses.
	RepairVIP(netip.Addr)
	RepairAllVIPs()
	// RepairServices reconciles the VIPs whose IPVS services have changed.
	RepairServices()
	// RepairNeighbors points neighbors to the active directors.
	RepairNeighbors()
}

// Node has the methods of kernel.Client.
type Node interface {
	RepairSettings(ctx context.Context, repaired func(what string)) error
	RepairGuardAndDevice(context.Context) error
	SilenceOtherLinks(context.Context) error
	AnsweredARP() bool
}

// Delivery has the methods of routetable.Delivery.
type Delivery interface {
	Repair(context.Context) error
	Needs(drift.Change) bool
}

// Repairer restores a director's kernel. All exported fields are required.
type Repairer struct {
	Director Director
	Delivery Delivery
	Node     Node
	// SyncStopped is ipvs.Syncer.SyncStopped.
	SyncStopped func(context.Context) bool
	// Verify requests a poll ahead of time.
	Verify <-chan struct{}
	// Report receives the name of each object that is being restored.
	Report func(what string)
	Log    *slog.Logger

	polledAt time.Time
}

// Concerns is the filter for drift.Watch.
func Concerns(c drift.Change) bool {
	return c.Kind == drift.Setting || affectsNode(c) || routetable.AffectsDelivery(c) || mayAffectVIP(c) || mayAttachNetwork(c)
}

// mayAttachNetwork reports whether another interface may now be on a network of the VIPs.
func mayAttachNetwork(c drift.Change) bool { return c.Uplink || c.Kind == drift.Network }

func affectsNode(c drift.Change) bool {
	if c.Kind == drift.Table {
		return c.Name == guard.TableName || strings.HasPrefix(c.Name, failstatic.TablePrefix)
	}
	return c.Kind == drift.Link && c.Name == netstate.DummyLink && c.Removed
}

func mayAffectVIP(c drift.Change) bool {
	return c.Kind == drift.Address || c.Kind == drift.Route && c.RoutingTable == unix.RT_TABLE_LOCAL
}

// Run handles changes until the channel is closed.
func (r *Repairer) Run(ctx context.Context, changes <-chan []drift.Change) {
	tick := time.NewTimer(wakeup.NextTick(drift.PollInterval))
	defer tick.Stop()
	for {
		var err error
		select {
		case batch, open := <-changes:
			if !open {
				return
			}
			err = r.handle(ctx, batch)
		case <-r.Verify:
			if time.Since(r.polledAt) >= minPollInterval {
				err = r.poll(ctx)
			}
		case <-tick.C:
			err = r.poll(ctx)
			tick.Reset(wakeup.NextTick(drift.PollInterval))
		}
		if err != nil && ctx.Err() == nil {
			r.Log.Warn("Failed to repair the node; retrying", "error", err)
		}
	}
}

func (r *Repairer) handle(ctx context.Context, batch []drift.Change) (err error) {
	if !r.Director.InPool() {
		return nil // The director is removing its own state.
	}
	for _, c := range batch {
		lostDelivery := routetable.AffectsDelivery(c) && c.Removed && r.Delivery.Needs(c)
		if affectsNode(c) || lostDelivery {
			r.Report(c.String())
		}
	}
	damaged := slices.ContainsFunc(batch, affectsNode)
	if damaged {
		r.Director.RepairAllVIPs() // This suffices for deleted set elements.
		// RepairNode first inspects the node, which can take a second.
		err = r.Node.RepairGuardAndDevice(ctx)
		r.Director.RepairAllVIPs()
	}
	if damaged || slices.Contains(batch, drift.Change{Kind: drift.Lost}) {
		r.Director.RepairNode()
	}
	for _, c := range batch {
		if mayAffectVIP(c) {
			r.Director.RepairVIP(c.Prefix.Addr())
		}
	}
	if slices.ContainsFunc(batch, routetable.AffectsDelivery) {
		err = errors.Join(err, r.Delivery.Repair(ctx))
	}
	if slices.ContainsFunc(batch, mayAttachNetwork) {
		err = errors.Join(err, r.Node.SilenceOtherLinks(ctx))
	}
	if slices.Contains(batch, drift.Change{Kind: drift.Setting}) {
		err = errors.Join(err, r.Node.RepairSettings(ctx, r.Report))
	}
	return err
}

func (r *Repairer) poll(ctx context.Context) error {
	r.polledAt = time.Now()
	r.Director.RepairServices()
	if r.SyncStopped(ctx) && r.Director.RepairSync() {
		r.Report("the IPVS sync daemons")
	}
	err := r.Node.RepairSettings(ctx, r.Report)
	if r.Node.AnsweredARP() {
		r.Director.RepairNeighbors()
	}
	return err
}
