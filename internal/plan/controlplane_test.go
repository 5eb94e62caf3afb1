package plan

import (
	"net/netip"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func TestUngrantedNodesAreNotInTheStatus(t *testing.T) {
	for key, server := range mustPlan(t, nodeSnapshot(func(*v1alpha1.VirtualServerSpec) {})).Servers {
		if key.Addr.String() != "192.168.11.31" {
			t.Errorf("the tenant sees %s at %s", server.Pod, key.Addr)
		}
	}
}

func TestOnNodeFailure(t *testing.T) {
	const remove, quiesce = v1alpha1.OnFailureRemove, v1alpha1.OnFailureQuiesce
	for _, tc := range []struct {
		onFailure, onNodeFailure v1alpha1.OnFailure
		failing                  health.Type
		destinations             int
	}{
		{quiesce, "", health.Node, 1},
		{quiesce, remove, health.Node, 0},
		{quiesce, remove, health.TCP, 1},
		{remove, quiesce, health.Node, 1},
		{remove, quiesce, health.TCP, 0},
	} {
		desired := mustPlan(t, nodeSnapshot(func(spec *v1alpha1.VirtualServerSpec) {
			spec.OnFailure = tc.onFailure
			spec.OnNodeFailure = tc.onNodeFailure
			spec.WhenAllFail = v1alpha1.WhenAllFailStop
			spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckTCP}}
		}))
		status := func(probe health.Probe) health.Status {
			if probe.Target.Type == tc.failing {
				return health.Down
			}
			return health.Up
		}
		got, _, _ := evaluate(desired, netstate.Observation{State: desired.State}, status, Memory{}, time.Time{})
		if len(got.Destinations) != tc.destinations {
			t.Errorf("%+v: the destinations are %v", tc, got.Destinations)
		}
	}
}

func TestNoTenantGetsTheControlPlaneAddress(t *testing.T) {
	s := testSnapshot("192.168.11.200", spectest.NewServer("shop", "web", 0).Object())
	wantOnlyTheTenantRejected := func(when string) {
		_, got := For(s)
		if len(got) != 1 || got[0].VirtualServer.Namespace != "shop" || got[0].Reason != v1alpha1.ReasonAddressReserved {
			t.Errorf("%s: the rejections are %v", when, got)
		}
	}
	s.ControlPlane.Namespace = "lvs"
	s.ControlPlane.Address = s.Key.Addr
	wantOnlyTheTenantRejected("without the VirtualServer")

	s.ControlPlane.Address = netip.Addr{}
	s.VirtualServers = append(s.VirtualServers, controlPlaneServer("lvs"))
	s.AddressClaims = map[netip.Addr]*v1alpha1.AddressClaimSpec{s.Key.Addr: {Holders: []v1alpha1.AddressHolder{{Namespace: "shop"}}}}
	wantOnlyTheTenantRejected("without the flag and a grant, and with an AddressClaim")

	s.VirtualServers = []v1alpha1.VirtualServer{controlPlaneServer("shop")}
	if _, got := For(s); len(got) != 1 || got[0].Reason != v1alpha1.ReasonRealServerNotAllowed {
		t.Errorf("a tenant's object of the same name: the rejections are %v", got)
	}
}

func controlPlaneServer(namespace string) v1alpha1.VirtualServer {
	vs := spectest.NewServer(namespace, v1alpha1.ControlPlaneName, 1).WithRealServers()
	vs.Spec.NodeSelector = &metav1.LabelSelector{}
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckAPIServer}}
	return vs.Object()
}
