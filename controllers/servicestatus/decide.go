package servicestatus

import (
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// settleTime is how long a Service may be unready before it gets a warning. A new Service passes through several
// unready states within a few seconds.
const settleTime = 10 * time.Second

// decision is the result of one evaluation of a Service.
type decision struct {
	// conditions are all conditions of the Service. If write is set, they differ from the stored ones.
	conditions []metav1.Condition
	write      bool
	// eventType is the type of an event that repeats the condition, or empty for no event.
	eventType string
	// warned is the reason of the last warning that no recovery has followed.
	warned string
	// recheck is when to evaluate the Service again even if no object changes, or 0.
	recheck time.Duration
}

// decide determines the write and the event for a Service. Warned is that field of the previous decision.
func decide(o observation, warned string, now time.Time) decision {
	d := decision{conditions: slices.Clone(o.service.Status.Conditions)}
	d.write = setHandshakesComplete(&d.conditions, o, now)
	desired := readyCondition(o)
	if desired == nil {
		d.write = meta.RemoveStatusCondition(&d.conditions, v1alpha1.ConditionServiceReady) || d.write
		d.write = setEgressReady(&d.conditions, o, now) || d.write
		return d
	}
	address := addressCondition(o.service)
	desired.LastTransitionTime = metav1.NewTime(now)
	if desired.Status == metav1.ConditionUnknown && meta.FindStatusCondition(d.conditions, desired.Type) == nil {
		// The allocator is still writing this Service. A write here would make its writes conflict.
		d.recheck = untilSettled(address, now)
		if d.recheck > 0 {
			return d
		}
	}
	d.write = meta.SetStatusCondition(&d.conditions, *desired) || d.write
	d.write = setEgressReady(&d.conditions, o, now) || d.write
	if desired.Status == metav1.ConditionTrue {
		if warned != "" {
			d.eventType = corev1.EventTypeNormal
		}
		return d
	}
	d.warned = warned
	// The allocator records the events for its own reasons.
	if desired.Reason == warned || desired.Reason == address.Reason && desired.Message == address.Message {
		return d
	}
	d.recheck = untilSettled(meta.FindStatusCondition(d.conditions, desired.Type), now)
	if d.recheck == 0 {
		d.eventType, d.warned = corev1.EventTypeWarning, desired.Reason
	}
	return d
}

// untilSettled returns the time left until a condition has had its status for settleTime.
func untilSettled(condition *metav1.Condition, now time.Time) time.Duration {
	return max(0, condition.LastTransitionTime.Add(settleTime).Sub(now))
}
