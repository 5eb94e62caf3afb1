package conditions

import (
	"maps"
	"net/netip"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// FilterFailure returns the reason and the message for a reverse path filter, or the zero Failure for none.
func FilterFailure(filter telemetry.Filter) Failure {
	switch {
	case filter == telemetry.Filter{}:
		return Failure{}
	case filter.OnlyLocalClients:
		return Failure{v1alpha1.ReasonLocalClientsFiltered, filter.Message}
	case filter.Uncertain:
		return Failure{v1alpha1.ReasonPossiblyFiltered, filter.Message}
	default:
		return Failure{v1alpha1.ReasonReversePathFiltered, filter.Message}
	}
}

// The API's limits for a RealServerNode's reversePathFilters.
const (
	maxFilters       = 8
	maxFilteredVIPs  = 1024
	maxFilterMessage = 1024
)

// nodeFilters groups VIPs by their filter, the worst first.
func nodeFilters(byVIP map[netip.Addr]telemetry.Filter) (list []v1alpha1.ReversePathFilter) {
	groups := map[telemetry.Filter][]netip.Addr{}
	for vip, filter := range byVIP {
		groups[filter] = append(groups[filter], vip)
	}
	filters := slices.SortedFunc(maps.Keys(groups), telemetry.Filter.Compare)
	for _, filter := range filters[:min(len(filters), maxFilters)] {
		list = append(list, v1alpha1.ReversePathFilter{
			Message:   abbreviate.Text(filter.Message, maxFilterMessage),
			Addresses: texts(sortedSet(groups[filter]), maxFilteredVIPs),
			Reason:    FilterFailure(filter).Reason,
		})
	}
	return list
}

// FiltersOf returns the reverse path filters that an agent reports, by VIP. Their messages name the node.
func FiltersOf(node *v1alpha1.RealServerNode) map[netip.Addr]telemetry.Filter {
	if len(node.Status.ReversePathFilters) == 0 {
		return nil
	}
	byVIP := map[netip.Addr]telemetry.Filter{}
	for _, reported := range node.Status.ReversePathFilters {
		filter := telemetry.Filter{
			Message:   "node " + node.Name + ": " + reported.Message,
			Uncertain: reported.Reason != v1alpha1.ReasonReversePathFiltered,
		}
		for _, text := range reported.Addresses {
			if vip, err := netip.ParseAddr(text); err == nil {
				byVIP[vip] = filter
			}
		}
	}
	return byVIP
}

// withFilters applies the worst reverse path filter among the VirtualServer's services to a readiness that is True.
// A filter that drops only some clients does not make it False, because a site may have none of those.
func (in Outcome) withFilters(ready readiness) readiness {
	var worst telemetry.Filter
	for _, service := range servicesOf(in) {
		address := in.Addresses[service.Key.Addr]
		for _, filter := range []telemetry.Filter{address.Filtered[service.Unmarked()], address.FilteredNodes[service]} {
			if filter.Precedes(worst) {
				worst = filter
			}
		}
	}
	switch failure := FilterFailure(worst); {
	case !failure.isSet() || ready.status != metav1.ConditionTrue:
		return ready
	case worst.DropsAll():
		return notReady(failure.Reason, failure.Message)
	case ready.reason == v1alpha1.ReasonReady:
		return readiness{metav1.ConditionTrue, failure.Reason, failure.Message}
	default:
		return ready
	}
}

// WithFilter adds a reverse path filter to a director's interfaces, unless they have another problem. The
// condition is Unknown, because other directors would rank this one last if it were False.
func (i Interfaces) WithFilter(filter telemetry.Filter) Interfaces {
	if failure := FilterFailure(filter); failure.isSet() && !i.Failure.isSet() {
		i.Failure = failure
		i.Unverified = true
	}
	return i
}
