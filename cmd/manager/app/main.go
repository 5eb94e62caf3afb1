// Package app has the flags and the wiring of the command manager. addControllers lists its
// controllers; test.go implements "manager test".
package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/lvs-operator/lvs-operator/controllers/directornodes"
	"github.com/lvs-operator/lvs-operator/controllers/service"
	"github.com/lvs-operator/lvs-operator/controllers/servicestatus"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const usage = `manager allocates addresses to Services of type LoadBalancer from the Service ranges of
DirectorPools, and creates a VirtualServer for each Service. It can also choose the nodes that run
directors.

Usage:
  manager [flags]
  manager test --help
  manager apply-crds --help

Exit status: 0 success; 1 failure; 2 usage error.

Flags:
`

// electionID is the name of the leader election Lease.
const electionID = "lvs-manager"

// Main runs the command and exits.
func Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if code, handled := runSubcommand(ctx, args, stdout, stderr); handled {
		return code
	}
	o, err := parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, usage, o.flags.FlagUsages())
		return 0
	case o.version:
		fmt.Fprintln(stdout, version.Line("manager"))
		return 0
	case err != nil:
		o.logFormat.PrintError(stderr, "manager", err)
		return 2
	}
	if err := runManager(ctx, o, stderr); err != nil {
		o.logFormat.PrintError(stderr, "manager", err)
		return 1
	}
	return 0
}

// runManager runs the controllers until ctx is canceled or the Lease is lost.
func runManager(ctx context.Context, o options, stderr io.Writer) error {
	wakeup.CoalesceTimers()
	log := logging.Start(stderr, o.logLevel, o.logFormat)
	api, err := ctrlmanager.Load(o.kubeconfig)
	if err == nil {
		err = api.UseControlPlane(ctx, controlplane.Options{
			VIP: o.controlPlane, HostIP: os.Getenv("HOST_IP"), Log: log,
		})
	}
	if err != nil {
		return err
	}
	// API Priority and Fairness limits the load, so client-side throttling is off.
	api.Config.QPS = -1
	mgr, err := api.NewManager(manager.Options{
		LeaderElection: true, LeaderElectionID: electionID, LeaderElectionNamespace: o.namespace, LeaderElectionReleaseOnCancel: true,
		Cache: service.CacheOptions(),
	})
	if err != nil {
		return err
	}
	if err := addControllers(mgr, o); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return mgr.Start(ctx) })
	group.Go(func() error {
		return listen.Serve(ctx, o.metrics, listen.Metrics("manager", metrics.Registry))
	})
	healthy := func() error { return nil }
	group.Go(func() error { return listen.Serve(ctx, o.health, listen.Health(healthy, healthy)) })
	return group.Wait()
}

// addControllers registers the controllers that the options enable.
func addControllers(mgr manager.Manager, o options) error {
	nodes := snapshot.NewNodeStore()
	services := &service.Controller{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), WithoutClass: o.withoutClass, ExtraClasses: o.extraClasses, EnabledDialects: o.dialects,
		InternalClients: o.internalClients, DefaultMethod: o.forwardingMethod, FollowRanges: o.followRanges,
		Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now, Nodes: nodes, ControlPlane: o.controlPlane.Addr(),
	}
	if err := services.SetupWithManager(mgr); err != nil {
		return err
	}
	counter := &service.Counter{Client: mgr.GetClient(), Services: services, Now: time.Now}
	if err := errors.Join(counter.SetupWithManager(mgr), metrics.Registry.Register(counter)); err != nil {
		return err
	}
	status := &servicestatus.Controller{Client: mgr.GetClient(), Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now}
	if err := status.SetupWithManager(mgr); err != nil {
		return err
	}
	if o.directors > 0 {
		chooser := &directornodes.Controller{
			Client: mgr.GetClient(), Labels: o.directorLabels, Affinity: o.directorAffinity, Count: o.directors, Networks: nodes.Networks,
			Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now, ControlPlane: o.controlPlane.IsValid(), Namespace: o.namespace,
			ExcludedStandby: o.excludedStandby,
		}
		if err := chooser.SetupWithManager(mgr); err != nil {
			return err
		}
	}
	return nil
}
