package diagnose

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/remedy"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// addEgress adds a Path for each selected VIP from which pods connect. service may be nil.
func (r *Report) addEgress(ctx context.Context, c Cluster, selected []*evidence, service *corev1.Service) {
	var declared metav1.Condition
	if service != nil {
		declared = conditionOf(service.Status.Conditions, v1alpha1.ConditionServiceEgressReady)
	}
	done := map[netip.Addr]bool{}
	for _, e := range selected {
		vip, requested := e.target.VIP, e.vs.Spec.Egress != nil || declared.Status != ""
		if !requested || done[vip] || e.rejected() || !slices.Contains(admission.EgressAddresses(e.vs), vip) {
			continue
		}
		done[vip] = true
		path := Path{Subject: "Egress from " + vip.String(), Egress: true}
		path.add("translated", e.egressSetUp(declared))
		if path.Status != Failed {
			agents := e.egressAgents()
			results, gaps := c.TestEgress(ctx, e.state, agents, vip)
			r.Gaps = cluster.MergeGaps(r.Gaps, gaps...)
			path.add("return path", egressReturns(agents, results))
		}
		path.advise(ctx, c, e.site())
		r.Status = worse(r.Status, path.Status)
		r.Paths = append(r.Paths, path)
	}
}

// egressSetUp evaluates the conditions of the Service and of the VirtualServer.
func (e *evidence) egressSetUp(declared metav1.Condition) finding {
	switch c := e.condition(v1alpha1.ConditionEgressReady); {
	case declared.Reason == v1alpha1.ReasonInvalid:
		return failure(declared.Reason, "%s", declared.Message).use(e.site().ForEgress(declared.Reason))
	case c.Status == metav1.ConditionFalse:
		return failure(c.Reason, "%s", c.Message).use(e.site().ForEgress(c.Reason))
	case c.Status == metav1.ConditionTrue:
		return found(OK, "%s", c.Message)
	default:
		return found(Unknown, "%s", cmp.Or(c.Message, "no director has reported on egress"))
	}
}

// egressAgents returns the agents that report selected pods.
func (e *evidence) egressAgents() (agents []cluster.Reporter) {
	isOurs := func(report v1alpha1.NodeEgress) bool { return report.VirtualServer == e.vs.Namespace+"/"+e.vs.Name }
	for i := range e.state.RealServerNodes {
		if node := &e.state.RealServerNodes[i]; slices.ContainsFunc(node.Status.Egress, isOurs) {
			agents = append(agents, cluster.Reporter{Component: cluster.Agent, Node: node.Name})
		}
	}
	return agents
}

func egressReturns(agents []cluster.Reporter, results map[cluster.Reporter]telemetry.Egress) finding {
	var details []string
	for _, agent := range agents {
		result, responded := results[agent]
		if responded && !result.Returned {
			return failure(v1alpha1.ReasonRepliesNotReturned, "a datagram for the source ports of %s does not reach that node", agent.Node).
				do(remedy.Egress, "Let the directors' firewalls send packets to the VIP, and let that of "+agent.Node+" send UDP to it. "+
					"This command shows a node's rules", remedy.ListRules)
		}
		if responded {
			details = append(details, fmt.Sprintf("%s: %d of %d ports in use for the busiest server; %d recent TCP connections were answered",
				agent.Node, result.Ports.Used, result.Ports.Limit, result.Answered))
		}
	}
	status := OK
	if len(details) == 0 || len(details) < len(agents) {
		status = Unknown
	}
	return found(status, "a director returned the probes of %d of %d nodes", len(details), len(agents)).with(details...)
}
