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
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// defaultAffinity is what Kubernetes takes for a Service with session affinity that says no time.
const defaultAffinity = 10800 * time.Second

// serverName is the name of a Service's VirtualServer for an address. A Service that is restored from a
// backup finds its own again.
func serverName(service string, addr netip.Addr) string {
	return service + "-" + strings.NewReplacer(":", "-", ".", "-").Replace(addr.StringExpanded())
}

// serverOf returns the VirtualServer of a Service for an address, with these of its ports.
func serverOf(service *corev1.Service, addr netip.Addr, pool string, ports []ipam.Port) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: service.Namespace, Name: serverName(service.Name, addr),
			Labels: map[string]string{v1alpha1.LabelService: service.Name},
			OwnerReferences: []metav1.OwnerReference{{
				APIVersion: "v1", Kind: "Service", Name: service.Name, UID: service.UID, Controller: new(true), BlockOwnerDeletion: new(false),
			}},
		},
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
	return vs
}

// serverOf is serverOf for the Service as it is delivered.
func (of *objects) serverOf(addr netip.Addr, pool string, ports []ipam.Port) *v1alpha1.VirtualServer {
	vs := serverOf(of.service, addr, pool, ports)
	vs.Spec.ForwardingMethod, _ = methodOf(of.service)
	if of.proxied != "" {
		vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodClusterProxy
	} else if of.besideProxy[pool] {
		vs.Spec.InternalClients = v1alpha1.InternalClientsClusterProxy
	}
	return vs
}

// portOf is a port of a Service as claims have it.
func portOf(port corev1.ServicePort) ipam.Port {
	return ipam.Port(fmt.Sprintf("%d/%s", port.Port, cmp.Or(port.Protocol, corev1.ProtocolTCP)))
}

// update makes a VirtualServer that is there what is wanted, and says whether anything of it was
// otherwise. What users add to it by hand, such as health checks, stays.
func update(vs, wanted *v1alpha1.VirtualServer) (differs bool) {
	before := vs.DeepCopy()
	if vs.Labels == nil {
		vs.Labels = map[string]string{}
	}
	vs.Labels[v1alpha1.LabelService] = wanted.Labels[v1alpha1.LabelService]
	vs.OwnerReferences = wanted.OwnerReferences
	vs.Spec.Ports, vs.Spec.ServiceName, vs.Spec.Persistence = wanted.Spec.Ports, wanted.Spec.ServiceName, wanted.Spec.Persistence
	vs.Spec.SourceRanges = wanted.Spec.SourceRanges
	vs.Spec.ForwardingMethod, vs.Spec.InternalClients = wanted.Spec.ForwardingMethod, wanted.Spec.InternalClients
	return !equality.Semantic.DeepEqual(before, vs)
}

// serving is what a VirtualServer of a Service serves.
func serving(vs *v1alpha1.VirtualServer) (netip.Addr, ipam.Serving, bool) {
	if len(vs.Spec.Addresses) != 1 {
		return netip.Addr{}, ipam.Serving{}, false
	}
	addr, err := netip.ParseAddr(string(vs.Spec.Addresses[0]))
	if err != nil {
		return netip.Addr{}, ipam.Serving{}, false
	}
	var of ipam.Serving
	if owner := metav1.GetControllerOf(vs); owner != nil {
		of.Owner = owner.UID
	}
	for _, port := range vs.Spec.Ports {
		of.Ports = append(of.Ports, ipam.Port(fmt.Sprintf("%d/%s", port.Port, port.Protocol)))
	}
	slices.Sort(of.Ports)
	of.Announced = announcing(vs, addr) != ""
	return addr, of, true
}

// announcing returns which director announces an address of a VirtualServer, by its status; "" if none
// does. It is only passed on to people: what is served does not depend on it.
func announcing(vs *v1alpha1.VirtualServer, addr netip.Addr) string {
	for _, status := range vs.Status.Addresses {
		if status.Address == addr.String() {
			return status.Director
		}
	}
	return ""
}
