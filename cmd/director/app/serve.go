package app

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"path/filepath"
	"runtime/debug"

	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/inspect"
	"github.com/lvs-operator/lvs-operator/internal/director/repair"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/hits"
	"github.com/lvs-operator/lvs-operator/internal/flowcache/tcfilter"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/nftables/untracked"
	"github.com/lvs-operator/lvs-operator/internal/platform/capability"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
	"github.com/lvs-operator/lvs-operator/internal/telemetry/capture"
	"github.com/lvs-operator/lvs-operator/internal/telemetry/export"
)

// serve runs the director until ctx ends.
func serve(ctx context.Context, o options, stderr io.Writer) error {
	// Without NET_RAW a director would program IPVS and become active, but could not announce a VIP.
	if err := capability.Require(capability.NetRaw, capability.NetAdmin); err != nil {
		return err
	}
	reserveThreads()
	go tuneGC(ctx)
	wakeup.CoalesceTimers()
	log := logging.Start(stderr, o.logLevel, o.logFormat)
	redirectLogrus(log)

	lock, err := checkpoint.Acquire(o.stateDir, o.podUID)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	client, err := kernel.New(netns.Options{Sysctls: o.sysctls, StateDir: o.stateDir})
	if err != nil {
		return fmt.Errorf("connecting to the kernel: %w", err)
	}
	defer func() { _ = client.Close() }()
	client.Guard.Health = listen.OnLoopback(o.health)
	cluster, err := newCluster(ctx, o, client, log)
	if err != nil {
		return err
	}
	repairer := &repair.Repairer{
		Director: director.Repairs{Director: cluster.director}, Delivery: client.Delivery, Verify: cluster.mayTakeOver,
		Node: client, SyncStopped: client.Syncer.SyncStopped,
		Report: cluster.repairs.Report, Log: slog.New(logging.WithoutRepeats(log.Handler())),
	}
	group, ctx := errgroup.WithContext(ctx)
	changes := drift.Watch(ctx, 0, repair.Concerns)
	group.Go(func() error {
		repairer.Run(ctx, changes)
		return nil
	})
	group.Go(func() error { cluster.nat.Run(ctx); return nil })
	group.Go(func() error { cluster.conntrack.Run(ctx); return nil })
	// The director reports its last role change after ctx has ended.
	notifyCtx, stopNotifying := context.WithCancel(context.WithoutCancel(ctx))
	group.Go(func() error { defer stopNotifying(); cluster.director.Run(ctx); return nil })
	delay := &delayedCluster{cluster: cluster}
	// The director above does not wait for these caches, so it elects and announces while the API server is
	// unavailable.
	group.Go(func() error { cluster.api.Run(ctx, log, cluster.cacheOptions, delay.setup); return nil })
	group.Go(func() error {
		cluster.webhook.Run(notifyCtx)
		return nil
	})
	group.Go(func() error { cluster.notifications.Run(notifyCtx); return nil })
	traffic, inspector := liveData(o, cluster, client, log)
	group.Go(func() error {
		return listen.Serve(ctx, o.metrics, listen.Metrics("director", metrics.Registry, traffic))
	})
	group.Go(func() error {
		next := clientsHandler(inspector, cluster.director, client, delay.handler(healthHandler(cluster.director)))
		return listen.Serve(ctx, o.health, liveHandler(traffic.Source, next))
	})
	if err := group.Wait(); err != nil {
		return err
	}
	return cleanupIfRemoved(context.WithoutCancel(ctx), cluster.director, cluster.live, o.node, cluster.installation(cluster.live), log)
}

func liveHandler(source export.Source, next http.Handler) http.Handler {
	next = export.TraceHandler(export.Tracer{Source: source, Capture: capture.Run}, next)
	return export.Handler(source, export.CapacityHandler(capacity, next))
}

func clientsHandler(inspector *inspect.Inspector, d *director.Director, client *kernel.Client, next http.Handler) http.Handler {
	sample := func(ctx context.Context, s telemetry.Selection) (telemetry.Clients, error) {
		return capture.Clients(ctx, s, d.PeerMACs())
	}
	table := inspect.Table{Inspector: inspector, Timeouts: client.IPVS().Timeouts, Read: syncwire.ReadKernelTable}
	return export.ClientsHandler(inspector, sample, export.ConnectionsHandler(table.Connections, next))
}

func liveData(o options, c *cluster, client *kernel.Client, log *slog.Logger) (*export.Collector, *inspect.Inspector) {
	inspector := &inspect.Inspector{
		Node: o.node, Director: vipAdapter{c}, Kernel: client.IPVS(), Dropped: client.Guard.Dropped, Link: c.director.LinkOf,
		TunnelProven: c.director.TunnelProven,
	}
	return &export.Collector{
		Source:   &hits.Source{Source: inspector, AgentDir: filepath.Join(o.stateDir, "agent"), OwnDir: o.stateDir},
		Director: scraped{inspector, c.director}, Buckets: client.IPVS().ConnectionTableSize, MaxSeries: int(o.maxSeries), Log: log,
		SyncScope: c.director.SyncScope,
	}, inspector
}

func capacity() (telemetry.Capacity, error) {
	return inspect.Capacity("/proc", debug.SetMemoryLimit(-1))
}

// cleanup removes what directors left on the node. It also removes the agent's tables and filters, which would
// go stale without an agent. A running agent recreates them.
func cleanup(ctx context.Context, o options, stdout io.Writer) error {
	lock, err := checkpoint.Acquire(o.stateDir, "director cleanup")
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	client, err := kernel.New(netns.Options{Sysctls: o.sysctls, StateDir: o.stateDir})
	if err != nil {
		return fmt.Errorf("connecting to the kernel: %w", err)
	}
	defer func() { _ = client.Close() }()
	for _, remove := range []func(context.Context) error{
		client.Restore, (&lasthop.LastHop{Timeout: netns.DefaultTimeout}).Remove, lasthop.TunnelFilter{Timeout: netns.DefaultTimeout}.Remove,
		lasthop.Counters{Timeout: netns.DefaultTimeout}.Remove, untracked.Tagger{Timeout: netns.DefaultTimeout}.Remove, tcfilter.RemoveAll,
	} {
		if err := remove(ctx); err != nil {
			return fmt.Errorf("cleaning up the node: %w", err)
		}
	}
	if err := checkpoint.NewStore(o.stateDir, slog.Default()).Remove(); err != nil {
		return err
	}
	fmt.Fprintln(stdout, "The node has been restored to its original state.")
	return nil
}

// healthHandler serves the kubelet's probes. Neither depends on the API server, whose outage must
// not restart a director.
func healthHandler(d *director.Director) http.Handler { return listen.Health(d.Alive, d.Ready) }
