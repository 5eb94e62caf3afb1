package conditions

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// FilterFailure returns the reason and the message for a reverse path filter, or the zero Failure for none.
func FilterFailure(filter telemetry.Filter) Failure {
	switch {
	case filter == telemetry.Filter{}:
		return Failure{}
	case filter.OnlyLocalClients:
		return Failure{v1alpha1.ReasonLocalClientsFiltered, filter.Message}
	default:
		return Failure{v1alpha1.ReasonReversePathFiltered, filter.Message}
	}
}

// withFilters applies the worst reverse path filter among the VirtualServer's services to a readiness that is True.
// A director's own clients do not make it False, because many sites have none.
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
	case !worst.OnlyLocalClients:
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
