package agent

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// deletedPools keeps a deleted pool for as long as its directors do. Plans still follow the node's pods meanwhile.
type deletedPools struct {
	last map[string]*v1alpha1.DirectorPool
	// keptUntil has an entry for each deleted pool in last.
	keptUntil map[string]time.Time
}

// restore adds the recently deleted pools to newly read inputs. A pool that was marked for removal gets no grace period.
func (d *deletedPools) restore(ctx context.Context, in *clusterInputs, now time.Time) {
	keptUntil := map[string]time.Time{}
	for name, pool := range d.last {
		deleted := in.cluster.Pool(name) == nil && !slices.Contains(in.markedPools, name)
		until := cmp.Or(d.keptUntil[name], now.Add(removal.PoolGracePeriod))
		if deleted && now.Before(until) && pool.Annotations[v1alpha1.AnnotationRemoval] == "" {
			in.cluster.Set(ctx, pool)
			keptUntil[name] = until
		}
	}
	d.keptUntil = keptUntil
	d.last = map[string]*v1alpha1.DirectorPool{}
	for _, pool := range in.cluster.Pools() {
		d.last[pool.Name] = pool
	}
	in.poolsRemoved = len(d.last) == 0
}

// nextExpiry returns the time until a grace period ends, or 0.
func (d *deletedPools) nextExpiry(now time.Time) (wait time.Duration) {
	for _, until := range d.keptUntil {
		wait = soonest(wait, max(until.Sub(now), time.Nanosecond))
	}
	return wait
}
