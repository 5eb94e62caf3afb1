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
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// manages reports whether the controller must allocate addresses to a Service.
func (c *Controller) manages(service *corev1.Service) bool {
	return service.DeletionTimestamp == nil && c.matchesClass(service)
}

// matchesClass is like manages, but also true for a Service that is being deleted.
func (c *Controller) matchesClass(service *corev1.Service) bool {
	class := service.Spec.LoadBalancerClass
	switch {
	case service.Spec.Type != corev1.ServiceTypeLoadBalancer:
		return false
	case class != nil && *class == v1alpha1.LoadBalancerClass:
		return true
	case service.Annotations[kubeVIPIgnore] == "true" && slices.Contains(c.EnabledDialects, "kube-vip"):
		return false
	case class == nil:
		return c.WithoutClass
	default:
		// The class of a Service is immutable. Without this, the Services of a replaced load balancer would have to be
		// recreated.
		return slices.Contains(c.ExtraClasses, *class)
	}
}

// requestOf returns the request of a managed Service, and the parts of it that are invalid or have
// no effect. The request is nil if no client may connect.
func requestOf(service *corev1.Service, enabled []string) (*ipam.Service, []ipam.Problem) {
	if problem := sourceRangeProblem(service, 1); problem != nil {
		return nil, []ipam.Problem{*problem}
	}
	request := baseRequest(service)
	if excess := cmp.Or(oversize(service), tooManyRules(service, len(service.Spec.Ports))); excess != "" {
		request.Frozen = true
		message := excess + "; the Service keeps the addresses and ports that it has, and gets no others until you reduce or split it"
		return request, []ipam.Problem{{Reason: reasonTooLong, Message: message}}
	}
	request.External = externalIPs(service)
	o := optionsOf(service, enabled)
	request.Range, request.ForeignRange = o.rangeName.value, o.rangeName.foreign()
	request.Share, request.ForeignShare, request.ShareWith = o.share.value, o.share.foreign(), o.namespaces()
	// Only our own annotations are a request to leave an address that is in no range.
	if o.rangeName.value != "" && !o.rangeName.foreign() || o.share.value != "" && !o.share.foreign() {
		request.Foreign = nil
	}
	var problems []ipam.Problem
	request.Requested, problems = parseRequested(service, o.addresses, request.Families)
	// A Service whose requested address cannot be parsed would look like one that requests none. It must not get an
	// arbitrary address because of a typing error.
	request.Malformed = slices.ContainsFunc(problems, func(p ipam.Problem) bool { return p.Severity == ipam.Failure })
	if len(request.Share) > maxShareKey {
		problems = append(problems, ipam.Problem{Reason: reasonTooLong, Message: fmt.Sprintf("the sharing key is longer than %d characters", maxShareKey)})
		request.Share = ""
	}
	egress, err := annotation.Egress(service, nil)
	if err != nil {
		problems = append(problems, warningf("%v", err))
	}
	if egress != nil || err != nil {
		request.ShareWith = []string{} // Firewalls trust the address, so no other namespace may join.
	}
	return request, append(problems, o.warnings(service, enabled)...)
}

// baseRequest returns the part of a request that does not depend on a Service's own annotations.
func baseRequest(service *corev1.Service) *ipam.Service {
	policy := service.Spec.IPFamilyPolicy
	request := &ipam.Service{
		Holder:  ipam.Holder{Service: client.ObjectKeyFromObject(service), UID: service.UID},
		Created: service.CreationTimestamp.UTC(), Current: ingress(service),
		OneFamilySuffices: policy != nil && *policy == corev1.IPFamilyPolicyPreferDualStack,
	}
	for _, family := range service.Spec.IPFamilies {
		request.Families = append(request.Families, map[corev1.IPFamily]ipam.Family{corev1.IPv4Protocol: ipam.IPv4, corev1.IPv6Protocol: ipam.IPv6}[family])
	}
	for _, port := range service.Spec.Ports {
		request.Ports = append(request.Ports, portOf(port))
	}
	slices.Sort(request.Ports)
	request.Previous = slices.Concat(recordedAddresses(service), request.Current)
	for _, entry := range service.Status.LoadBalancer.Ingress {
		if entry.IPMode == nil || *entry.IPMode != corev1.LoadBalancerIPModeProxy {
			request.Foreign = append(request.Foreign, parseList(entry.IP)...)
		}
	}
	return request
}

