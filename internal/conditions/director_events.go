package conditions

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// DirectorEvent returns the event for a changed condition of a Director, or the zero Event if the
// change needs none. before is nil for a new condition. Candidate and KernelAnswers change
// routinely and get no events. For AddressConflict it reports only the end; see ConflictEvents.
func DirectorEvent(before *metav1.Condition, now metav1.Condition) Event {
	bad := now.Status == metav1.ConditionFalse
	switch now.Type {
	case v1alpha1.ConditionAddressConflict:
		if now.Status == metav1.ConditionTrue {
			return Event{}
		}
		bad = false
	case v1alpha1.ConditionConnectionsSynced:
		if now.Reason == v1alpha1.ReasonTransferIncomplete {
			return Event{Type: Warning, Reason: now.Reason, Message: now.Message}
		}
		return Event{}
	case v1alpha1.ConditionReady, v1alpha1.ConditionIPVSAvailable, v1alpha1.ConditionAnnouncementsSeen,
		v1alpha1.ConditionInterfacesReady, v1alpha1.ConditionGatewaysReady, v1alpha1.ConditionRoutesAdvertised, v1alpha1.ConditionTablesMatch:
	default:
		return Event{}
	}
	starting := now.Reason == v1alpha1.ReasonStarting || now.Status == metav1.ConditionUnknown
	wasGood := before == nil || before.Status == metav1.ConditionUnknown
	switch {
	case starting, !bad && wasGood && now.Type != v1alpha1.ConditionReady:
		return Event{}
	case bad:
		return Event{Type: Warning, Reason: now.Reason, Message: now.Message}
	default:
		return Event{Type: Normal, Reason: now.Reason, Message: now.Message}
	}
}

// maxConflictEvents limits the events on a broken network. The condition counts all conflicts.
const maxConflictEvents = 8

// ConflictEvents returns one event for each new pair of VIP and conflicting host.
func ConflictEvents(before, now []Conflict) []Event {
	var all []Event
	for _, conflict := range now {
		if len(all) < maxConflictEvents && !slices.Contains(before, conflict) {
			all = append(all, Event{Type: Warning, Reason: conflict.reason(), Message: conflict.message()})
		}
	}
	return all
}
