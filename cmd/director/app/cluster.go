package app

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/features"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	directorcontroller "github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/controllers/virtualserver"
	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/bgp/speaker"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/bgproutes"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts/probe"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/natcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/webhook"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/pipeline"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election/leaseclient"
	"github.com/lvs-operator/lvs-operator/internal/election/timedleases"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/ping"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/controlplane"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// cluster connects a director to the API server. It implements director.Cluster and director.Listener.
type cluster struct {
	options  options
	api      ctrlmanager.API
	director *director.Director
	// plans is the pipeline of that director.
	plans   *pipeline.Manager
	nat     *natcheck.Checker
	leases  timedleases.Client
	repairs *ctrlmanager.Repairs
	// live reads from the API server, bypassing caches.
	live client.Client
	// notifications posts to the pool's spec.notify.url.
	notifications *notify.Sender
	webhook       *webhook.Reporter
	// apiServer lists the known addresses of the API server.
	apiServer []netip.Addr
	// changed wakes the status writers, and siteChanged the planner.
	changed     *wakeup.Set[netstate.Key]
	siteChanged wakeup.Signal
	// mayTakeOver makes the repairer verify the kernel.
	mayTakeOver wakeup.Signal
	// conntrackChanged is notified when the result of conntrack has changed.
	conntrack        *conntrack.Monitor
	conntrackChanged wakeup.Signal
	// planner and nodeLeases belong to the most recently started manager.
	planner    atomic.Pointer[virtualserver.Planner]
	nodeLeases atomic.Pointer[directorcontroller.NodeLeases]
}

func newCluster(ctx context.Context, o options, k *kernel.Client, log *slog.Logger) (*cluster, error) {
	if err := disableWatchList(); err != nil {
		return nil, err
	}
	api, err := ctrlmanager.Load(o.kubeconfig)
	if err == nil {
		err = api.UseControlPlane(ctx, controlplane.Options{
			VIP: o.controlPlane, HostIP: os.Getenv("HOST_IP"), StateDir: o.stateDir, Director: true, Log: log,
		})
	}
	if err != nil {
		return nil, err
	}
	// A takeover updates the status of every VIP. API Priority and Fairness protects other clients.
	api.Config.QPS, api.Config.Burst = 50, 100
	c := &cluster{
		options: o, api: api, notifications: notify.New(log), apiServer: api.Addresses(o.apiServer),
		changed: wakeup.NewSet[netstate.Key](), siteChanged: wakeup.NewSignal(), repairs: ctrlmanager.NewRepairs(log),
		mayTakeOver: wakeup.NewSignal(), conntrackChanged: wakeup.NewSignal(),
	}
	c.conntrack = &conntrack.Monitor{
		Size: func() (int, int, error) { return sysctl.TrackedConnections(o.sysctls) }, Drops: conntrack.Table{}.Drops,
		Changed: c.conntrackChanged.Notify, Log: slog.New(logging.WithoutRepeats(log.Handler())),
	}
	if c.live, err = api.NewClient(); err != nil {
		return nil, err
	}
	c.leases.Leases, err = leaseclient.New(api.Config, o.namespace, state.DefaultLeaseDuration)
	if err != nil {
		return nil, fmt.Errorf("creating the Lease client: %w", err)
	}
	c.webhook = webhook.New(o.node, notified{c}, c.notifications)
	c.director = director.New(c.directorConfig(k, log))
	c.plans = c.director.Plans
	c.nat = natcheck.New(natcheck.Config{
		Node: o.node, Plans: c.plans.Store.TranslatedPlans, Statistics: k.IPVS().Statistics, Reach: c.director.RouteCache.Lookup,
		Changed: func(key netstate.Key) { c.changed.Add(key) },
	})
	return c, nil
}

// bootID returns the ID that the kubelet reports too, or "" if the kernel does not provide it.
func bootID(log *slog.Logger) string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		log.Warn("Failed to read the boot ID; the status will not show a reboot", "error", err)
	}
	return strings.TrimSpace(string(id))
}

