package v1alpha1

// ControlPlaneName is the name of the API server's VirtualServer in the operator's namespace. If that object has
// a health check of type APIServer, it needs no grant for its addresses or for the control plane nodes, so that
// a partly applied change of the DirectorPool cannot remove the VIP. Deleting the object releases the VIP.
const ControlPlaneName = "control-plane"

// ConditionHandoverReady indicates whether the previous owner of the API server's VIP, such as kube-vip, may release it.
//
// It exists only on the API server's VirtualServer. While it is True and the previous owner still has the address, Ready is
// absent, so that helm --wait returns.
const ConditionHandoverReady = "HandoverReady"

// Reasons for ConditionHandoverReady, in addition to ReasonReady and ReasonNotAccepted.
const (
	// ReasonDirectorsPending means that no control plane node has a Ready director, or a director could not serve the VIP yet. It
	// may lack the flag --control-plane or a BGP session.
	//   - VirtualServer HandoverReady (False)
	ReasonDirectorsPending = "DirectorsPending"

	// ReasonAPIServersPending means that no node has both an agent's rules and a ready API server.
	//   - VirtualServer HandoverReady (False)
	ReasonAPIServersPending = "APIServersPending"
)
