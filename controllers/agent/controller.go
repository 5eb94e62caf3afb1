// Package agent is the controller of the agent, which turns the pods of one node into real
// servers. Start with Controller.Reconcile. It reads the inputs, and then runs four parts in order:
//   - vipSyncer assigns VIPs to the pods that receive traffic by direct routing.
//   - Forwarder programs the node to forward traffic to its other pods (the last hop).
//   - statusWriter publishes the result in the node's RealServerNode.
//   - gateWriter sets the readiness gates of pods that wait for their VIPs.
package agent

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/agent/podstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

const (
	// resyncInterval is how often the controller reconciles when no event arrives.
	resyncInterval = time.Minute
	// startupGracePeriod is how long a new agent may take to inspect the pods. Until then the
	// status that the previous agent wrote remains valid.
	startupGracePeriod = 10 * time.Second
)

// Agent configures the network namespaces of the node's pods. pods.Agent implements it.
type Agent interface {
	// SetDesired replaces the list of pods that need VIPs. Other VIPs are removed after their
	// linger time. Nothing is removed before the first call.
	SetDesired([]podstate.Pod)
	// Reports returns the state of each pod that needs or has VIPs. An error means that the
	// container runtime is unavailable, and that the reports may be stale or missing.
	Reports() ([]podstate.Report, error)
	// ManagedNamespaces counts the network namespaces that have changes to undo. The count is
	// unknown until the agent has adopted the state of its predecessor.
	ManagedNamespaces() (count int, known bool)
}

// Controller reconciles one node. It is the only writer of the node's RealServerNode and of the
// readiness gates of its pods. All events map to one request, because a node has few pods and the
// result for one pod depends on the others.
type Controller struct {
	// Client reads from a cache configured with CacheOptions. Live bypasses the cache.
	Client    client.Client
	Live      client.Reader
	Node      string
	Agent     Agent
	Forwarder *Forwarder
	// FlowCache is nil if it is disabled.
	FlowCache FlowCache
	// Reserved describes addresses that cannot be VIPs, besides those of nodes and directors.
	Reserved     map[netip.Addr]string
	ControlPlane admission.ControlPlane
	// Addresses returns the node's own addresses in order of preference, or none while they are unknown.
	Addresses func() []netip.Prefix
	// Changed triggers a reconcile. Signal it when a result of Agent, Addresses or Health changes.
	Changed <-chan struct{}
	Events  events.EventRecorder
	Now     func() time.Time
	// OnSynced is called whenever the agent has a desired state computed from synced caches.
	OnSynced func()

	// startupEnd is the end of startupGracePeriod, which begins with the first desired state.
	startupEnd time.Time
	vips       vipSyncer
	watches    deferredWatches
	vipsInUse  vipSet
	cluster    clusterCache
}

