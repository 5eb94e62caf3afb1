package conditions

import (
	"net/netip"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// Health returns the health that every overview shows, from the conditions of a VirtualServer or of one port.
func Health(all []metav1.Condition) telemetry.Health {
	for _, kind := range []string{
		v1alpha1.ConditionAccepted, v1alpha1.ConditionProgrammed, v1alpha1.ConditionReady, v1alpha1.ConditionHandshakesComplete,
	} {
		switch c := meta.FindStatusCondition(all, kind); {
		case c == nil && kind != v1alpha1.ConditionHandshakesComplete:
			return telemetry.Health{Status: telemetry.HealthUnknown, Reason: v1alpha1.ReasonPending}
		case c == nil, c.Status == metav1.ConditionTrue:
		case c.Status == metav1.ConditionFalse, c.Reason == v1alpha1.ReasonNoDirector:
			return telemetry.Health{Status: telemetry.Failing, Reason: c.Reason}
		default:
			return telemetry.Health{Status: telemetry.HealthUnknown, Reason: c.Reason}
		}
	}
	return telemetry.Health{Status: telemetry.Healthy}
}

// portHealth returns the Health of the conditions that a VirtualServer would have with only this port. It needs no
// API object, so it also works for a plan from the checkpoint.
func portHealth(address Address, t *serviceSummary) telemetry.Health {
	vip := t.service.Key.Addr
	vs := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{v1alpha1.IPAddress(vip.String())}}}
	if address.Desired.Policy(t.service).Proxied {
		vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodClusterProxy
	}
	s := survey{order: []netstate.ServiceKey{t.service}, services: map[netstate.ServiceKey]*serviceSummary{t.service: t}}
	in := Outcome{VirtualServer: vs, Addresses: map[netip.Addr]Address{vip: address}, only: s.order}
	return Health(conditionsOf(in, s, v1alpha1.RealServerCounts{}))
}

// DirectorState returns v1alpha1.DirectorDisplay.State.
func DirectorState(status *v1alpha1.DirectorStatus, alive bool) string {
	if !alive {
		return "Down"
	}
	state := "Standby"
	if len(status.Groups) > 0 {
		state = "Active"
	}
	if !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionReady) || meta.IsStatusConditionFalse(status.Conditions, v1alpha1.ConditionCandidate) {
		state += ",NotReady"
	}
	return state
}
