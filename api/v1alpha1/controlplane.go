package v1alpha1

// ControlPlaneName is the name of the API server's VirtualServer in the operator's namespace. If that object has
// a health check of type APIServer, it needs no grant for its addresses or for the control plane nodes, so that
// a partly applied change of the DirectorPool cannot remove the VIP. Deleting the object releases the VIP.
const ControlPlaneName = "control-plane"

// ConditionHandoverReady exists only on the API server's VirtualServer. It indicates whether the previous owner
// of the address may release it: the directors would then announce it, and an API server would answer.
const ConditionHandoverReady = "HandoverReady"

// Reasons for ConditionHandoverReady, in addition to ReasonReady and ReasonNotAccepted.
const (
	// ReasonDirectorsPending means that a director lacks the flag --control-plane, or that no control plane node
	// has a Ready director.
	ReasonDirectorsPending = "DirectorsPending"

	// ReasonAPIServersPending means that no node has both an agent's rules and a ready API server.
	ReasonAPIServersPending = "APIServersPending"
)
