package conditions

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Takeover describes what a standby lacks to replace a dead Holder early. The fields correspond to the
// reasons of EarlyTakeover. Holder is empty if no other director is active.
type Takeover struct {
	Holder                                       string
	Unheard, NoReference, OnlyARP, RoutersSilent bool
}

func (s *conditionSet) earlyTakeover(in Takeover, candidate bool) {
	const kind = v1alpha1.ConditionEarlyTakeover
	switch {
	case in.Holder == "":
	case !candidate:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNotCandidate, "the director cannot take over; see its Candidate condition")
	case in.Unheard:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNoHeartbeats,
			"no heartbeats arrive from "+in.Holder+", so a takeover waits for the Lease to expire; "+
				"open the gossip port between the directors for UDP and TCP")
	case in.NoReference:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNoReferenceHost,
			"no known host on the network answers except "+in.Holder+", so a takeover waits for up to half the Lease duration; "+
				"add a node, or a route through a gateway, on that network")
	case in.RoutersSilent:
		s.set(kind, metav1.ConditionFalse, v1alpha1.ReasonNoReferenceHost,
			"the routers on the network no longer answer, so a takeover waits for the Lease to expire; "+
				"repair them, or delete the node's routes through them")
	case in.OnlyARP:
		s.set(kind, metav1.ConditionUnknown, v1alpha1.ReasonOnlyARP,
			in.Holder+" answers only ARP, so a takeover waits for the Lease to expire if a switch suppresses ARP; "+
				"allow ICMP echo requests, or TCP to the gossip port, between the directors")
	default:
		s.set(kind, metav1.ConditionTrue, v1alpha1.ReasonReady, "the director can replace a dead node before its Lease expires")
	}
}
