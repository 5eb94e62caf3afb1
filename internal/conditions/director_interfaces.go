package conditions

import (
	"cmp"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Interfaces is the state of a director's secondary interfaces.
type Interfaces struct {
	Secondary []v1alpha1.SecondaryInterface
	// Failure is their most serious problem. Unverified means that it may be another host's.
	Failure    Failure
	Unverified bool
}

func (s *conditionSet) interfacesReady(in Interfaces) {
	const kind = v1alpha1.ConditionInterfacesReady
	switch {
	case in.Unverified:
		s.set(kind, metav1.ConditionUnknown, in.Failure.Reason, in.Failure.Message)
	case in.Failure.isSet():
		s.set(kind, metav1.ConditionFalse, in.Failure.Reason, in.Failure.Message)
	case len(in.Secondary) > 0:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReady, "all secondary interfaces that have a VIP or gateway are up")
	}
}

func (s *conditionSet) gatewaysReady(gateways []Failure) {
	const kind = v1alpha1.ConditionGatewaysReady
	var reason string
	var messages []string
	for _, failure := range gateways {
		if failure.isSet() {
			reason, messages = cmp.Or(reason, failure.Reason), append(messages, failure.Message)
		}
	}
	switch {
	case reason != "":
		s.set(kind, metav1.ConditionFalse, reason, firstFew(messages))
	case len(gateways) > 0:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReady, "all gateways are programmed")
	}
}
