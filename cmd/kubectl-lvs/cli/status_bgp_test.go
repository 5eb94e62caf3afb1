package cli

import (
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestStatusShowsRacksAndPolicy(t *testing.T) {
	var vs v1alpha1.VirtualServer
	vs.Spec.Addresses = []v1alpha1.IPAddress{"192.0.2.1", "192.0.2.2", "192.0.2.3"}
	vs.Spec.Ports = []v1alpha1.Port{{Port: 80}, {Port: 443}}
	ports := cluster.SpecPorts(&vs)
	ports[2].Servers = []telemetry.Server{{Kind: telemetry.SorryServer, Weight: 1}}
	state := &cluster.State{VirtualServers: []v1alpha1.VirtualServer{vs}, Directors: make([]v1alpha1.Director, 2), Racks: map[string]string{"": "east"}}
	state.Directors[0].Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionRoutePolicyEnforced}}
	state.Directors[1].Name = "unreadable"
	state.Directors[1].Status = v1alpha1.DirectorStatus{Address: "10.0.0.2", Addresses: []string{"10.0.0.2/24"}}
	state.BGP = map[string]*v1alpha1.BGP{"": {RackLabel: "rack", LocalPreference: 100, Withdraw: v1alpha1.WithdrawWhenUnavailable, Ranges: []v1alpha1.BGPRange{
		{Addresses: []v1alpha1.AddressRange{"192.0.2.3"}, Announce: v1alpha1.AnnounceL2},
		{Addresses: []v1alpha1.AddressRange{"192.0.2.0/24"}, Peers: []string{"edge"}, Aggregate: &v1alpha1.BGPAggregate{IPv4PrefixLength: 24}},
	}}}
	o := overview.Build(state, cluster.Ports{{Component: cluster.Director}: ports}, nil, time.Time{})
	for _, port := range o.Ports {
		if port.Withdrawn != (port.VIP.String() == "192.0.2.1") {
			t.Errorf("%s: Withdrawn = %t", port.Name(), port.Withdrawn)
		}
	}
	var out strings.Builder
	printStatus(&out, o, true, false)
	for _, want := range []string{"east", "10.0.0.0/24", "192.0.2.3 L2 -", "Both edge - 100 IPv4/24 WhenUnavailable", "(route withdrawn)"} {
		if !strings.Contains(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("%q is missing:\n%s", want, &out)
		}
	}
}
