package realserver

import (
	"context"
	"fmt"
	"maps"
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
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
)

// inputs is the cluster state for one reconcile. Its objects are shared with the cache and must
// not be modified.
type inputs struct {
	node      string
	addresses []netip.Prefix
	// extraReserved is Controller.Reserved.
	extraReserved map[netip.Addr]string
	controlPlane  admission.ControlPlane

	// pods and planPods are the node's pods in two forms, with the same indexes.
	pods      []corev1.Pod
	planPods  []plan.Pod
	servers   []v1alpha1.VirtualServer
	directors []v1alpha1.Director
	// cluster holds the state that does not depend on the node's pods.
	cluster *snapshot.Cluster
	// claims is nil unless a VirtualServer was generated for a Service.
	claims map[netip.Addr]*v1alpha1.AddressClaimSpec
	// endpoints are the node's pods, and remote the ready pods of other nodes, by Service.
	endpoints, remote map[types.NamespacedName][]plan.Endpoint
	// capabilities are those that the agent has enabled.
	capabilities []v1alpha1.Capability
	// snapshots is the result of buildSnapshots.
	snapshots []plan.Snapshot
	// poolsRemoved means that no pool is left, as at the end of an uninstallation.
	poolsRemoved bool
}

// read fills in the API objects. The reader must list no pods of other nodes.
func (in *inputs) read(ctx context.Context, reader client.Reader) (err error) {
	var pods corev1.PodList
	if err := list(ctx, reader, &pods); err != nil {
		return fmt.Errorf("listing the node's pods: %w", err)
	}
	for i := range pods.Items {
		in.planPods = append(in.planPods, snapshot.PlanPod(&pods.Items[i]))
	}
	var servers v1alpha1.VirtualServerList
	if err := list(ctx, reader, &servers); err != nil {
		return fmt.Errorf("listing VirtualServers: %w", err)
	}
	if in.cluster, err = snapshot.Read(ctx, reader, 0); err != nil {
		return err
	}
	var directors v1alpha1.DirectorList
	if err := list(ctx, reader, &directors); err != nil {
		return fmt.Errorf("listing Directors: %w", err)
	}
	in.pods = pods.Items
	in.servers = servers.Items
	in.directors = directors.Items
	// Forwarding a range is harmless if a director sends only its first port.
	in.capabilities = append(sharedCapabilities(in.directors), v1alpha1.CapabilityPortRanges, v1alpha1.CapabilityDeliveryProbe)
	in.dropRemovedPools(ctx)
	if err := in.readClaims(ctx, reader); err != nil {
		return err
	}
	if err := in.readEndpoints(ctx, reader); err != nil {
		return err
	}
	in.snapshots = in.buildSnapshots()
	return nil
}

func list(ctx context.Context, reader client.Reader, into client.ObjectList, options ...client.ListOption) error {
	return reader.List(ctx, into, append(options, client.UnsafeDisableDeepCopy)...)
}

// dropRemovedPools drops the pools that are marked for removal and have no live director left. In
// a pool with live directors, the mark may be left over from an earlier installation.
func (in *inputs) dropRemovedPools(ctx context.Context) {
	// A second list could miss a pool that was just deleted. It would then stay in in.cluster, and
	// its VIPs would return to the pods.
	for _, pool := range in.cluster.Pools() {
		live := slices.ContainsFunc(in.directors, func(d v1alpha1.Director) bool {
			return d.Spec.DirectorPoolName == pool.Name && !dead(&d)
		})
		if pool.Annotations[v1alpha1.AnnotationRemoval] != "" && !live {
			in.cluster.Delete(ctx, pool)
		}
	}
	in.poolsRemoved = len(in.cluster.Pools()) == 0
}

