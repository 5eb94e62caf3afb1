package agent

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/agent/podtraffic"
	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// repairer passes the controller's requests to the kernel, and repeats the last ones when another
// program undoes them. A reconcile would be too late, because it may be waiting for the API server.
type repairer struct {
	hop     *lasthop.LastHop
	tunnels *routetable.TunnelEnd
	replies *routetable.Replies
	meter   *podtraffic.Meter
	repairs *ctrlmanager.Repairs
	// retry requests a reconcile.
	retry wakeup.Signal

	// mu is held during each request. The other fields are the arguments of the last ones.
	mu              sync.Mutex
	rules           netstate.LastHop
	vips, directors []netip.Addr
	networks        []netip.Prefix
}

// Set implements controller.LastHop.
func (r *repairer) Set(ctx context.Context, rules netstate.LastHop) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rules = rules
	return r.hop.Set(ctx, rules)
}

type repairedTunnels struct{ *repairer }

// Prepare implements controller.Tunnels.
func (r repairedTunnels) Prepare(ctx context.Context, vips, directors []netip.Addr) (map[netip.Addr]uint16, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.vips, r.directors = vips, directors
	return r.tunnels.Prepare(ctx, vips, directors)
}

type repairedReplies struct{ *repairer }

// Prepare implements controller.Replies.
func (r repairedReplies) Prepare(ctx context.Context, networks []netip.Prefix) ([]string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.networks = networks
	return r.replies.Prepare(ctx, networks)
}

// Unnumbered implements controller.Replies.
func (r repairedReplies) Unnumbered() []netip.Prefix {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replies.Unnumbered()
}

// Uplinks implements controller.Replies.
func (r repairedReplies) Uplinks() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replies.Uplinks()
}

func (r repairedReplies) LinkOf(own netip.Addr) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.replies.LinkOf(own)
}

func affectsRules(c drift.Change) bool { return c.Kind == drift.Table && c.Name == lasthop.TableName }

func affectsCounters(c drift.Change) bool {
	return c.Kind == drift.Table && c.Name == lasthop.CountersTableName
}

func concernsAgent(c drift.Change) bool {
	return affectsRules(c) || affectsCounters(c) || routetable.AffectsTunnels(c) || routetable.AffectsReplies(c)
}

func (r *repairer) run(ctx context.Context) {
	for batch := range drift.Watch(ctx, 0, concernsAgent) {
		// The reconcile reports an error that persists.
		if err := r.repair(ctx, batch); err != nil || slices.Contains(batch, drift.Change{Kind: drift.Lost}) {
			r.retry.Notify()
		}
	}
}

func (r *repairer) repair(ctx context.Context, batch []drift.Change) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.rules.Empty() {
		return nil
	}
	var tunnelErr, rulesErr, repliesErr error
	if len(r.vips) > 0 && r.reportAll(batch, routetable.AffectsTunnels) {
		r.tunnels.ReportSettings(r.repairs.Report)
		_, tunnelErr = r.tunnels.Prepare(ctx, r.vips, r.directors)
		r.tunnels.ReportSettings(nil)
	}
	if r.reportAll(batch, affectsRules) {
		// LastHop writes only what differs from its last write, and would find nothing to do.
		r.hop.Invalidate()
		rulesErr = r.hop.Set(ctx, r.rules)
	}
	lostReplyRoutes := len(r.rules.Returning) > 0 && r.reportAll(batch, routetable.AffectsReplies)
	if lostReplyRoutes || slices.Contains(batch, drift.Change{Kind: drift.Setting}) {
		r.replies.ReportSettings(r.repairs.Report)
		_, repliesErr = r.replies.Prepare(ctx, r.networks)
		r.replies.ReportSettings(nil)
	}
	if r.reportAll(batch, affectsCounters) {
		r.meter.Rebuild()
	}
	return errors.Join(tunnelErr, rulesErr, repliesErr)
}

// reportAll reports the matching changes, and returns whether there are any. Most changes of settings
// concern other devices, so those are reported only when they are undone.
func (r *repairer) reportAll(batch []drift.Change, matches func(drift.Change) bool) bool {
	for _, c := range batch {
		if matches(c) && c.Kind != drift.Setting {
			r.repairs.Report(c.String())
		}
	}
	return slices.ContainsFunc(batch, matches)
}