// Reconcile configures the pods and the node, and then publishes their state. A failure of one of
// these steps does not skip the others.
func (c *Controller) Reconcile(ctx context.Context, _ reconcile.Request) (reconcile.Result, error) {
	if err := c.watches.startNeeded(ctx, c.Client); err != nil {
		return reconcile.Result{}, err
	}
	cluster, err := c.cluster.get(ctx, c.Client, c.Now())
	if err != nil {
		return reconcile.Result{}, err
	}
	in, err := c.read(ctx, c.Client, cluster)
	if err != nil {
		return reconcile.Result{}, err
	}
	c.vipsInUse.update(in.snapshots)
	desired, observed := desiredVIPs(in), observe(c.Agent)
	vipsWait, vipsErr := c.vips.sync(ctx, c.Agent, desired, observed, c.readLive, c.Now())
	if c.startupEnd.IsZero() {
		c.startupEnd = c.Now().Add(startupGracePeriod)
	}
	c.OnSynced()
	forwardWait, forwardErr := c.Forwarder.sync(ctx, c.Client, in, c.readLive, c.startupEnd)

	state := nodeState{desired: c.vips.applied, observed: observed, starting: c.Now().Before(c.startupEnd)}
	state.outcome = c.Forwarder.outcome()
	if c.FlowCache != nil {
		c.FlowCache.SetDesired(desiredFlowCache(in, c.Forwarder.last.applied))
		state.outcome.FlowCache = c.FlowCache.Status()
	}
	state.outcome.Addresses, state.outcome.Now = in.addresses, c.Now()
	state.outcome.Namespaces, state.namespacesKnown = c.Agent.ManagedNamespaces()
	// The status is written even if a step above has failed. It lists only what is in the kernel, and directors
	// need it to avoid the pods that are affected.
	writeErr := statusWriter{client: c.Client, events: c.Events, node: c.Node}.write(ctx, state)
	if writeErr == nil {
		// Directors learn of a pod from the status, so it is written before the pod becomes ready.
		gates := gateWriter{client: c.Client, live: c.Live, now: c.Now}
		writeErr = gates.writeAll(ctx, in, desired, observed.reports)
	}
	if err := errors.Join(vipsErr, forwardErr, writeErr); err != nil {
		return reconcile.Result{}, err
	}
	wait := soonest(resyncInterval, vipsWait, forwardWait, c.startupEnd.Sub(c.Now()), c.cluster.pools.nextExpiry(c.Now()))
	return reconcile.Result{RequeueAfter: wait}, nil
}

func (c *Controller) read(ctx context.Context, reader client.Reader, cluster clusterInputs) (*inputs, error) {
	addresses, err := c.orderedAddresses(ctx)
	if err != nil {
		return nil, err
	}
	in := &inputs{clusterInputs: cluster, node: c.Node, addresses: addresses, extraReserved: c.Reserved, controlPlane: c.ControlPlane}
	return in, in.read(ctx, reader)
}

// orderedAddresses returns the node's addresses with those first that directors know it by. The status is the only
// record of that choice, so it survives a restart, an upgrade, and an address that was missing during an outage.
func (c *Controller) orderedAddresses(ctx context.Context) ([]netip.Prefix, error) {
	var node v1alpha1.RealServerNode
	if err := c.Client.Get(ctx, types.NamespacedName{Name: c.Node}, &node, client.UnsafeDisableDeepCopy); client.IgnoreNotFound(err) != nil {
		return nil, fmt.Errorf("reading RealServerNode %s: %w", c.Node, err)
	}
	current := c.Addresses()
	var reported []netip.Prefix
	for _, text := range node.Status.Addresses {
		prefix, err := netip.ParsePrefix(text)
		// A floating host address comes first while the node's own is absent, but must not stay there.
		isOwnNetwork := func(own netip.Prefix) bool { return !own.IsSingleIP() && own.Contains(prefix.Addr()) }
		floats := prefix.IsSingleIP() && slices.ContainsFunc(current, isOwnNetwork)
		if err == nil && !floats {
			reported = append(reported, prefix)
		}
	}
	return topology.KeepChoices(current, reported), nil
}

// liveReader reads the inputs from the API server, bypassing the cache.
type liveReader func(context.Context) (*inputs, error)

func (c *Controller) readLive(ctx context.Context) (*inputs, error) {
	reader := cachelessReader{c.Live, c.Node}
	cluster, err := readCluster(ctx, reader)
	if err != nil {
		return nil, err
	}
	return c.read(ctx, reader, cluster)
}

// observedPods is the result of Agent.Reports, indexed by pod.
type observedPods struct {
	reports    map[types.UID]podstate.Report
	runtimeErr error
}

func observe(agent Agent) observedPods {
	reports, err := agent.Reports()
	observed := observedPods{reports: make(map[types.UID]podstate.Report, len(reports)), runtimeErr: err}
	for _, report := range reports {
		observed.reports[types.UID(report.UID)] = report
	}
	return observed
}

// soonest returns the shortest positive duration, or 0 if there is none.
func soonest(waits ...time.Duration) (shortest time.Duration) {
	for _, wait := range waits {
		if wait > 0 && (shortest == 0 || wait < shortest) {
			shortest = wait
		}
	}
	return shortest
}
