package agent

import (
	"context"
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// serviceRemovals delays the removal of services from the last hop, in case the objects that define them are
// missing only for a moment. It never keeps a deleted pod, whose address may pass to a stranger.
type serviceRemovals struct {
	guard removal.Guard
	// since is when the guard's batch began.
	since time.Time
}

// delay adds to next the applied services that may not be removed yet. It returns when to call it again, or 0.
func (r *serviceRemovals) delay(
	ctx context.Context, in *inputs, applied nodeplan.Plan, next *nodeplan.Plan, planLive func() (nodeplan.Plan, error), now time.Time,
) (time.Duration, error) {
	if !r.guard.Pending() {
		r.since = now
	}
	// A pod that has left its Service is a real change, and needs no confirmation. Directors need a moment to stop
	// sending to it, however, so it stays for the first BatchWindow.
	keepUnselected := now.Sub(r.since) < removal.BatchWindow
	kept := in.survivors(applied, *next, keepUnselected)
	removed := pendingRemovals[netstate.ServiceKey]{
		kind:     "services",
		entries:  slices.Collect(maps.Keys(kept.Services)),
		affected: len(kept.Services),
		total:    len(applied.Services),
	}
	removed.listLive = func() (func(netstate.ServiceKey) bool, error) {
		live, err := planLive()
		return func(service netstate.ServiceKey) bool { return len(live.Services[service].Pods) > 0 }, err
	}
	retained, wait, err := removed.retained(ctx, &r.guard, now)
	for _, service := range retained {
		next.CopyService(kept, service)
		if _, tunneled := applied.Tunneled[service.Key.Addr]; tunneled {
			next.Tunneled[service.Key.Addr] = struct{}{}
		}
	}
	if len(retained) > 0 {
		maps.Copy(next.VirtualServers, kept.VirtualServers)
		maps.Copy(next.Pods, kept.Pods)
		maps.Copy(next.Endpoints, kept.Endpoints)
	}
	return wait, err
}

// survivors returns the applied services that next lacks, with those of their pods that still run.
func (in *inputs) survivors(applied, next nodeplan.Plan, keepUnselected bool) nodeplan.Plan {
	kept := nodeplan.New()
	kept.Ports = applied.Ports
	alive := map[servicePod]bool{}
	for key, e := range applied.Endpoints {
		if _, stays := next.Services[key.Service]; stays || !in.runs(e.PodUID) {
			continue
		}
		if keepUnselected || !in.hasLeft(e) {
			alive[servicePod{key.Service, key.Addr}] = true
			kept.Endpoints[key] = e
			kept.Pods[e.PodUID] = struct{}{}
			kept.VirtualServers[e.VirtualServer] = struct{}{}
		}
	}
	for service, backends := range applied.Services {
		backends.Pods = slices.DeleteFunc(slices.Clone(backends.Pods), func(pod netstate.Backend) bool {
			return !alive[servicePod{service, pod.Addr}]
		})
		if len(backends.Pods) > 0 {
			kept.Services[service] = backends
		}
	}
	return kept
}

// runs reports whether a pod still has its addresses.
func (in *inputs) runs(pod types.UID) bool {
	at, exists := in.index.byUID[pod]
	if !exists {
		return plan.IsNodeServer(string(pod))
	}
	return !in.planPods[at].Finished
}

// hasLeft reports whether an endpoint's VirtualServer still exists, and no longer selects its pod.
func (in *inputs) hasLeft(e nodeplan.Endpoint) bool {
	i := slices.IndexFunc(in.servers, func(vs v1alpha1.VirtualServer) bool { return vs.UID == e.VirtualServerUID })
	if i < 0 || plan.IsNodeServer(string(e.PodUID)) {
		return false
	}
	return !slices.ContainsFunc(in.index.candidates(in.servers[i:i+1], in.endpoints), func(pod plan.Pod) bool { return pod.UID == e.PodUID })
}
