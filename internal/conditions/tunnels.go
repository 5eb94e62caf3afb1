package conditions

import (
	"cmp"
	"fmt"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func tunnelFailure(check plan.Check) Failure {
	return Failure{v1alpha1.ReasonTunnelBroken, fmt.Sprintf(
		"neither clients nor probes get a reply through the tunnel to node %s (%s)", check.Name, check.Probe.Target.Addr)}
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