func (c *cluster) directorConfig(k *kernel.Client, log *slog.Logger) director.Config {
	o := c.options
	return director.Config{
		Node:      o.node,
		Instance:  o.podUID,
		BootID:    bootID(log),
		Namespace: o.namespace,
		Kernel:    kernelOf(k),
		Network: director.Network{
			Announcer:     announcerFactory(k),
			FailStatic:    k.FailStatic(),
			RefusedRoutes: k.Delivery.Refusals,
			Sync:          handoff.SyncAccess{Open: syncwire.Open, Marks: k.IPVS().Marks(), Transfers: k.Syncer},
			Hosts: hosts.Probes{
				NewPinger:      func() hosts.Pinger { return &ping.Sockets{} },
				TCP:            probe.TCP,
				Delivery:       probe.Delivery,
				RemoteDelivery: probe.RemoteDelivery,
				RenewedAt:      c.nodeRenewedAt,
			},
			Ping:         ping.Probe,
			Drops:        c.conntrack.DroppedSince,
			Handshakes:   k.Guard.Handshakes(),
			ServiceTable: k.IPVS(),
			Statistics:   k.IPVS().Statistics,
		},
		APIServerCheck:        controlplane.NewReadiness(c.api.Config),
		ControlPlane:          o.controlPlane.Addr(),
		Leases:                &c.leases,
		Cluster:               c,
		Listener:              c,
		StateDir:              o.stateDir,
		MayTakeOver:           c.mayTakeOver,
		Gossip:                func(cfg gossip.Config) (peers.Transport, error) { return gossip.New(cfg) },
		KubeProxyExcludesVIPs: o.kubeProxyExcludesVIPs,
		Metrics:               metrics.Registry,
		Log:                   log,
		BGP: func(ctx context.Context, id bgp.Identity, changed func()) (bgproutes.Speaker, error) {
			return speaker.Start(ctx, id, log, changed)
		},
		Removed: func(ctx context.Context) bool {
			return isRemoved(ctx, c.director, c.live, o.node, c.installation(c.live), log)
		},
	}
}

// disableWatchList makes all caches of this process start from a list instead of a stream. A stream
// takes twice as long to decode, and nothing is programmed until the caches have synced.
func disableWatchList() error {
	gates, ok := features.FeatureGates().(interface {
		Set(name features.Feature, enabled bool) error
	})
	if !ok {
		return nil // Another implementation of the feature gates is in control.
	}
	if err := gates.Set(features.WatchListClient, false); err != nil {
		return fmt.Errorf("disabling the WatchListClient feature: %w", err)
	}
	return nil
}

func (c *cluster) cacheOptions() cache.Options {
	return cache.Options{
		DefaultTransform: cache.TransformStripManagedFields(),
		ByObject: map[client.Object]cache.ByObject{
			// These are the directors' pods. Workload pods are in a separate cache.
			&corev1.Pod{}:  {Namespaces: map[string]cache.Config{c.options.namespace: {}}, Transform: ctrlmanager.Transform(snapshot.SlimPod)},
			&corev1.Node{}: {Transform: ctrlmanager.Transform(snapshot.SlimNode)},
			// The status writer compares the managed fields of a Director, so they must stay.
			&v1alpha1.Director{}:     {Transform: func(object any) (any, error) { return object, nil }},
			&v1alpha1.DirectorPool{}: {Transform: cache.TransformStripManagedFields()},
			&corev1.Namespace{}:      {Transform: ctrlmanager.Transform(snapshot.SlimNamespace)},
			&corev1.Secret{}:         directorcontroller.KeysCache(c.options.namespace),
		},
	}
}

// keyEvent is a change in the director that a controller must react to.
type keyEvent = event.TypedGenericEvent[netstate.Key]

// setup adds the controllers to a manager.
func (c *cluster) setup(mgr manager.Manager) error {
	toPlanner := make(chan keyEvent, 1)
	toServerStatus := make(chan keyEvent, 64)
	toDirectorStatus := make(chan keyEvent, 1)
	toAlive := make(chan keyEvent, 1)
	if err := mgr.Add(manager.RunnableFunc(func(ctx context.Context) error {
		c.dispatchChanges(ctx, toPlanner, toServerStatus, toDirectorStatus, toAlive)
		return nil
	})); err != nil {
		return fmt.Errorf("adding the director's event source: %w", err)
	}
	shared, err := virtualserver.NewShared(mgr)
	if err != nil {
		return err
	}
	planner := &virtualserver.Planner{
		Live: c.live, Director: vipAdapter{c}, Shared: shared, SiteChanged: toPlanner,
	}
	recorder := notifyingRecorder{mgr.GetEventRecorder("lvs-director"), c}
	setups := []interface{ SetupWithManager(manager.Manager) error }{
		&directorcontroller.Membership{
			Reader: mgr.GetClient(), Node: c.options.node, Member: member{c}, Installation: c.installation(mgr.GetClient()), Now: time.Now,
			Live: c.installation(c.live),
		},
		&directorcontroller.Peers{
			Reader: mgr.GetClient(), Node: c.options.node, Director: c.director,
		},
		&directorcontroller.GossipKeys{
			Client: mgr.GetClient(), Namespace: c.options.namespace, Director: c.director, Events: recorder,
		},
		&directorcontroller.BGPPasswords{
			Reader: mgr.GetClient(), Live: c.live, Namespace: c.options.namespace, Set: c.director.SetBGPPasswords,
		},
		&directorcontroller.Reporter{
			Client: mgr.GetClient(), Live: c.live, Node: c.options.node, Director: member{c}, Changed: toDirectorStatus,
			ColdPredecessor: c.director.ColdPredecessor, Events: recorder, Now: time.Now,
		},
		&directorcontroller.Alive{
			Client: mgr.GetClient(), Node: c.options.node, Director: vipAdapter{c}, Changed: toAlive, Now: time.Now,
		},
		planner,
		&virtualserver.Reporter{
			Client: mgr.GetClient(), Director: vipAdapter{c}, Busy: c.busy, Changed: toServerStatus,
			Shared: shared, Events: recorder, Now: time.Now,
		},
	}
	for _, s := range setups {
		if err := s.SetupWithManager(mgr); err != nil {
			return fmt.Errorf("adding a controller: %w", err)
		}
	}
	c.planner.Store(planner)
	c.nodeLeases.Store(&directorcontroller.NodeLeases{Cache: mgr.GetClient(), Live: c.live})
	c.siteChanged.Notify()
	own := &v1alpha1.Director{Name: c.options.node}
	return errors.Join(mgr.Add(c.repairs.Events(mgr.GetClient(), recorder, own)), mgr.Add(c.reportFullTable(mgr.GetClient(), recorder)))
}

