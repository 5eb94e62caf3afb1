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
)

// reasonSourceRanges means that `loadBalancerSourceRanges` is invalid, so all clients are blocked, or that it omits an
// address family, so the address of that family admits no client.
//   - Service AddressReady (False)
//   - Event (Service)
const reasonSourceRanges = "SourceRangesInvalid"

// allowedClients returns the networks from which clients may connect to a Service. An empty result
// allows all.
func allowedClients(service *corev1.Service) ([]netip.Prefix, error) {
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
	clients = slices.Compact(clients)
	if largestFamily(clients) > maxRanges {
		return nil, errTooManyRanges
	}
	if isDenyList(service) {
		return allExcept(clients)
	}
	return clients, nil
}

func isDenyList(service *corev1.Service) bool {
	return strings.EqualFold(strings.TrimSpace(service.Annotations[ciliumSourcePolicy]), "deny")
}

var errTooManyRanges = fmt.Errorf("more than %d networks of one address family are needed", maxRanges)

// largestFamily returns the number of networks in the address family that has more of them.
func largestFamily(networks []netip.Prefix) int {
	v4 := 0
	for _, network := range networks {
		if network.Addr().Is4() {
			v4++
		}
	}
	return max(v4, len(networks)-v4)
}

// allExcept turns a deny list into the equivalent allow list, for each family that the list names.
func allExcept(denied []netip.Prefix) ([]netip.Prefix, error) {
	var allowed []netip.Prefix
	for _, first := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		all := netip.PrefixFrom(first, 0)
		if !slices.ContainsFunc(denied, all.Overlaps) {
			continue
		}
		rest := subtract(nil, all, denied)
		if len(rest) == 0 {
			return nil, errors.New("the deny list covers all clients of an address family")
		}
		if len(rest) > maxRanges {
			return nil, errTooManyRanges
		}
		allowed = append(allowed, rest...)
	}
	return allowed, nil
}

// subtract appends the parts of a network that no denied network covers. It stops beyond maxRanges.
func subtract(rest []netip.Prefix, network netip.Prefix, denied []netip.Prefix) []netip.Prefix {
	denied = slices.DeleteFunc(slices.Clone(denied), func(d netip.Prefix) bool { return !d.Overlaps(network) })
	if len(denied) == 0 {
		return append(rest, network)
	}
	bits := network.Bits()
	if len(rest) > maxRanges || slices.ContainsFunc(denied, func(d netip.Prefix) bool { return d.Bits() <= bits }) {
		return rest
	}
	bytes := network.Addr().AsSlice()
	bytes[bits/8] |= 0x80 >> (bits % 8)
	upper, _ := netip.AddrFromSlice(bytes)
	rest = subtract(rest, netip.PrefixFrom(network.Addr(), bits+1), denied)
	return subtract(rest, netip.PrefixFrom(upper, bits+1), denied)
}

// isClosed reports whether the source ranges of a Service admit no client to an address, because they omit its family.
// A list with a /0, which many charts have by default, is not meant to restrict the other family. Nor is a deny list.
func isClosed(service *corev1.Service, addr netip.Addr) bool {
	clients, _ := allowedClients(service)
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
	var ranges []v1alpha1.AddressRange
	for _, network := range clients {
		if network.Addr().Is4() != addr.Is4() {
			continue
		}
		if network.Bits() == 0 {
			return nil
		}
		ranges = append(ranges, v1alpha1.AddressRange(network.String()))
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
	if ranges := largestFamily(clients); ranges*ports > maxRangesTimesPorts {
		return fmt.Sprintf("%d loadBalancerSourceRanges times %d ports exceed the limit of %d", ranges, ports, maxRangesTimesPorts)
	}
	return ""
}
