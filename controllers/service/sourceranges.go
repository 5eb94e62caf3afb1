package service

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// reasonSourceRanges means that `loadBalancerSourceRanges` is invalid, which blocks all clients, or omits an
// address family, which blocks the clients of that family.
//   - Service AddressReady (False)
//   - Event (Service)
const reasonSourceRanges = "SourceRangesInvalid"

// listedNetworks returns the networks in the source ranges of a Service, which it allows or, with Cilium's annotation, denies.
func listedNetworks(service *corev1.Service) ([]netip.Prefix, error) {
	texts := service.Spec.LoadBalancerSourceRanges
	if len(texts) == 0 {
		texts = strings.SplitN(service.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey], ",", maxRangeEntries+1)
	}
	if len(texts) > maxRangeEntries {
		return nil, errTooManyRanges
	}
	var clients []netip.Prefix
	for _, text := range texts {
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return nil, fmt.Errorf("%.64q is not a valid CIDR", text)
		}
		clients = append(clients, network.Masked())
	}
	slices.SortFunc(clients, netip.Prefix.Compare)
	return slices.Compact(clients), nil
}

// allowedClients returns the addresses from which clients may connect to a Service, by family. It omits the
// families that the source ranges do not name.
func allowedClients(service *corev1.Service) (map[ipam.Family][]v1alpha1.AddressRange, error) {
	networks, err := listedNetworks(service)
	clients := map[ipam.Family][]v1alpha1.AddressRange{}
	for _, network := range networks {
		family := ipam.FamilyOf(network.Addr())
		clients[family] = append(clients[family], v1alpha1.AddressRange(network.String()))
	}
	for _, first := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		family := ipam.FamilyOf(first)
		if len(clients[family]) > 0 && isDenyList(service) {
			if clients[family] = allExcept(clients[family], first); len(clients[family]) == 0 {
				return nil, errors.New("the deny list covers all clients of an address family")
			}
		}
		if len(clients[family]) > maxRanges {
			return nil, errTooManyRanges
		}
	}
	return clients, err
}

func isDenyList(service *corev1.Service) bool {
	return strings.EqualFold(strings.TrimSpace(service.Annotations[ciliumSourcePolicy]), "deny")
}

var errTooManyRanges = fmt.Errorf("more than %d networks of one address family are needed", maxRanges)

// allExcept turns a deny list into the equivalent allow list for the family of addr. As FIRST-LAST ranges, it has at
// most one more entry.
func allExcept(denied []v1alpha1.AddressRange, addr netip.Addr) (allowed []v1alpha1.AddressRange) {
	for _, gap := range iprange.ParseAll(denied).Outside(addr) {
		allowed = append(allowed, v1alpha1.AddressRange(gap.String()))
	}
	return allowed
}

// isClosed reports whether the source ranges of a Service admit no client to an address, because they omit its family.
// A list with a /0, which many charts have by default, is not meant to restrict the other family. Nor is a deny list.
func isClosed(service *corev1.Service, addr netip.Addr) bool {
	clients, _ := listedNetworks(service)
	opens := func(network netip.Prefix) bool { return network.Bits() == 0 || network.Addr().Is4() == addr.Is4() }
	return len(clients) > 0 && !isDenyList(service) && !slices.ContainsFunc(clients, opens)
}

// closedProblems reports the addresses of a Service that admit no client. It is a failure if the Service has no other.
func (view *serviceView) closedProblems() []ipam.Problem {
	var closed []netip.Addr
	for addr := range view.servers {
		if isClosed(view.service, addr) {
			closed = append(closed, addr)
		}
	}
	if len(closed) == 0 {
		return nil
	}
	slices.SortFunc(closed, netip.Addr.Compare)
	all := "::/0"
	if closed[0].Is4() {
		all = "0.0.0.0/0"
	}
	problem := ipam.Problem{Reason: reasonSourceRanges, Message: fmt.Sprintf(
		"loadBalancerSourceRanges has no IPv%d network, so no client can connect to %s; add your clients' networks, or %s to admit all",
		ipam.FamilyOf(closed[0]), formatList(closed), all)}
	if len(closed) < len(view.servers) {
		problem.Severity = ipam.Warning
	}
	return []ipam.Problem{problem}
}

// sourceRanges returns the allowed clients for one address of a Service. An empty result allows all.
func sourceRanges(service *corev1.Service, addr netip.Addr) []v1alpha1.AddressRange {
	if isClosed(service, addr) {
		// The list needs an entry of the address's family, and no packet may have a multicast source. The VIP itself
		// would not do, because it is the source address of processes on a director.
		if addr.Is4() {
			return []v1alpha1.AddressRange{"224.0.0.1"}
		}
		return []v1alpha1.AddressRange{"ff02::1"}
	}
	clients, _ := allowedClients(service) // A Service with invalid ranges has no VirtualServer.
	ranges := clients[ipam.FamilyOf(addr)]
	if slices.Contains(ranges, "0.0.0.0/0") || slices.Contains(ranges, "::/0") {
		return nil
	}
	return ranges
}

// sourceRangeProblem returns why the source ranges of a Service cannot be enforced on that many
// ports, or nil. Such a Service is not forwarded at all, because it would be open to other clients.
func sourceRangeProblem(service *corev1.Service, ports int) *ipam.Problem {
	const consequence = "so no client can connect"
	if _, err := allowedClients(service); err != nil {
		problem := &ipam.Problem{Reason: reasonSourceRanges, Message: fmt.Sprintf("loadBalancerSourceRanges: %v, %s", err, consequence)}
		if errors.Is(err, errTooManyRanges) {
			problem.Reason = reasonTooLong
			problem.Message += "; use fewer ranges"
		}
		return problem
	}
	if excess := tooManyRules(service, ports); excess != "" {
		return &ipam.Problem{Reason: reasonTooLong, Message: excess + ", " + consequence + "; use fewer ranges or ports"}
	}
	return nil
}

// tooManyRules describes how source ranges times ports exceed their limit, or returns "".
func tooManyRules(service *corev1.Service, ports int) string {
	clients, _ := allowedClients(service)
	if ranges := max(len(clients[ipam.IPv4]), len(clients[ipam.IPv6])); ranges*ports > maxRangesTimesPorts {
		return fmt.Sprintf("%d loadBalancerSourceRanges times %d ports exceed the limit of %d", ranges, ports, maxRangesTimesPorts)
	}
	return ""
}
