package snapshot

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestNodesWithTheControlPlaneAddress(t *testing.T) {
	const vip, own = "fd00:11::100", "fd00:11::21"
	for name, tc := range map[string]struct {
		internal, external string
		reported           []string
		// want has the holders, and then the server or the reason of the rejection.
		want string
	}{
		"an ExternalIP":            {own, vip, []string{own + "/64"}, "[] " + own},
		"a temporary address":      {own, "", []string{own + "/64", vip + "/128"}, "[first] " + own},
		"taken for the InternalIP": {vip, "", []string{own + "/64", vip + "/128"}, "[first] " + own},
		"an outdated InternalIP":   {vip, "", []string{own + "/64"}, "[] " + own},
		"the node's only address":  {vip, "", []string{vip + "/64"}, "[] AddressReserved"},
	} {
		first := metav1.ObjectMeta{Name: "first", Labels: map[string]string{v1alpha1.LabelControlPlane: ""}}
		nodes := NewNodeStore()
		nodes.Set(&corev1.Node{ObjectMeta: first, Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{
			{Type: corev1.NodeInternalIP, Address: tc.internal}, {Type: corev1.NodeExternalIP, Address: tc.external},
		}}})
		nodes.Set(&v1alpha1.RealServerNode{ObjectMeta: first, Status: v1alpha1.RealServerNodeStatus{Addresses: tc.reported}})
		vs := spectest.NewServer("lvs", v1alpha1.ControlPlaneName, 0).WithRealServers().Object()
		vs.Spec.Addresses = []v1alpha1.IPAddress{vip}
		vs.Spec.NodeSelector = &metav1.LabelSelector{}
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckAPIServer}}
		s := plan.Snapshot{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Pool: spectest.Pool(), VirtualServers: []v1alpha1.VirtualServer{vs}}
		nodes.addTo(&s, &Site{ControlPlane: admission.ControlPlane{Namespace: "lvs"}}, s.Pool.Name)

		desired, rejections := plan.For(s)
		got := fmt.Sprint(desired.Holders)
		for server := range desired.Servers {
			got += " " + server.Addr.String()
		}
		for _, rejection := range rejections {
			got += " " + rejection.Reason
		}
		if got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestAHandoverWaitsForTheRollout(t *testing.T) {
	nodes := NewNodeStore()
	first := metav1.ObjectMeta{Name: "first", Labels: map[string]string{v1alpha1.LabelControlPlane: ""}}
	nodes.Set(&corev1.Node{ObjectMeta: first})
	nodes.Set(&v1alpha1.Director{ObjectMeta: first, Status: v1alpha1.DirectorStatus{
		Capabilities: []v1alpha1.Capability{v1alpha1.CapabilityControlPlane},
		Conditions:   []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue}},
	}})
	for alive, waits := range map[metav1.ConditionStatus]bool{metav1.ConditionTrue: true, metav1.ConditionFalse: false} {
		old := &v1alpha1.Director{Name: "worker"}
		old.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAlive, Status: alive}}
		nodes.Set(old)
		if got := nodes.ControlPlaneProblem(""); (got != "") != waits {
			t.Errorf("a director without the flag has Alive=%s: the problem is %q", alive, got)
		}
	}
}
