package plan

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/plan/spectest"
)

func withVIPCheck(server string, port int32, ports ...v1alpha1.Port) Snapshot {
	vs := spectest.NewServer("shop", "web", 0).WithRealServers(v1alpha1.IPAddress(server)).Object()
	vs.Spec.Ports = ports
	vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckVIP, Port: port}}
	s := testSnapshot("192.168.11.200", vs)
	s.LocalNode.Reach = func(netip.Addr) (Reach, bool) { return Reach{Link: "eth0"}, true }
	return s
}

func TestVIPCheckProbesOnePortForAll(t *testing.T) {
	want := health.Target{
		Type: health.VIP, Addr: netip.MustParseAddr("192.168.11.200"), Port: 443, Server: netip.MustParseAddrPort("192.168.11.135:443"),
	}
	for name, ports := range map[string][]v1alpha1.Port{
		"ranges":       {{Port: 1, EndPort: 65535, Protocol: "UDP"}, {Port: 1, EndPort: 65535, Protocol: "TCP"}},
		"single ports": {{Port: 53, Protocol: "UDP"}, {Port: 80, Protocol: "TCP"}, {Port: 443, Protocol: "TCP"}},
	} {
		t.Run(name, func(t *testing.T) {
			expectOnlyTarget(t, withVIPCheck("192.168.11.135", 443, ports...), want)
		})
	}
}

func TestVIPCheckProbesDirectorAtItsOwnAddress(t *testing.T) {
	server := netip.MustParseAddr("192.168.11.135")
	s := withVIPCheck(server.String(), 443, v1alpha1.Port{Port: 1, EndPort: 1000, Protocol: "TCP"})
	s.Directors[server] = "lb-3"
	expectOnlyTarget(t, s, health.Target{Type: health.TCP, Addr: server, Port: 443})
}

func expectOnlyTarget(t *testing.T, s Snapshot, want health.Target) {
	t.Helper()
	desired, rejections := For(s)
	if len(desired.State.Destinations) == 0 {
		t.Fatalf("the plan has no destinations: %+v", rejections)
	}
	for key := range desired.State.Destinations {
		if checks := desired.Checks[key]; len(checks) != 1 || checks[0].Probe.Target != want {
			t.Errorf("%v has the checks %+v, want %+v", key, checks, want)
		}
	}
}

func TestVIPCheckStaysOnOwnPorts(t *testing.T) {
	ports := []v1alpha1.Port{{Port: 53, Protocol: "UDP"}, {Port: 80, EndPort: 90, Protocol: "TCP"}}
	for _, port := range []int32{53, 79, 91} {
		_, rejections := For(withVIPCheck("192.168.11.135", port, ports...))
		if len(rejections) != 1 || !strings.Contains(rejections[0].Message, "TCP ports") {
			t.Errorf("port %d: rejections = %+v", port, rejections)
		}
	}
}
