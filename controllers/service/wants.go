package service

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/claims"
)

// isOurs says whether a Service gets its addresses from us.
func (c *Controller) isOurs(service *corev1.Service) bool {
	return service.DeletionTimestamp == nil && c.asksUs(service)
}

// asksUs is isOurs, also while the Service is being deleted.
func (c *Controller) asksUs(service *corev1.Service) bool {
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer || wishesOf(service, c.Read).ignored {
		return false
	}
	class := service.Spec.LoadBalancerClass
	if class == nil {
		return c.WithoutClass
	}
	return *class == v1alpha1.LoadBalancerClass || slices.Contains(c.ExtraClasses, *class)
}

// reasonTooLong: a Service has more of something than there is room for.
const reasonTooLong = "TooLong"

// What an AddressClaim and a VirtualServer have room for.
const (
	mostPorts = 64
	mostShare = 253
)

// wantsOf returns what a Service wants, and what of it cannot be understood.
func wantsOf(service *corev1.Service, wishes wishes) (claims.Service, []claims.Problem) {
	var problems []claims.Problem
	wants := claims.Service{Holder: claims.Holder{
		Service: client.ObjectKeyFromObject(service), UID: service.UID,
		Share: wishes.share, Range: wishes.named,
	}}
	for _, family := range service.Spec.IPFamilies {
		wants.Families = append(wants.Families, map[corev1.IPFamily]claims.Family{corev1.IPv4Protocol: claims.IPv4, corev1.IPv6Protocol: claims.IPv6}[family])
	}
	for _, port := range service.Spec.Ports {
		wants.Ports = append(wants.Ports, claims.Port(fmt.Sprintf("%d/%s", port.Port, port.Protocol)))
	}
	slices.Sort(wants.Ports)
	if len(wants.Ports) > mostPorts {
		problems = append(problems, claims.Problem{Reason: reasonTooLong, Message: fmt.Sprintf("it has %d ports, of which the first %d are served", len(wants.Ports), mostPorts)})
		wants.Ports = wants.Ports[:mostPorts]
	}
	if len(wants.Share) > mostShare {
		problems = append(problems, claims.Problem{Reason: reasonTooLong, Message: fmt.Sprintf("the key by which it shares an address is longer than %d characters", mostShare)})
		wants.Share = ""
	}
	for text := range strings.SplitSeq(cmp.Or(wishes.addresses, service.Spec.LoadBalancerIP), ",") {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		addr, err := netip.ParseAddr(text)
		if err != nil || addr.Zone() != "" {
			problems = append(problems, claims.Problem{Reason: claims.ReasonAddressNotAllowed, Message: fmt.Sprintf("%q is no IP address", text)})
			continue
		}
		if !addr.IsUnspecified() { // 0.0.0.0 asks for any.
			wants.Asked = append(wants.Asked, addr.Unmap())
		}
	}
	wants.Before = slices.Concat(parseList(service.Annotations[v1alpha1.AnnotationAssignedAddresses]), ingress(service))
	return wants, problems
}

// parseList reads addresses with commas between them; what is none is passed over.
func parseList(text string) []netip.Addr {
	var addrs []netip.Addr
	for part := range strings.SplitSeq(text, ",") {
		if addr, err := netip.ParseAddr(strings.TrimSpace(part)); err == nil {
			addrs = append(addrs, addr.Unmap())
		}
	}
	return addrs
}

// ingress returns the addresses in a Service's status, whoever wrote them.
func ingress(service *corev1.Service) []netip.Addr {
	var addrs []netip.Addr
	for _, of := range service.Status.LoadBalancer.Ingress {
		addrs = append(addrs, parseList(of.IP)...)
	}
	return addrs
}

// given returns the addresses in a Service's status that the manager wrote, which it marks by their ipMode.
// What another load balancer wrote stays until directors announce the address.
func (of *objects) given() []netip.Addr {
	var addrs []netip.Addr
	for _, entry := range of.service.Status.LoadBalancer.Ingress {
		for _, addr := range parseList(entry.IP) {
			if entry.IPMode != nil && *entry.IPMode == of.ipMode(addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}
