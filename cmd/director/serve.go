package main

import (
	"context"
	"fmt"
	"io"
	"net/http"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

// serve runs the director until ctx ends.
func serve(ctx context.Context, o options, stderr io.Writer) error {
	go saveMemory(ctx)
	log := logging.Start(stderr, o.logLevel)

	lock, err := checkpoint.Acquire(o.stateDir, o.podUID)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	client, err := kernel.New(kernel.Options{Sysctls: o.sysctls, StateDir: o.stateDir})
	if err != nil {
		return fmt.Errorf("opening the kernel: %w", err)
	}
	defer func() { _ = client.Close() }()
	cluster, err := newCluster(o, client, log)
	if err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	// The director tells of its last change of role after ctx has ended.
	directing, directed := context.WithCancel(context.WithoutCancel(ctx))
	group.Go(func() error { defer directed(); cluster.director.Run(ctx); return nil })
	group.Go(func() error { cluster.run(ctx); return nil })
	group.Go(func() error { cluster.notifications.Run(directing); return nil })
	group.Go(func() error {
		return listen.Serve(ctx, o.metrics, promhttp.HandlerFor(metrics.Registry, promhttp.HandlerOpts{}))
	})
	group.Go(func() error { return listen.Serve(ctx, o.health, healthHandler(cluster.director)) })
	if err := group.Wait(); err != nil {
		return err
	}
	return leaveForGood(context.WithoutCancel(ctx), cluster.director, cluster.live, o.node, cluster.installation(cluster.live), log)
}

// cleanup takes away what directors left on the node, and the agent's table: nobody changes
// that where no agent runs, and one that does writes it again.
func cleanup(ctx context.Context, o options, stdout io.Writer) error {
	lock, err := checkpoint.Acquire(o.stateDir, "director cleanup")
	if err != nil {
		return err
	}
	defer func() { _ = lock.Release() }()
	client, err := kernel.New(kernel.Options{Sysctls: o.sysctls, StateDir: o.stateDir})
	if err != nil {
		return fmt.Errorf("opening the kernel: %w", err)
	}
	defer func() { _ = client.Close() }()
	if err := client.Restore(ctx); err != nil {
		return fmt.Errorf("cleaning the node up: %w", err)
	}
	if err := (&lasthop.LastHop{Timeout: kernel.DefaultTimeout}).Remove(ctx); err != nil {
		return fmt.Errorf("cleaning the node up: %w", err)
	}
	if err := (lasthop.TunnelFilter{Timeout: kernel.DefaultTimeout}).Remove(ctx); err != nil {
		return fmt.Errorf("cleaning the node up: %w", err)
	}
	if err := director.RemoveCheckpoints(o.stateDir); err != nil {
		return err
	}
	fmt.Fprintln(stdout, "The node is as it was found.")
	return nil
}

// healthHandler answers the kubelet's probes. Neither asks the API server: a
// director must not be restarted because that is away.
func healthHandler(d *director.Director) http.Handler { return listen.Health(d.Alive, d.Ready) }