// dead reports whether the active director of the pool has declared this director dead.
func dead(director *v1alpha1.Director) bool {
	return meta.IsStatusConditionFalse(director.Status.Conditions, v1alpha1.ConditionAlive)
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

// generatedForService reports whether vs belongs to a Service of type LoadBalancer.
func generatedForService(vs v1alpha1.VirtualServer) bool {
	return vs.Labels[v1alpha1.LabelService] != ""
}

func (in *inputs) readClaims(ctx context.Context, reader client.Reader) error {
	if !slices.ContainsFunc(in.servers, generatedForService) {
		return nil
	}
	var claims v1alpha1.AddressClaimList
	if err := list(ctx, reader, &claims); err != nil {
		return fmt.Errorf("listing AddressClaims: %w", err)
	}
	in.claims = make(map[netip.Addr]*v1alpha1.AddressClaimSpec, len(claims.Items))
	for i := range claims.Items {
		if addr, err := netip.ParseAddr(string(claims.Items[i].Spec.Address)); err == nil {
			in.claims[addr] = &claims.Items[i].Spec
		}
	}
	return nil
}

func (in *inputs) readEndpoints(ctx context.Context, reader client.Reader) error {
	local := map[types.UID]bool{}
	for _, pod := range in.planPods {
		local[pod.UID] = true
	}
	in.endpoints = map[types.NamespacedName][]plan.Endpoint{}
	in.remote = map[types.NamespacedName][]plan.Endpoint{}
	for service := range in.services() {
		var sliceList discoveryv1.EndpointSliceList
		if err := list(ctx, reader, &sliceList, client.InNamespace(service.Namespace),
			client.MatchingLabels{discoveryv1.LabelServiceName: service.Name}); err != nil {
			return fmt.Errorf("listing the EndpointSlices of Service %s: %w", service, err)
		}
		for i := range sliceList.Items {
			for _, endpoint := range snapshot.PlanEndpoints(&sliceList.Items[i]) {
				if local[endpoint.Pod] {
					in.endpoints[service] = append(in.endpoints[service], endpoint)
				} else if endpoint.Ready && endpoint.Pod != "" {
					in.remote[service] = append(in.remote[service], endpoint)
				}
			}
		}
	}
	return nil
}

// services returns the Services that VirtualServers refer to, in namespaces with pods on the node.
func (in *inputs) services() map[types.NamespacedName]struct{} {
	local, services := in.localNamespaces(), map[types.NamespacedName]struct{}{}
	for i := range in.servers {
		if vs := &in.servers[i]; local[vs.Namespace] && vs.Spec.ServiceName != "" {
			services[types.NamespacedName{Namespace: vs.Namespace, Name: vs.Spec.ServiceName}] = struct{}{}
		}
	}
	return services
}

func (in *inputs) localNamespaces() map[string]bool {
	namespaces := map[string]bool{}
	for _, pod := range in.planPods {
		namespaces[pod.Name.Namespace] = true
	}
	return namespaces
}

// buildSnapshots returns one snapshot for each group of VirtualServers that share addresses, if one
// of them can select the node or its pods. The rest of the group matters because an older
// VirtualServer can cause a newer one to be rejected. The snapshots omit the state that only
// directors use, such as excluded nodes and directors that have not started.
func (in *inputs) buildSnapshots() (snapshots []plan.Snapshot) {
	site := snapshot.Site{Node: in.node, Reserved: map[netip.Addr]string{}, ControlPlane: in.controlPlane}
	for _, prefix := range in.addresses {
		site.Reserved[prefix.Addr()] = "an address of node " + in.node
	}
	var reserved map[netip.Addr]string
	local := in.localNamespaces()
	index := indexPods(in.planPods)
	covered := map[types.NamespacedName]bool{}
	for i := range in.servers {
		vs := &in.servers[i]
		if !local[vs.Namespace] && vs.Spec.NodeSelector == nil || !needsAgents(vs) {
			continue
		}
		keys := plan.Keys(vs)
		if covered[client.ObjectKeyFromObject(vs)] || len(keys) == 0 {
			continue
		}
		group := in.cluster.WithoutWorkloads(site, vs.Spec.DirectorPoolName, keys[0])
		for j := range group.VirtualServers {
			covered[client.ObjectKeyFromObject(&group.VirtualServers[j])] = true
		}
		if reserved == nil {
			reserved = maps.Clone(group.Reserved)
			maps.Copy(reserved, in.extraReserved)
		}
		s := plan.Snapshot{
			Key: keys[0], VirtualServers: group.VirtualServers, Pool: group.Pool, NamespaceLabels: group.NamespaceLabels,
			Directors: group.Directors, Networks: group.Networks, SecondaryNetworks: group.SecondaryNetworks, Reserved: reserved, AddressClaims: in.claims,
			LocalNode:    plan.LocalNode{ServiceDNAT: slices.Contains(in.capabilities, v1alpha1.CapabilityServiceDNAT)},
			ControlPlane: group.ControlPlane,
		}
		s.Pods, s.Endpoints = index.candidates(s.VirtualServers, in.endpoints), in.endpoints
		if own, found := group.NodeObjects.Servers[in.node]; found {
			s.NodeObjects.Servers = map[string]plan.Pod{in.node: own}
		}
		snapshots = append(snapshots, s)
	}
	return snapshots
}

// directorNetworks returns the sorted networks of the directors that may send to this node.
func (in *inputs) directorNetworks() (networks []netip.Prefix) {
	for _, s := range in.snapshots {
		networks = append(append(networks, s.Networks...), s.SecondaryNetworks...)
	}
	slices.SortFunc(networks, netip.Prefix.Compare)
	return slices.Compact(networks)
}

// podAddressesIn returns the sorted addresses of the node's pods that are in one of the networks.
func (in *inputs) podAddressesIn(networks []netip.Prefix) (addrs []netip.Addr) {
	for _, pod := range in.planPods {
		for _, addr := range pod.Addresses {
			if !pod.HostNetwork && !pod.Finished && slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(addr) }) {
				addrs = append(addrs, addr)
			}
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs)
}
