// Command manager gives Services of type LoadBalancer their addresses. Directors serve them: it
// works by the API server alone, and nothing that is served depends on it.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus/promhttp"
	"github.com/spf13/pflag"
	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/directornodes"
	"github.com/lvs-operator/lvs-operator/controllers/service"
	"github.com/lvs-operator/lvs-operator/controllers/servicestatus"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/platform/kubeconfig"
	"github.com/lvs-operator/lvs-operator/internal/platform/listen"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
)

const usage = `manager gives Services of type LoadBalancer addresses of the DirectorPools' entries that have
some for Services, and makes the VirtualServers by which directors serve them. It can choose the nodes
that directors run on.

Usage:
  manager [flags]
  manager test --help

Exit status: 0 done; 1 failure; 2 misuse.

Flags:
`

// electionID names the Lease of the manager that works; others wait.
const electionID = "lvs-manager"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if code, is := runPart(ctx, args, stdout, stderr); is {
		return code
	}
	o, err := parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, usage, o.flags.FlagUsages())
		return 0
	case err != nil:
		fmt.Fprintf(stderr, "manager: %v\n", err)
		return 2
	}
	if err := serve(ctx, o, stderr); err != nil {
		fmt.Fprintf(stderr, "manager: %v\n", err)
		return 1
	}
	return 0
}

// serve works until ctx ends, or another manager has taken over.
func serve(ctx context.Context, o options, stderr io.Writer) error {
	logging.Start(stderr, o.logLevel)
	config, err := kubeconfig.Load(o.kubeconfig)
	if err != nil {
		return err
	}
	// The API server bounds by its own fairness what that costs others.
	config.QPS = -1
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return fmt.Errorf("setting up the types of the API: %w", err)
	}
	mgr, err := manager.New(config, manager.Options{
		Scheme: scheme, Metrics: server.Options{BindAddress: "0"},
		LeaderElection: true, LeaderElectionID: electionID, LeaderElectionNamespace: o.namespace, LeaderElectionReleaseOnCancel: true,
		Cache: service.Cached(),
	})
	if err != nil {
		return fmt.Errorf("making the manager: %w", err)
	}
	if err := addControllers(mgr, o); err != nil {
		return err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return mgr.Start(ctx) })
	group.Go(func() error {
		return listen.Serve(ctx, o.metrics, promhttp.HandlerFor(metrics.Registry, promhttp.HandlerOpts{}))
	})
	fine := func() error { return nil }
	group.Go(func() error { return listen.Serve(ctx, o.health, listen.Health(fine, fine)) })
	return group.Wait()
}

// addControllers registers the controllers that the options enable.
func addControllers(mgr manager.Manager, o options) error {
	cluster := snapshot.New(&snapshot.Workloads{})
	services := &service.Controller{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), WithoutClass: o.withoutClass, ExtraClasses: o.extraClasses, Read: o.read,
		Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now, Cluster: cluster,
	}
	if err := services.SetupWithManager(mgr); err != nil {
		return err
	}
	if err := (&service.Counter{Client: mgr.GetClient(), Now: time.Now}).SetupWithManager(mgr); err != nil {
		return err
	}
	status := &servicestatus.Controller{Client: mgr.GetClient(), Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now}
	if err := status.SetupWithManager(mgr); err != nil {
		return err
	}
	if o.directors > 0 {
		nodes := &directornodes.Controller{
			Client: mgr.GetClient(), Labels: o.directorLabels, Count: o.directors, Networks: cluster.Networks,
			Events: mgr.GetEventRecorder("lvs-manager"), Now: time.Now,
		}
		if err := nodes.SetupWithManager(mgr); err != nil {
			return err
		}
	}
	return nil
}
