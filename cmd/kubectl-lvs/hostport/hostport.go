// Package hostport finds the pods whose host port can take connections to a VIP's port, for kubectl lvs check
// and why. Start with NewFinder. conflict.go decides, without I/O.
//
// The CNI plugin portmap translates a host port for every local destination, and a VIP is a local address of each
// director. The guard hides packets for IPVS from all NAT rules, but not those that it leaves to kube-proxy. In
// iptables mode, kube-proxy's rules precede portmap's. In nftables mode, the two have the same priority, and
// portmap's usually run first. If kube-proxy handles only internal clients, the director itself keeps such a port in IPVS.
package hostport

import (
	"cmp"
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Finder lists the pods of a director's node once, and only if a host port could affect a VIP there. It is not safe for concurrent use.
type Finder struct {
	api       client.Reader
	directors []v1alpha1.Director
	pools     []v1alpha1.DirectorPool
	pods      map[string][]corev1.Pod
	gap       string
}

// NewFinder returns a Finder that has read nothing yet. It assumes that a pool which is missing from pools has the guard.
func NewFinder(api client.Reader, directors []v1alpha1.Director, pools []v1alpha1.DirectorPool) *Finder {
	return &Finder{api: api, directors: directors, pools: pools, pods: map[string][]corev1.Pod{}}
}

// Gap returns the reason why the results so far are incomplete, or "".
func (f *Finder) Gap() string { return f.gap }

// Find returns the conflicts of one of cluster.SpecPorts.
func (f *Finder) Find(ctx context.Context, vs *v1alpha1.VirtualServer, port *telemetry.Port) (conflicts []Conflict) {
	unguarded := slices.ContainsFunc(f.pools, func(pool v1alpha1.DirectorPool) bool {
		return pool.Name == vs.Spec.DirectorPoolName && pool.Spec.Guard == v1alpha1.GuardDisabled
	})
	for i := range f.directors {
		d := &f.directors[i]
		if path, exposed := pathOf(&vs.Spec, d.Status.KubeProxyMode, unguarded); exposed && d.Spec.DirectorPoolName == vs.Spec.DirectorPoolName {
			conflicts = append(conflicts, onNode(Conflict{VirtualServer: vs, Node: d.Name, Path: path}, port, f.podsOn(ctx, d.Name))...)
		}
	}
	if len(conflicts) == 0 {
		return nil
	}
	var service corev1.Service
	if vs.Spec.ServiceName != "" {
		// Without the Service, a conflict with one of its own pods is reported too.
		_ = f.api.Get(ctx, client.ObjectKey{Namespace: vs.Namespace, Name: vs.Spec.ServiceName}, &service)
	}
	return slices.DeleteFunc(conflicts, func(c Conflict) bool { return isBackend(c.Pod, vs, service.Spec.Selector) })
}

func (f *Finder) podsOn(ctx context.Context, node string) []corev1.Pod {
	if _, listed := f.pods[node]; !listed {
		var pods corev1.PodList
		err := f.api.List(ctx, &pods, client.MatchingFields{"spec.nodeName": node})
		if err != nil {
			f.gap = cmp.Or(f.gap, "host ports were not checked: "+cluster.Gap(err, "list pods in all namespaces"))
		}
		f.pods[node] = pods.Items
	}
	return f.pods[node]
}
