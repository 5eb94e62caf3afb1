package agent

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	controller "github.com/lvs-operator/lvs-operator/controllers/agent"
	"github.com/lvs-operator/lvs-operator/internal/nodeaddresses"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// cluster connects the agent's node-local parts to the API server.
type cluster struct {
	api     ctrlmanager.API
	options options
	log     *slog.Logger

	pods controller.Agent
	// forwarder is a template. Each controller gets a copy, and so starts without state.
	forwarder controller.Forwarder
	flowCache controller.FlowCache
	repairs   *ctrlmanager.Repairs
	ejector   *podEjector
	egress    egressNode
	addresses *nodeaddresses.Watcher
	changed   wakeup.Signal

	synced atomic.Bool
}

// run restarts the controller after each failure until ctx ends. In between, pods and the node keep
// their last desired state.
func (c *cluster) run(ctx context.Context) {
	c.api.Run(ctx, c.log, func() cache.Options {
		return cache.Options{DefaultTransform: cache.TransformStripManagedFields(), ByObject: controller.CacheOptions(c.options.node)}
	}, c.setup)
}

func (c *cluster) setup(mgr manager.Manager) error {
	reserved := map[netip.Addr]string{}
	for _, addr := range c.api.Addresses(c.options.apiServer) {
		reserved[addr] = "the API server's address"
	}
	forwarder := c.forwarder
	forwarder.Live = mgr.GetAPIReader()
	reconciler := &controller.Controller{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Node: c.options.node, Agent: c.pods, Forwarder: &forwarder,
		Reserved: reserved, Addresses: c.addresses.Addresses, Changed: c.changed, Events: mgr.GetEventRecorder("lvs-realserver"), Now: time.Now,
		OnSynced: func() { c.synced.Store(true) }, FlowCache: c.flowCache,
		ControlPlane: admission.ControlPlane{
			Namespace: cmp.Or(c.options.pod.Namespace, "lvs-operator-system"),
			Address:   c.options.controlPlane.Addr(),
		},
	}
	c.ejector.events.Store(&reconciler.Events)
	own := &v1alpha1.RealServerNode{Name: c.options.node}
	if err := mgr.Add(c.repairs.Events(mgr.GetClient(), reconciler.Events, own)); err != nil {
		return err
	}
	return reconciler.SetupWithManager(mgr)
}

// cleanUp runs the restore functions if no other agent will run on the node. If that cannot be
// determined, it leaves the node configured.
func (c *cluster) cleanUp(restore ...func(context.Context) error) {
	// The caches have stopped and the process's context is canceled.
	ctx, cancel := context.WithTimeout(context.Background(), cleanupTimeout)
	defer cancel()
	api, err := c.api.NewClient()
	if err == nil {
		cleaner := &nodeCleaner{api: api, pod: c.options.pod, node: c.options.node, restore: restore, delay: withdrawalDelay, log: c.log}
		err = cleaner.run(ctx)
	}
	if err != nil {
		c.log.Warn("Failed to clean up the node", "error", err)
	}
}

// alive is the liveness check. It blocks if the pod agent is deadlocked, and does not depend on the
// API server.
func (c *cluster) alive() error {
	_, _ = c.pods.Reports()
	return nil
}

// ready succeeds once the agent has its desired state. It does not depend on the container runtime:
// routed pods work without one, and the RealServerNode reports its absence.
func (c *cluster) ready() error {
	if !c.synced.Load() {
		return errors.New("the desired state has not been read from the API server yet")
	}
	return nil
}
