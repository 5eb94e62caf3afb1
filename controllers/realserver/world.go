package realserver

import (
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// world is all that decides which VIPs the pods of one node are to have, and which connections
// it gives them. What it holds is shared with the cache: it is only read.
type world struct {
	// pods of the node, as the API has them and as plans see them.
	pods    []corev1.Pod
	planned []plan.Pod
	// servers are all VirtualServers.
	servers []v1alpha1.VirtualServer
	// cluster has all that does not depend on the node's pods; site has the node's addresses.
	cluster *snapshot.Cluster
	site    snapshot.Site
	// reserved are addresses that no VIP may be, besides those of nodes; all is what cluster
	// knows with them.
	reserved, all map[netip.Addr]string
	// claims are the AddressClaims by address; read if any VirtualServer was
	// made for one.
	claims map[netip.Addr]*v1alpha1.AddressClaimSpec
	// endpoints, of the Services that VirtualServers of the pods' namespaces name,
	// are those alone that are pods of the node.
	endpoints map[types.NamespacedName][]plan.Endpoint
	// remote are ready pods of the same Services on other nodes.
	remote map[types.NamespacedName][]plan.Endpoint
	// capabilities are those that every live director has.
	capabilities []v1alpha1.Capability
	// snapshots are what components has made of all that.
	snapshots []plan.Snapshot
}

// readWorld reads it all, from a cache or from the API server. PodsOf are what
// narrows a list of pods to those of the node, where the reader has others.
func readWorld(ctx context.Context, reader client.Reader, site snapshot.Site, reserved map[netip.Addr]string, podsOf ...client.ListOption) (*world, error) {
	w := &world{site: site, reserved: reserved}
	var pods corev1.PodList
	if err := list(ctx, reader, &pods, podsOf...); err != nil {
		return nil, fmt.Errorf("listing the pods of the node: %w", err)
	}
	w.pods = pods.Items
	for i := range w.pods {
		w.planned = append(w.planned, snapshot.PlanPod(&w.pods[i]))
	}
	var servers v1alpha1.VirtualServerList
	if err := list(ctx, reader, &servers); err != nil {
		return nil, fmt.Errorf("listing VirtualServers: %w", err)
	}
	w.servers = servers.Items
	var err error
	if w.cluster, err = snapshot.Read(ctx, reader, 0); err != nil {
		return nil, err
	}
	var directors v1alpha1.DirectorList
	if err := list(ctx, reader, &directors); err != nil {
		return nil, fmt.Errorf("listing directors: %w", err)
	}
	w.capabilities = sharedCapabilities(directors.Items)
	w.dropRemoved(ctx, directors.Items)
	if err := w.readHolders(ctx, reader); err != nil {
		return nil, err
	}
	return w, w.readEndpoints(ctx, reader)
}

// dropRemoved takes out the pools that are marked for removal and have no directors any
// more but such as are dead: nobody sends anything for their VIPs. A mark that an earlier
// installation left says nothing of a pool that has directors.
func (w *world) dropRemoved(ctx context.Context, directors []v1alpha1.Director) {
	// The pools are not listed again: one that went meanwhile would stay, and its VIPs would come back.
	for _, pool := range w.cluster.Pools() {
		served := slices.ContainsFunc(directors, func(d v1alpha1.Director) bool {
			return d.Spec.DirectorPoolName == pool.Name && !dead(&d)
		})
		if pool.Annotations[v1alpha1.AnnotationRemoval] != "" && !served {
			w.cluster.Delete(ctx, pool)
		}
	}
}

// sharedCapabilities returns the capabilities of this agent that every live director has too. A
// director without an address has not written its status yet, and forwards nothing.
func sharedCapabilities(directors []v1alpha1.Director) []v1alpha1.Capability {
	return slices.DeleteFunc([]v1alpha1.Capability{v1alpha1.CapabilityServiceDNAT}, func(capability v1alpha1.Capability) bool {
		return slices.ContainsFunc(directors, func(d v1alpha1.Director) bool {
			return !dead(&d) && d.Status.Address+d.Status.IPv6Address != "" && !slices.Contains(d.Status.Capabilities, capability)
		})
	})
}

// bridged returns, in order, the addresses of the node's pods that are on the directors' network.
func (w *world) bridged() []netip.Addr {
	networks := w.networks()
	var addrs []netip.Addr
	for _, pod := range w.planned {
		for _, addr := range pod.Addresses {
			if !pod.HostNetwork && !pod.Finished && slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(addr) }) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}

// networks returns, in order, the networks of the directors that may send to this node.
func (w *world) networks() []netip.Prefix {
	var networks []netip.Prefix
	for _, s := range w.components() {
		networks = append(networks, s.Segment...)
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	return slices.Compact(networks)
}

// madeForService says whether a VirtualServer was made for a Service of type LoadBalancer.
func madeForService(vs v1alpha1.VirtualServer) bool { return vs.Labels[v1alpha1.LabelService] != "" }

// readHolders reads which Services have which addresses.
func (w *world) readHolders(ctx context.Context, reader client.Reader) error {
	if !slices.ContainsFunc(w.servers, madeForService) {
		return nil
	}
	var all v1alpha1.AddressClaimList
	if err := list(ctx, reader, &all); err != nil {
		return fmt.Errorf("listing AddressClaims: %w", err)
	}
	w.claims = make(map[netip.Addr]*v1alpha1.AddressClaimSpec, len(all.Items))
	for i := range all.Items {
		if addr, err := netip.ParseAddr(string(all.Items[i].Spec.Address)); err == nil {
			w.claims[addr] = &all.Items[i].Spec
		}
	}
	return nil
}

func list(ctx context.Context, reader client.Reader, into client.ObjectList, options ...client.ListOption) error {
	return reader.List(ctx, into, append(options, client.UnsafeDisableDeepCopy)...)
}

// dead says that the active director of its pool holds a director for dead.
func dead(director *v1alpha1.Director) bool {
	return meta.IsStatusConditionFalse(director.Status.Conditions, v1alpha1.ConditionAlive)
}

// readEndpoints reads the endpoints of Services that pods of the node may be
// behind.
func (w *world) readEndpoints(ctx context.Context, reader client.Reader) error {
	own := map[types.UID]struct{}{}
	for _, pod := range w.planned {
		own[pod.UID] = struct{}{}
	}
	w.endpoints, w.remote = map[types.NamespacedName][]plan.Endpoint{}, map[types.NamespacedName][]plan.Endpoint{}
	for service := range w.services() {
		var parts discoveryv1.EndpointSliceList
		if err := list(ctx, reader, &parts, client.InNamespace(service.Namespace),
			client.MatchingLabels{discoveryv1.LabelServiceName: service.Name}); err != nil {
			return fmt.Errorf("listing the EndpointSlices of Service %s: %w", service, err)
		}
		for i := range parts.Items {
			for _, endpoint := range snapshot.PlanEndpoints(&parts.Items[i]) {
				if _, mine := own[endpoint.Pod]; mine {
					w.endpoints[service] = append(w.endpoints[service], endpoint)
				} else if endpoint.Ready && endpoint.Pod != "" {
					w.remote[service] = append(w.remote[service], endpoint)
				}
			}
		}
	}
	return nil
}

// services are those that VirtualServers name in namespaces with pods of the
// node.
func (w *world) services() map[types.NamespacedName]struct{} {
	populated := w.populated()
	named := map[types.NamespacedName]struct{}{}
	for i := range w.servers {
		if _, ok := populated[w.servers[i].Namespace]; ok && w.servers[i].Spec.ServiceName != "" {
			named[types.NamespacedName{Namespace: w.servers[i].Namespace, Name: w.servers[i].Spec.ServiceName}] = struct{}{}
		}
	}
	return named
}

// populated are the namespaces that have pods on the node.
func (w *world) populated() map[string]struct{} {
	namespaces := map[string]struct{}{}
	for _, pod := range w.planned {
		namespaces[pod.Name.Namespace] = struct{}{}
	}
	return namespaces
}
