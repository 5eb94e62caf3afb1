package diagnose

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestTunnelToNode(t *testing.T) {
	directorsAvoidTunnel := func(s *site) {
		s.ports["a"].Servers = append(s.ports["a"].Servers, telemetry.Server{
			Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("10.244.1.5:80"), Pod: "web-2", Via: netip.MustParseAddr("100.64.0.3"),
			State: "Down", Cause: "TunnelBroken", Reason: "TunnelBroken: no reply through the tunnel to node cloud-1",
		})
	}
	tunnelProbeGets := func(reply telemetry.Reply) change {
		return func(s *site) { s.probes["a"].Servers[0].Tunnel = reply }
	}
	clientsConnect := func(s *site) { s.probes["a"].Servers[0].OnLink.Completed = 1 }
	wantResults(t, []siteCase{
		{
			name:      "a tunnel that the directors avoid is a failure",
			changes:   []change{ofService, withPod, directorsAvoidTunnel},
			wantCause: "TunnelBroken",
			wantText:  "node cloud-1",
		},
		{
			name:      "the remedy for a broken tunnel offers ClusterProxy",
			changes:   []change{ofService, withPod, directorsAvoidTunnel},
			wantCause: "TunnelBroken",
			wantText:  "forwarding-method: ClusterProxy",
		},
		{
			name:       "a silent tunnel without clients is unknown",
			changes:    []change{ofService, withPod, tunnelProbeGets(telemetry.Silent)},
			wantStatus: Unknown,
			wantText:   "tunnel to node worker",
		},
		{
			name:       "a silent tunnel for UDP offers ClusterProxy",
			changes:    []change{ofService, withPod, overUDP, tunnelProbeGets(telemetry.Silent)},
			wantStatus: Unknown,
			wantText:   "forwarding-method: ClusterProxy",
		},
		{
			name:       "UDP flows do not show that a silent tunnel works",
			changes:    []change{ofService, withPod, overUDP, tunnelProbeGets(telemetry.Silent), clientsConnect},
			wantStatus: Unknown,
			wantText:   "tunnel to node worker",
		},
		{
			name:       "completed handshakes show that a firewall drops only the probe",
			changes:    []change{ofService, withPod, tunnelProbeGets(telemetry.Silent), clientsConnect},
			wantStatus: OK,
		},
		{
			name:       "a refused probe shows that the tunnel works",
			changes:    []change{ofService, withPod, tunnelProbeGets(telemetry.Refused)},
			wantStatus: OK,
		},
	})
}

func TestTunnelIsNotBlamedOnTheFirewall(t *testing.T) {
	nodeIsTunneled := func(s *site) {
		s.ports["a"].Servers[0].Method = "TUN"
		s.probes["a"].Servers = nil
		s.probes["b"].Servers = nil
	}
	podReceivesNothing := func(s *site) { s.podIsIdle = true }
	clientsStallInTunnel := func(s *site) {
		s.ports["a"].Servers[0].Method = "TUN"
		halfOpenBehindRouter(3)(s)
	}
	wantResults(t, []siteCase{
		{
			name:       "the standby connects through the tunnel",
			changes:    []change{withPod, nodeIsTunneled},
			wantStatus: OK,
			wantText:   "answers from b.",
		},
		{
			name:      "no packet reaches the pod",
			changes:   []change{withPod, nodeIsTunneled, standbyGetsNoReply, podReceivesNothing},
			wantCause: "TunnelBroken",
			wantText:  "IPIP",
		},
		{
			name:      "the only pod's node is not drained",
			changes:   []change{withPod, nodeIsTunneled, standbyGetsNoReply, podReceivesNothing},
			wantCause: "TunnelBroken",
			wantText:  "test again kubectl lvs why",
		},
		{
			name:      "stalled clients may be a port scan",
			changes:   []change{withPod, clientsStallInTunnel},
			wantCause: "TunnelBroken",
			wantText:  "SYN scan",
		},
		{
			name:      "packets reach the pod but the probe gets no reply",
			changes:   []change{withPod, nodeIsTunneled, standbyGetsNoReply},
			wantCause: "HandshakesStall",
			wantText:  "--trace",
		},
	})
}
