package conditions

import (
	"cmp"
	"fmt"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// brokenTunnel returns the failure of a destination that is down because of the tunnel to its node, or the zero
// Failure. The tunnel to a dead node fails too, but is not the cause.
func brokenTunnel(in Outcome, checks []plan.Check) Failure {
	i := slices.IndexFunc(checks, func(check plan.Check) bool { return check.Probe.Target.Type == health.Tunnel })
	isDown := func(check plan.Check) bool { return in.Report != nil && in.Report(check.Probe).Status == health.Down }
	if i < 0 || slices.IndexFunc(checks, isDown) != i {
		return Failure{}
	}
	return Failure{v1alpha1.ReasonTunnelBroken, fmt.Sprintf(
		"neither clients nor probes get a reply through the tunnel to node %s (%s)", checks[i].Name, checks[i].Probe.Target.Addr)}
}

func (s *survey) addTunnel(found destinationState) {
	switch {
	case found.weight > 0:
		s.usedTunnel = cmp.Or(s.usedTunnel, found.tunnel)
	case found.enabled():
		s.avoidedTunnel = cmp.Or(s.avoidedTunnel, found.tunnel)
	}
}

func tunnelRemedy(vs *v1alpha1.VirtualServer) string {
	const repair = "allow IPIP to the node and the VIP as a source from it; if only a VPN connects the node, "
	if vs.Labels[v1alpha1.LabelService] == "" {
		return repair + "keep the real servers off it"
	}
	return repair + "set the chart value services.forwardingMethod: ClusterProxy, or annotate the Service with " +
		v1alpha1.AnnotationForwardingMethod + ": ClusterProxy"
}

// withTunnels adds a broken tunnel to a readiness. That stays True while other servers get all connections.
func (s survey) withTunnels(ready readiness, vs *v1alpha1.VirtualServer) readiness {
	failure := cmp.Or(s.usedTunnel, s.avoidedTunnel)
	message := failure.Message + "; " + tunnelRemedy(vs)
	switch {
	case s.usedTunnel.isSet():
		return notReady(failure.Reason, message)
	case !failure.isSet():
		return ready
	case ready.reason == v1alpha1.ReasonReady:
		return readiness{metav1.ConditionTrue, failure.Reason, "only the other nodes get new connections, because " + message}
	default:
		ready.message += "; " + message
		return ready
	}
}
