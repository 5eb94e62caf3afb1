// Package ctrlmanager sets up controller-runtime for the director, the agent and the manager.
//
// Start with Load. A program that exits when its controllers fail then calls API.NewManager. A
// program that must keep forwarding traffic while the API server is unavailable calls API.Run.
package ctrlmanager

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/kubeconfig"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// restartDelay is the pause between the failure of a manager and the start of the next one.
const restartDelay = 5 * time.Second

// API creates clients and managers for one API server.
type API struct {
	// Config may be adjusted, for example its rate limit, before the first client is created.
	Config *rest.Config
	// Scheme has the built-in types and those of lvs-operator.
	Scheme *runtime.Scheme
	// controlPlane is the VIP of the API server, if the operator serves it.
	controlPlane netip.Addr
}

// Load reads a kubeconfig file, or the pod's service account if path is empty. It does not contact
// the API server.
func Load(path string) (API, error) {
	restConfig, err := kubeconfig.Load(path)
	if err != nil {
		return API{}, err
	}
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		return API{}, fmt.Errorf("registering API types: %w", err)
	}
	return API{Config: restConfig, Scheme: scheme}, nil
}

// UseControlPlane routes the requests of all later clients by a controlplane.Router, if o.VIP is set. The
// Router outlives ctx, because programs use the API server while they exit. A director does not wait for the
// first choice, because it must resume from its checkpoint.
func (a *API) UseControlPlane(ctx context.Context, o controlplane.Options) error {
	if !o.VIP.IsValid() {
		return nil
	}
	a.controlPlane = o.VIP.Addr()
	router, err := controlplane.NewRouter(a.Config, o)
	if err != nil {
		return err
	}
	nodes, err := a.NewClient()
	if err != nil {
		return err
	}
	if !o.Director {
		router.Choose(ctx)
	}
	go router.Run(context.WithoutCancel(ctx), nodes)
	return nil
}

// Addresses returns the IP addresses of the API server: that of Config, followed by otherHost.
// Both may be a URL or a bare host. DNS names are skipped, not resolved, and so is our own VIP.
func (a API) Addresses(otherHost string) []netip.Addr {
	var addrs []netip.Addr
	for _, host := range []string{a.Config.Host, otherHost} {
		if u, err := url.Parse(host); err == nil && u.Hostname() != "" {
			host = u.Hostname()
		}
		if addr, err := netip.ParseAddr(host); err == nil && addr != a.controlPlane {
			addrs = append(addrs, addr.Unmap())
		}
	}
	return addrs
}

// NewClient returns a client without a cache.
func (a API) NewClient() (client.WithWatch, error) {
	c, err := client.NewWithWatch(a.Config, client.Options{Scheme: a.Scheme})
	if err != nil {
		return nil, fmt.Errorf("creating the API client: %w", err)
	}
	return c, nil
}

// NewManager returns a manager with a's scheme and without a metrics server. The programs serve
// metrics themselves, so that the endpoint outlives a manager.
func (a API) NewManager(options manager.Options) (manager.Manager, error) {
	options.Scheme, options.Metrics = a.Scheme, server.Options{BindAddress: "0"}
	if options.Cache.NewInformer == nil {
		options.Cache.NewInformer = paging.DefaultSize.NewInformer
	}
	mgr, err := manager.New(a.Config, options)
	if err != nil {
		return nil, fmt.Errorf("creating the controller manager: %w", err)
	}
	return mgr, nil
}

// Run keeps a manager running until ctx is canceled. If the manager or setup fails, Run logs the
// error and starts over after 5 s. It calls cacheOptions and setup once for each manager; setup
// adds the controllers.
func (a API) Run(ctx context.Context, log *slog.Logger, cacheOptions func() cache.Options, setup func(manager.Manager) error) {
	for {
		if err := a.runOnce(ctx, cacheOptions(), setup); err != nil && ctx.Err() == nil {
			log.Error("Controllers stopped; restarting them", "error", err)
		}
		if !wakeup.Sleep(ctx, restartDelay) {
			return
		}
	}
}

func (a API) runOnce(ctx context.Context, cacheOptions cache.Options, setup func(manager.Manager) error) error {
	mgr, err := a.NewManager(manager.Options{
		Controller: config.Controller{
			// Controllers wait for their caches however long the API server is unavailable.
			CacheSyncTimeout: 1000 * time.Hour,
			// Controller names are registered per process, and each restart reuses them.
			SkipNameValidation: new(true),
		},
		Cache:                   cacheOptions,
		GracefulShutdownTimeout: new(time.Second),
	})
	if err != nil {
		return err
	}
	if err := setup(mgr); err != nil {
		return err
	}
	return mgr.Start(ctx)
}

// Transform adapts a typed function to a cache transform. Objects of other types pass unchanged.
func Transform[T any](transform func(T) T) toolscache.TransformFunc {
	return func(object any) (any, error) {
		if typed, ok := object.(T); ok {
			return transform(typed), nil
		}
		return object, nil
	}
}
