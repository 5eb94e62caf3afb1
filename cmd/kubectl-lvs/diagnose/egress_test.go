package diagnose

import (
	"context"
	"net/netip"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

type egressResults = map[cluster.Reporter]telemetry.Egress

func (w *world) TestEgress(context.Context, *cluster.State, []cluster.Reporter, netip.Addr) (egressResults, []string) {
	return w.egress, nil
}

func TestEgressNeedsConditionAndProbe(t *testing.T) {
	agent := cluster.Reporter{Component: cluster.Agent, Node: "a"}
	for name, tc := range map[string]struct {
		condition metav1.ConditionStatus
		results   egressResults
		want      Status
	}{
		"both":           {"True", egressResults{agent: {Returned: true}}, OK},
		"a lost probe":   {"True", egressResults{agent: {}}, Failed},
		"a silent agent": {"True", nil, Unknown},
		"only the probe": {"False", egressResults{agent: {Returned: true}}, Failed},
	} {
		w := newWorld()
		w.egress = tc.results
		w.vs.Spec.Egress = &v1alpha1.Egress{}
		w.vs.Status.Conditions = append(w.vs.Status.Conditions, metav1.Condition{Type: v1alpha1.ConditionEgressReady, Status: tc.condition})
		w.state.RealServerNodes = []v1alpha1.RealServerNode{{
			Name:   agent.Node,
			Status: v1alpha1.RealServerNodeStatus{Egress: []v1alpha1.NodeEgress{{VirtualServer: "shop/web"}}},
		}}
		report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
		if err != nil || report.Status != tc.want {
			t.Errorf("%s: got %+v, %v, want %s", name, report, err, tc.want)
		}
	}
}