// busy reports whether status writes must yield to programming or to a Lease renewal.
func (c *cluster) busy() bool { return c.leases.Slow() || c.plans.Busy() }

func (c *cluster) installation(reader client.Reader) directorcontroller.Installation {
	return directorcontroller.Installation{Reader: reader, Namespace: c.options.namespace, PodUID: types.UID(c.options.podUID)}
}

// ListDesired implements director.Cluster.
func (c *cluster) ListDesired(ctx context.Context) (map[netstate.Key]struct{}, error) {
	planner := c.planner.Load()
	if planner == nil {
		return nil, errors.New("nothing has been planned yet")
	}
	return planner.Confirm(ctx)
}

// IsNode implements director.Cluster.
func (c *cluster) IsNode(addr netip.Addr) bool {
	planner := c.planner.Load()
	return planner != nil && planner.Shared.IsNode(addr)
}

// PodRuns implements director.Cluster.
func (c *cluster) PodRuns(pod plan.PodAddress) bool {
	planner := c.planner.Load()
	return planner == nil || planner.Shared.PodRuns(pod)
}

// Workers implements director.Cluster.
func (c *cluster) Workers() []netip.Addr {
	if planner := c.planner.Load(); planner != nil {
		return planner.Shared.Workers()
	}
	return nil
}

func (c *cluster) nodeRenewedAt(ctx context.Context, addr netip.Addr) (time.Time, error) {
	leases := c.nodeLeases.Load()
	if leases == nil {
		return time.Time{}, errors.New("no node has been read yet")
	}
	return leases.RenewedAt(ctx, addr)
}

// StatusChanged wakes the status writers and the webhook.
func (c *cluster) StatusChanged(key netstate.Key) {
	c.changed.Add(key)
	c.webhook.Changed(key.Addr)
}

// SiteChanged wakes the planner.
func (c *cluster) SiteChanged() { c.siteChanged.Notify() }

// Repaired counts a repair, and records an event for it.
func (c *cluster) Repaired(what string) { c.repairs.Report(what) }

// dispatchChanges turns the director's changes into controller events until ctx ends.
func (c *cluster) dispatchChanges(ctx context.Context, toPlanner, toServerStatus, toDirectorStatus, toAlive chan<- keyEvent) {
	// From the director, the zero Key stands for its own status. A controller takes it for all of its objects.
	var thisDirector, all netstate.Key
	send := func(to chan<- keyEvent, key netstate.Key) {
		select {
		case <-ctx.Done():
		case to <- keyEvent{Object: key}:
		}
	}
	var roles []state.Role
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.siteChanged:
			send(toPlanner, all)
			continue
		case <-c.changed.Signal:
		}
		keys := c.changed.Take()
		if _, ok := keys[thisDirector]; ok {
			delete(keys, thisDirector)
			send(toDirectorStatus, all)
			// A peer can die without a change in any role, as a standby does.
			send(toAlive, all)
		}
		if current := c.director.Roles(); !slices.Equal(current, roles) {
			// Everything that only a leader reports must be reconciled again.
			roles = current
			send(toServerStatus, all)
			send(toAlive, all)
		}
		for key := range keys {
			send(toServerStatus, key)
			if slices.Contains(c.director.Gateways(), key.Addr) {
				send(toDirectorStatus, all)
			}
		}
	}
}
