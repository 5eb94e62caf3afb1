package simulation

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// This file stands in for the controllers of cmd/director, which need a Kubernetes client. Statuses and peers come
// from the same conversions as there.

const (
	// reportInterval is the minimum time between two writes of a status, and between retries.
	reportInterval = time.Second
	// resyncInterval is how often a status is checked without an event.
	resyncInterval = time.Minute
	// cacheSyncTime is how long the caches of a new process take to start.
	cacheSyncTime = 100 * time.Millisecond
)

// nodeObjects is what the API server stores about one node. The Node is ready, as it is within its grace period,
// unless a scenario calls MarkNotReady.
type nodeObjects struct {
	// director is nil until the first status has been written. It is never modified.
	director *v1alpha1.Director
	rank     peers.Rank
	podReady bool
	notReady bool
}

// runControllers joins the pool, and then exchanges statuses and peers until ctx ends.
func (p *process) runControllers(ctx context.Context) {
	pool := p.node.pool
	for p.api.request(ctx, func() error { return nil }) != nil {
		if !wakeup.Sleep(ctx, reportInterval) {
			return
		}
	}
	wakeup.Sleep(ctx, cacheSyncTime)
	p.sockets.Await()
	p.director.Join(pool.settings)
	p.director.SetGossipKeys(pool.keys)
	p.running.Go(func() { p.followPeers(ctx) })
	p.running.Go(func() { wakeup.Run(ctx, p.changed, reportInterval, resyncInterval, func() { p.report(ctx) }) })
	for p.director.Local().Pool == "" {
		if !p.siteChanged.Await(ctx) {
			return
		}
	}
	for _, vip := range pool.VIPs {
		p.director.Plans.Program(plantest.Plan(netstate.Key{Addr: vip}, pool.Servers[0].Addr, pool.Servers[1].Addr))
	}
	p.director.Synced(pool.settings.Name)
}

func (p *process) ListDesired(ctx context.Context) (map[netstate.Key]struct{}, error) {
	desired := map[netstate.Key]struct{}{}
	for _, vip := range p.node.pool.VIPs {
		desired[netstate.Key{Addr: vip}] = struct{}{}
	}
	return desired, p.api.request(ctx, func() error { return nil })
}

// followPeers is the controller director.Peers.
func (p *process) followPeers(ctx context.Context) {
	server := p.api.server
	for ctx.Err() == nil {
		server.mu.Lock()
		own, others := p.node.object.rank, p.node.peers()
		changed, stopped := server.objectsChanged, server.stopped
		server.mu.Unlock()
		if !stopped && p.api.receive(ctx, time.Now()) == nil {
			p.sockets.Await()
			p.director.SetPeers(own, others)
		}
		select {
		case <-ctx.Done():
		case <-changed:
		}
	}
}

// peers returns the other directors. The caller holds the API server's mutex.
func (n *Node) peers() (others []peers.Peer) {
	for _, other := range n.pool.Directors {
		if object := other.object; other != n && object.director != nil {
			peer := peers.FromDirector(object.director)
			peer.Rank = object.rank
			directorReady := meta.IsStatusConditionTrue(object.director.Status.Conditions, v1alpha1.ConditionReady)
			peer.Live = !object.notReady && object.podReady && directorReady
			others = append(others, peer)
		}
	}
	return others
}

// report is the controller director.Reporter. It also reports the pod's readiness, as the kubelet does.
func (p *process) report(ctx context.Context) {
	p.sockets.Await()
	server, object := p.api.server, &p.node.object
	server.mu.Lock()
	stored, wasReady := object.director, object.podReady
	server.mu.Unlock()
	next := &v1alpha1.Director{}
	if stored != nil {
		next = stored.DeepCopy()
	}
	next.Name = p.node.Name
	p.director.KeepAddresses(&next.Status)
	outcome, ready := p.director.Status(), p.director.Ready() == nil
	if outcome.RolePending {
		p.changed.Notify()
		return
	}
	outcome.Director, outcome.Now = next, time.Now()
	status := conditions.Director(outcome)
	if !conditions.DirectorDiffers(next, status) && ready == wasReady {
		return
	}
	next.Status = status
	err := p.api.request(ctx, func() error {
		object.director, object.podReady = next, ready
		broadcast(&server.objectsChanged)
		return nil
	})
	if err != nil {
		p.changed.Notify()
	}
}
