package servicestatus

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

// setHandshakesComplete repeats the worst report of the Service's VirtualServers, or removes the condition if
// there is none. It reports whether that is a change.
func setHandshakesComplete(conditions *[]metav1.Condition, o observation, now time.Time) bool {
	worst := ready()
	for i := range o.servers {
		reported := meta.FindStatusCondition(o.servers[i].Status.Conditions, v1alpha1.ConditionHandshakesComplete)
		if reported != nil && severity(*reported) > severity(worst) {
			worst = *reported
		}
	}
	if worst.Status == metav1.ConditionTrue {
		return meta.RemoveStatusCondition(conditions, v1alpha1.ConditionServiceHandshakesComplete)
	}
	worst.Type = v1alpha1.ConditionServiceHandshakesComplete
	worst.ObservedGeneration = o.service.Generation
	worst.LastTransitionTime = metav1.NewTime(now)
	worst.Message = abbreviate.Text(worst.Message, maxMessageBytes)
	return meta.SetStatusCondition(conditions, worst)
}

// handshakeEvent returns the condition and the type of its event if its reason is new, or else an empty type.
// Unknown also gets an event, because kubectl describe omits the conditions of a Service.
func handshakeEvent(old, desired []metav1.Condition) (eventType string, condition *metav1.Condition) {
	before := meta.FindStatusCondition(old, v1alpha1.ConditionServiceHandshakesComplete)
	after := meta.FindStatusCondition(desired, v1alpha1.ConditionServiceHandshakesComplete)
	switch {
	case after == nil, before != nil && before.Reason == after.Reason:
		return "", nil
	case after.Status == metav1.ConditionFalse:
		return corev1.EventTypeWarning, after
	default:
		return corev1.EventTypeNormal, after
	}
}
