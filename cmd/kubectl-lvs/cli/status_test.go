package cli

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/overview"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestSpareNodeDoesNotAppearAsDraining(t *testing.T) {
	var vs v1alpha1.VirtualServer
	vs.Spec.Addresses = []v1alpha1.IPAddress{"192.0.2.1"}
	vs.Spec.Ports = []v1alpha1.Port{{Port: 80}}
	vs.Spec.Floating = &v1alpha1.Floating{}
	node := netip.MustParseAddrPort("192.0.2.9:80")
	port := cluster.SpecPorts(&vs)[0]
	port.Servers = []telemetry.Server{
		{Kind: telemetry.Node, Address: node, State: "Draining"},
		{Kind: telemetry.RealServer, Address: node, State: "Up", Pod: "node/b", Via: node.Addr(), Spare: true},
	}
	state := &cluster.State{VirtualServers: []v1alpha1.VirtualServer{vs}, Directors: make([]v1alpha1.Director, 1)}
	var out strings.Builder
	printStatus(&out, overview.Build(state, cluster.Ports{{Component: cluster.Director}: {port}}, nil, time.Time{}), true, false)
	if got := out.String(); !strings.Contains(got, "node/b (spare)") || strings.Contains(got, "Draining") {
		t.Errorf("node b is not shown as a spare:\n%s", got)
	}
}

func TestStatusListsOnlyTheRequestedServers(t *testing.T) {
	node := netip.MustParseAddrPort("192.0.2.9:80")
	port := overview.Port{Live: true, Servers: []overview.Server{
		{Server: telemetry.Server{Kind: telemetry.RealServer, Pod: "web-up", State: "Up", Via: node.Addr()}},
		{Server: telemetry.Server{Kind: telemetry.RealServer, Pod: "web-down", State: "Down", Via: node.Addr()}},
		{Server: telemetry.Server{Kind: telemetry.Node, Address: node, State: "Up"}},
		{Server: telemetry.Server{Kind: telemetry.SorryServer, State: "Up"}},
	}}
	director := overview.Director{Ports: []overview.Port{port}}
	o := &overview.Overview{Ports: []overview.Port{port}, Directors: []overview.Director{director, director}}
	for name, tc := range map[string]struct {
		allTables, allServers bool
		want                  [4]int
	}{
		"by default":    {want: [4]int{0, 1, 0, 1}},
		"with a target": {allServers: true, want: [4]int{1, 1, 0, 1}},
		"with --all":    {allTables: true, want: [4]int{2, 2, 2, 2}},
	} {
		var out strings.Builder
		printStatus(&out, o, tc.allTables, tc.allServers)
		for i, row := range []string{"web-up", "web-down", "(node)", "(sorry server)"} {
			if got := strings.Count(out.String(), row); got != tc.want[i] {
				t.Errorf("%s, %s appears %d times, want %d:\n%s", name, row, got, tc.want[i], &out)
			}
		}
	}
}
