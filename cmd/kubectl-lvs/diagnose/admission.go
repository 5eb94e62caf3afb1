package diagnose

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
)

func (e *evidence) accepted() finding {
	c, pool := e.condition(v1alpha1.ConditionAccepted), e.vs.Spec.DirectorPoolName
	switch c.Status {
	case metav1.ConditionTrue:
		return found(OK, "DirectorPool %s permits it", pool)
	case metav1.ConditionFalse:
		return e.refine(failure(c.Reason, "%s", c.Message))
	default:
		return found(Unknown, "no director has reported on the current spec")
	}
}

// refine adds what the evidence shows beyond a reason in the VirtualServer's status.
func (e *evidence) refine(f finding) finding {
	switch f.problem.Cause {
	case v1alpha1.ReasonAddressClaimed:
		return f.with("if every address gets this MAC address, a cloud or proxy ARP answers, and no other VIP on this network will work")
	case v1alpha1.ReasonNotPrepared:
		for i := range e.state.RealServerNodes {
			if node := &e.state.RealServerNodes[i]; node.Status.HandOnProblem != "" {
				return f.fix(remedy.NotReady, node.Status.HandOnProblem, "kubectl describe realservernodes.lvs-operator.io %s", node.Name)
			}
		}
	case v1alpha1.ReasonServicePortMismatch:
		return e.correctTargetPort(f)
	case v1alpha1.ReasonNotAdjacent:
		return e.notAdjacent(f)
	case v1alpha1.ReasonForwardingDisabled:
		return f.do(remedy.NAT, "Run this on each director's node", e.site().EnableForwarding(replyInterface(e.pool, &e.port)))
	}
	return f
}
