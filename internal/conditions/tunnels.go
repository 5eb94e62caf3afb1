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

// brokenTunnel returns the failure of a destination whose node's tunnel is broken or on trial, or the zero Failure.
// The tunnel to a dead node fails too, so the failure of an earlier check takes precedence.
func brokenTunnel(in Outcome, checks []plan.Check) Failure {
	i := slices.IndexFunc(checks, func(check plan.Check) bool { return check.Probe.Target.Type == health.Tunnel })
	fails := func(check plan.Check) bool {
		report := in.Report(check.Probe)
		return report.Status == health.Down || report.Feedback.OnTrial
	}
	if i < 0 || in.Report == nil || slices.IndexFunc(checks, fails) != i {
		return Failure{}
	}
	return Failure{v1alpha1.ReasonTunnelBroken, fmt.Sprintf(
		"neither clients nor probes get a reply through the tunnel to node %s (%s)", checks[i].Name, checks[i].Probe.Target.Addr)}
}

func tunnelRemedy(vs *v1alpha1.VirtualServer) string {
	const repair = "allow IPIP to the node and the VIP as a source from it; if only a VPN connects the node, "
	if vs.Labels[v1alpha1.LabelService] == "" {
		return repair + "keep the real servers off it"
	}
	return repair + "set the chart value services.forwardingMethod: ClusterProxy, or annotate the Service with " +
		v1alpha1.AnnotationForwardingMethod + ": ClusterProxy"
}

// withTunnels adds a broken tunnel to a readiness. That stays True while each port has a working server, also during
// a trial, so that trials do not change the status.
func (s survey) withTunnels(ready readiness, vs *v1alpha1.VirtualServer) readiness {
	var failure Failure
	for _, service := range s.order {
		t := s.services[service]
		if t.active > 0 && t.active == t.activeInVain {
			return notReady(t.tunnel.Reason, t.tunnel.Message+"; "+tunnelRemedy(vs))
		}
		failure = cmp.Or(failure, t.tunnel)
	}
	switch {
	case !failure.isSet():
		return ready
	case ready.reason == v1alpha1.ReasonReady:
		return readiness{metav1.ConditionTrue, failure.Reason, "other nodes serve the clients, but " + failure.Message + "; " + tunnelRemedy(vs)}
	default:
		ready.message += "; " + failure.Message + "; " + tunnelRemedy(vs)
		return ready
	}
}
