package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"net/url"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	controller "github.com/lvs-operator/lvs-operator/controllers/realserver"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/kubeconfig"
	"github.com/lvs-operator/lvs-operator/internal/realserver/pods"
)

// managerPause is the time between the end of a manager and the start of the next.
const managerPause = 5 * time.Second

// keeper is what works in the pods' network namespaces.
type keeper interface {
	Want(pods []pods.Pod)
	Reports() ([]pods.Report, error)
	Kept() (namespaces int, known bool)
}

// addresses tell which addresses the node has.
type addresses interface{ Addresses() []netip.Prefix }

// parts are what the agent is made of, but for what talks to the API server.
type parts struct {
	agent       keeper
	hop         controller.LastHop
	tunnels     controller.TunnelEnd
	replies     controller.Replies
	connections controller.Connections
	health      controller.Health
	own         addresses
	changed     *news
}

// cluster joins an agent with the API server.
type cluster struct {
	parts
	options options
	config  *rest.Config
	scheme  *runtime.Scheme
	log     *slog.Logger
	// handedOver says that the agent was told what is wanted.
	handedOver atomic.Bool
}

func newCluster(o options, of parts, log *slog.Logger) (*cluster, error) {
	restConfig, err := kubeconfig.Load(o.kubeconfig)
	if err != nil {
		return nil, err
	}
	restConfig.QPS, restConfig.Burst = 20, 50
	c := &cluster{parts: of, options: o, config: restConfig, scheme: runtime.NewScheme(), log: log}
	if err := errors.Join(clientgoscheme.AddToScheme(c.scheme), v1alpha1.AddToScheme(c.scheme)); err != nil {
		return nil, fmt.Errorf("setting up the types of the API: %w", err)
	}
	return c, nil
}

// run keeps a manager running until ctx ends. One that fails is made anew: the
// agent goes on with what it was told last.
func (c *cluster) run(ctx context.Context) {
	for {
		if err := c.manage(ctx); err != nil && ctx.Err() == nil {
			c.log.Error("The controller stopped; starting it again", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(managerPause):
		}
	}
}

// manage runs the controller until ctx ends or it fails.
func (c *cluster) manage(ctx context.Context) error {
	skipNames := true
	mgr, err := manager.New(c.config, manager.Options{
		Scheme:  c.scheme,
		Metrics: server.Options{BindAddress: "0"},
		Controller: config.Controller{
			// The controller waits for its caches as long as it takes.
			CacheSyncTimeout:   1000 * time.Hour,
			SkipNameValidation: &skipNames,
		},
		Cache:                   cache.Options{ByObject: controller.CacheOptions(c.options.node)},
		GracefulShutdownTimeout: new(time.Second),
	})
	if err != nil {
		return fmt.Errorf("making a manager: %w", err)
	}
	events := make(chan event.GenericEvent, 1)
	if err := mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		c.changed.forward(ctx, events)
		return nil
	})); err != nil {
		return fmt.Errorf("adding the events of the agent: %w", err)
	}
	reconciler := &controller.Controller{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Node: c.options.node,
		Agent: adapter{c.agent}, LastHop: c.hop, Replies: c.replies,
		Tunnels:     &controller.DirectorTunnels{End: c.tunnels, Client: mgr.GetClient(), Now: time.Now},
		Connections: c.connections, Health: c.health, Prepare: plan.Preparations,
		TracksReplies: func(pod netip.Addr) bool { return kernel.TracksReplies(c.options.sysctls, pod) },
		Reserved:      reserved(c.config.Host, c.options.apiServer),
		Addresses:     c.own.Addresses, Changed: events, Events: mgr.GetEventRecorder("lvs-realserver"), Now: time.Now,
		HandedOver: func() { c.handedOver.Store(true) },
	}
	if err := reconciler.SetupWithManager(mgr); err != nil {
		return fmt.Errorf("adding the controller: %w", err)
	}
	return mgr.Start(ctx)
}

// leave gives the node back by these steps if no other agent will come. Where that cannot be
// found out, all stays for the next one.
func (c *cluster) leave(restore ...func(context.Context) error) {
	// The caches have ended, and so has the context.
	ctx, done := context.WithTimeout(context.Background(), leaveLimit)
	defer done()
	api, err := client.New(c.config, client.Options{Scheme: c.scheme})
	if err == nil {
		going := &leaver{api: api, pod: c.options.pod, node: c.options.node, restore: restore, telling: leaveTelling, log: c.log}
		err = going.leave(ctx)
	}
	if err != nil {
		c.log.Warn("The node is not given back", "error", err)
	}
}

// reserved are the addresses of the API server, as far as they are known.
func reserved(hosts ...string) map[netip.Addr]string {
	all := map[netip.Addr]string{}
	for _, host := range hosts {
		if u, err := url.Parse(host); err == nil && u.Hostname() != "" {
			host = u.Hostname()
		}
		if addr, err := netip.ParseAddr(host); err == nil {
			all[addr.Unmap()] = "the API server's address"
		}
	}
	return all
}

// alive answers if the agent can be asked. The API server has no part in it.
func (c *cluster) alive() error {
	_, _ = c.agent.Reports()
	return nil
}

// ready succeeds once the agent has its desired state. The container runtime has no part in
// it: routed pods are forwarded without one, and the RealServerNode reports its absence.
func (c *cluster) ready() error {
	if !c.handedOver.Load() {
		return errors.New("it is not known yet which pods are to have VIPs")
	}
	return nil
}

// adapter is the agent as its controller sees it.
type adapter struct{ agent keeper }

// Want implements controller.Agent.
func (a adapter) Want(wanted []controller.Pod) {
	all := make([]pods.Pod, len(wanted))
	for i, pod := range wanted {
		all[i] = pods.Pod{UID: string(pod.UID), Namespace: pod.Namespace, Name: pod.Name, HostNetwork: pod.HostNetwork}
		for _, vip := range pod.VIPs {
			all[i].VIPs = append(all[i].VIPs, pods.VIP{Addr: vip.Addr, Linger: vip.Linger})
		}
	}
	a.agent.Want(all)
}

// Kept implements controller.Agent.
func (a adapter) Kept() (namespaces int, known bool) { return a.agent.Kept() }

// Reports implements controller.Agent.
func (a adapter) Reports() ([]controller.Report, error) {
	reports, err := a.agent.Reports()
	all := make([]controller.Report, len(reports))
	for i, report := range reports {
		all[i] = controller.Report{
			UID: types.UID(report.UID), Namespace: report.Namespace, Name: report.Name,
			Sandbox: report.Sandbox, PodAddresses: report.PodAddresses, VIPs: report.VIPs, Problem: report.Problem, OwnStack: report.OwnStack,
		}
	}
	return all, err
}
