package conditions

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// isOtherOwner reports whether a VIP waits for a node or another host to release its address.
func (f Failure) isOtherOwner() bool {
	return f.Reason == v1alpha1.ReasonAddressClaimed || f.Reason == v1alpha1.ReasonAddressReserved
}

func (s *conditionSet) handoverReady(in Outcome) metav1.Condition {
	const kind = v1alpha1.ConditionHandoverReady
	if in.Rejection != nil {
		return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotAccepted, in.Rejection.Message)
	}
	if in.DirectorsProblem != "" {
		return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonDirectorsPending, in.DirectorsProblem)
	}
	for _, addr := range addressesOf(in.VirtualServer) {
		if failure := in.failure(addr); failure.isSet() && !failure.isOtherOwner() {
			return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonDirectorsPending, failure.Message)
		}
		// The previous owner's claim is expected here, but it can hide another fault, such as a missing BGP session.
		// The user must not be told to release a VIP that would then have no route.
		if unreachable := in.Addresses[addr].Unreachable; unreachable.isSet() {
			return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonDirectorsPending, unreachable.Message)
		}
		if !in.hasReadyAPIServer(in.Addresses[addr].Desired) {
			return s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonAPIServersPending,
				"no control plane node has both an agent's rules and an API server that passes its check; see status.realServers")
		}
	}
	return s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReady, "a previous owner may release the address")
}

// hasReadyAPIServer relies on a plan having checks only for the nodes that an agent has prepared.
func (in Outcome) hasReadyAPIServer(desired plan.Desired) bool {
	passes := func(check plan.Check) bool {
		return check.Probe.Target.Type == health.APIServer && in.Report != nil && in.Report(check.Probe).Status == health.Up
	}
	for key, checks := range desired.Checks {
		if desired.Delivered[key].Destination.Weight > 0 && slices.ContainsFunc(checks, passes) {
			return true
		}
	}
	return false
}
