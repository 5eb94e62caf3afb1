package service

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// defaultAffinity is Kubernetes' default timeout for session affinity.
const defaultAffinity = 10800 * time.Second

// serverName returns the name of a Service's VirtualServer for an address. It is deterministic, so
// a Service that is restored from a backup finds its VirtualServer again.
func serverName(service string, addr netip.Addr) string {
	return service + "-" + strings.NewReplacer(":", "-", ".", "-").Replace(addr.StringExpanded())
}

// desiredServer returns the VirtualServer of a Service for an address and a subset of its ports.
// It has no range that existing lacks.
func (view *serviceView) desiredServer(addr netip.Addr, pool string, ports []ipam.Port, existing []v1alpha1.Port) *v1alpha1.VirtualServer {
	service := view.service
	policy := cmp.Or(service.Spec.ExternalTrafficPolicy, corev1.ServiceExternalTrafficPolicyCluster)
	vs := &v1alpha1.VirtualServer{
		Namespace: service.Namespace, Name: serverName(service.Name, addr),
		Labels:      map[string]string{v1alpha1.LabelService: service.Name},
		Annotations: map[string]string{v1alpha1.AnnotationTrafficPolicy: string(policy)},
		OwnerReferences: []metav1.OwnerReference{{
			APIVersion: "v1", Kind: "Service", Name: service.Name, UID: service.UID, Controller: new(true), BlockOwnerDeletion: new(false),
		}},
		Spec: v1alpha1.VirtualServerSpec{
			DirectorPoolName: pool, Addresses: []v1alpha1.IPAddress{v1alpha1.IPAddress(addr.String())},
			ServiceName: service.Name, Scheduler: v1alpha1.SchedulerWeightedRoundRobin, SourceRanges: sourceRanges(service, addr),
		},
	}
	for _, port := range service.Spec.Ports {
		if slices.Contains(ports, portOf(port)) {
			vs.Spec.Ports = append(vs.Spec.Ports, v1alpha1.Port{
				Name: port.Name, Port: port.Port, Protocol: v1alpha1.Protocol(cmp.Or(port.Protocol, corev1.ProtocolTCP)),
			})
		}
	}
	if service.Spec.SessionAffinity == corev1.ServiceAffinityClientIP {
		timeout := defaultAffinity
		if config := service.Spec.SessionAffinityConfig; config != nil && config.ClientIP != nil && config.ClientIP.TimeoutSeconds != nil {
			timeout = time.Duration(*config.ClientIP.TimeoutSeconds) * time.Second
		}
		vs.Spec.Persistence = &v1alpha1.Persistence{Timeout: metav1.Duration{Duration: timeout}, IPv4PrefixLength: 32, IPv6PrefixLength: 128}
	}
	decided := view.decide(pool, view.servers[addr])
	vs.Spec.ForwardingMethod, vs.Spec.InternalClients = decided.Method, decided.InternalClients
	if decided.Record != "" {
		vs.Annotations[forwarding.Annotation] = decided.Record
	}
	if view.spreadingPools[pool] && !view.needsRemoval(vs, view.servers[addr]) {
		spread(vs)
	}
	vs.Spec.Egress, _ = annotation.Egress(service, cmp.Or(view.servers[addr], vs).Spec.Egress) // requestOf reports a mistake.
	view.keepRanges(&vs.Spec, existing)
	return vs
}

// portOf formats a port as in an AddressClaim.
func portOf(port corev1.ServicePort) ipam.Port {
	return ipam.Port(fmt.Sprintf("%d/%s", port.Port, cmp.Or(port.Protocol, corev1.ProtocolTCP)))
}

// update copies the fields that the manager owns from desired, and reports whether any changed.
// Fields that users add, such as health checks, stay. Package balancing sets those that the Service declares.
func update(vs, desired *v1alpha1.VirtualServer) (differs bool) {
	before := vs.DeepCopy()
	if vs.Labels == nil {
		vs.Labels = map[string]string{}
	}
	vs.Labels[v1alpha1.LabelService] = desired.Labels[v1alpha1.LabelService]
	vs.OwnerReferences = desired.OwnerReferences
	vs.Spec.Ports = desired.Spec.Ports
	vs.Spec.ServiceName = desired.Spec.ServiceName
	vs.Spec.Persistence = desired.Spec.Persistence
	vs.Spec.SourceRanges = desired.Spec.SourceRanges
	vs.Spec.ForwardingMethod = desired.Spec.ForwardingMethod
	vs.Spec.InternalClients = desired.Spec.InternalClients
	for _, name := range []string{forwarding.Annotation, v1alpha1.AnnotationTrafficPolicy} {
		if value, found := desired.Annotations[name]; found {
			metav1.SetMetaDataAnnotation(&vs.ObjectMeta, name, value)
		}
	}
	vs.Spec.Egress = desired.Spec.Egress
	updateScheduler(vs, desired)
	return !equality.Semantic.DeepEqual(before, vs)
}

// serverState returns the allocator's view of a Service's VirtualServer for an address.
func serverState(vs *v1alpha1.VirtualServer, addr netip.Addr) ipam.Server {
	state := ipam.Server{Announced: announcingDirector(vs, addr) != ""}
	if owner := metav1.GetControllerOf(vs); owner != nil {
		state.Owner = owner.UID
	}
	for _, port := range vs.Spec.Ports {
		// Tenants can edit ranges. One port above the limit is enough to have the list rewritten.
		for number := port.Port; number <= max(port.Port, port.EndPort) && len(state.Ports) <= maxPorts; number++ {
			state.Ports = append(state.Ports, ipam.Port(fmt.Sprintf("%d/%s", number, port.Protocol)))
		}
	}
	slices.Sort(state.Ports)
	return state
}

// announcingDirector returns the director that announces an address according to a VirtualServer's
// status, or "". Forwarding does not depend on it.
func announcingDirector(vs *v1alpha1.VirtualServer, addr netip.Addr) string {
	for _, status := range vs.Status.Addresses {
		if status.Address == addr.String() {
			return status.Director
		}
	}
	return ""
}
