package conditions

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestReversePathFilterInReady(t *testing.T) {
	type filters = map[netstate.ServiceKey]telemetry.Filter
	on := func(port uint16, onlyLocalClients bool) filters {
		service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: port}
		return filters{service: {Message: "IPv6_rpfilter", OnlyLocalClients: onlyLocalClients}}
	}
	for name, tc := range map[string]struct {
		director, nodes filters
		status          metav1.ConditionStatus
		reason          string
	}{
		"the director's pods":             {on(80, false), nil, metav1.ConditionFalse, v1alpha1.ReasonReversePathFiltered},
		"the director's clients":          {on(80, true), nil, metav1.ConditionTrue, v1alpha1.ReasonLocalClientsFiltered},
		"these and another node's pods":   {on(80, true), on(80, false), metav1.ConditionFalse, v1alpha1.ReasonReversePathFiltered},
		"another VirtualServer's service": {on(443, false), on(443, false), metav1.ConditionTrue, v1alpha1.ReasonReady},
	} {
		results := map[string]health.Report{"192.168.11.135:80": up(), "192.168.11.138:80": up()}
		status := VirtualServer(scene{vs: web(), results: results, address: func(a *Address) {
			a.Filtered, a.FilteredNodes = tc.director, tc.nodes
		}}.outcome())
		ready := meta.FindStatusCondition(status.Conditions, v1alpha1.ConditionReady)
		if ready.Status != tc.status || ready.Reason != tc.reason || !meta.IsStatusConditionTrue(status.Conditions, v1alpha1.ConditionProgrammed) {
			t.Errorf("%s: %+v", name, status.Conditions)
		}
		if warning := conditionEvent(*ready).Type == Warning; warning != (tc.reason != v1alpha1.ReasonReady) {
			t.Errorf("%s: the event is %+v", name, conditionEvent(*ready))
		}
	}
}

// Directors of all versions rank a peer last if its InterfacesReady is False.
func TestReversePathFilterDoesNotChangeRank(t *testing.T) {
	for _, tc := range []struct {
		failure Failure
		status  metav1.ConditionStatus
		reason  string
	}{
		{Failure{}, metav1.ConditionUnknown, v1alpha1.ReasonReversePathFiltered},
		{Failure{Reason: v1alpha1.ReasonLinkDown}, metav1.ConditionFalse, v1alpha1.ReasonLinkDown},
	} {
		var set conditionSet
		set.interfacesReady(Interfaces{Failure: tc.failure}.WithFilter(telemetry.Filter{Message: "IPv6_rpfilter"}))
		if got := set.conditions[0]; got.Status != tc.status || got.Reason != tc.reason {
			t.Errorf("got %+v, want %s and %s", got, tc.status, tc.reason)
		}
	}
}