// parseRequested returns the addresses that a Service requests by an annotation, or else by spec.loadBalancerIP.
// It reports each kind of problem once, however long the list is. Only text that is no address is a failure.
func parseRequested(service *corev1.Service, from option, families []ipam.Family) (addrs []netip.Addr, problems []ipam.Problem) {
	found := map[string]bool{}
	report := func(kind string, problem ipam.Problem) {
		if !found[kind] {
			found[kind], problems = true, append(problems, problem)
		}
	}
	field := option{"spec.loadBalancerIP", strings.TrimSpace(service.Spec.LoadBalancerIP)}
	from = cmp.Or(from, field)
	for text := range strings.SplitSeq(from.value, ",") {
		text = strings.TrimSpace(text)
		addr, err := netip.ParseAddr(text)
		family := ipam.FamilyOf(addr.Unmap())
		switch {
		case text == "":
		case err != nil || addr.Zone() != "":
			report("invalid", ipam.Problem{Reason: ipam.ReasonAddressNotAllowed, Message: fmt.Sprintf("%.64q in %s is not an IP address", text, from.annotation)})
		case addr.IsUnspecified() && from.annotation == v1alpha1.AnnotationAddresses: // Any address will do.
		case addr.IsUnspecified():
			report("DHCP", warningf("%s in %s is kube-vip's request for DHCP, which is not supported: the address comes from a range", addr, from.annotation))
		case !slices.Contains(families, family):
			report("family", warningf("%s in %s has no effect: spec.ipFamilies lacks IPv%d", addr, from.annotation, family))
		default:
			if from.foreign() && slices.ContainsFunc(addrs, func(other netip.Addr) bool { return ipam.FamilyOf(other) == family }) {
				report("several", warningf("%s lists several IPv%d addresses, but a Service gets one address of each family", from.annotation, family))
			}
			addrs = append(addrs, addr.Unmap())
		}
	}
	if field.value != "" && field.value != from.value && !slices.ContainsFunc(parseList(field.value), func(addr netip.Addr) bool { return slices.Contains(addrs, addr) }) {
		problems = append(problems, warningf("spec.loadBalancerIP is overridden by %s", from.annotation))
	}
	return addrs, problems
}

// recordedAddresses returns the addresses in a Service's annotation of assigned addresses.
func recordedAddresses(service *corev1.Service) []netip.Addr {
	text := service.Annotations[v1alpha1.AnnotationAssignedAddresses]
	if len(text) > maxRecordBytes {
		return nil
	}
	return parseList(text)
}

// parseList parses comma-separated addresses, and skips invalid ones.
func parseList(text string) []netip.Addr {
	var addrs []netip.Addr
	for part := range strings.SplitSeq(text, ",") {
		if addr, err := netip.ParseAddr(strings.TrimSpace(part)); err == nil {
			addrs = append(addrs, addr.Unmap())
		}
	}
	return addrs
}

// ingress returns all addresses in a Service's status, including those of other load balancers.
func ingress(service *corev1.Service) []netip.Addr {
	var addrs []netip.Addr
	for _, entry := range service.Status.LoadBalancer.Ingress {
		addrs = append(addrs, parseList(entry.IP)...)
	}
	return addrs
}

// published returns the addresses in a Service's status that the manager wrote, which it recognizes
// by their ipMode. An entry of another load balancer stays until directors announce the address.
func (view *serviceView) published() []netip.Addr {
	var addrs []netip.Addr
	for _, entry := range view.service.Status.LoadBalancer.Ingress {
		for _, addr := range parseList(entry.IP) {
			if entry.IPMode != nil && *entry.IPMode == view.ipMode(addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs
}
