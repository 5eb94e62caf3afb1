package diagnose

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestTunnelToNode(t *testing.T) {
	avoided := func(s *site) {
		s.ports["a"].Servers = append(s.ports["a"].Servers, telemetry.Server{
			Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("10.244.1.5:80"), Pod: "web-2", Via: netip.MustParseAddr("100.64.0.3"),
			State: "Down", Cause: "TunnelBroken", Reason: "TunnelBroken: no reply through the tunnel to node cloud-1",
		})
	}
	probeGets := func(reply telemetry.Reply) change {
		return func(s *site) { s.probes["a"].Servers[0].Tunnel = reply }
	}
	clientsConnect := func(s *site) { s.probes["a"].Servers[0].OnLink.Completed = 1 }
	wantResults(t, []siteCase{
		{"directors avoid it", []change{ofService, withPod, avoided}, "TunnelBroken", "node cloud-1"},
		{"the remedy", []change{ofService, withPod, avoided}, "TunnelBroken", "forwarding-method: ClusterProxy"},
		{"no client has tried", []change{ofService, withPod, probeGets(telemetry.Silent)}, "unknown", "tunnel to node worker"},
		{"UDP", []change{ofService, withPod, overUDP, probeGets(telemetry.Silent)}, "unknown", "forwarding-method: ClusterProxy"},
		{"UDP clients send", []change{ofService, withPod, overUDP, probeGets(telemetry.Silent), clientsConnect}, "unknown", "tunnel to node worker"},
		{"a firewall drops only the probe", []change{ofService, withPod, probeGets(telemetry.Silent), clientsConnect}, "ok", ""},
		{"it answers", []change{ofService, withPod, probeGets(telemetry.Refused)}, "ok", ""},
	})
}
