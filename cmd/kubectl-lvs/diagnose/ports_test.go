package diagnose

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestMistakenPorts(t *testing.T) {
	targetPortMatchesNoPod := func(s *site) {
		s.ports["a"].Servers[0] = telemetry.Server{Kind: telemetry.RealServer, Cause: v1alpha1.ReasonServicePortMismatch}
	}
	wantResults(t, []siteCase{
		{
			name:      "a query for the nodePort is sent to the Service's port",
			changes:   []change{ofService, toPort(30080)},
			wantCause: "PortNotExposed",
			wantText:  "use port 80",
		},
		{
			name:      "the command for an IPv6 address is quoted",
			changes:   []change{overIPv6, ofService, toPort(30080)},
			wantCause: "PortNotExposed",
			wantText:  "why '[2001:db8::1]:80'",
		},
		{
			name:      "adding a second port also names the first",
			changes:   []change{ofService, toPort(81)},
			wantCause: "PortNotExposed",
			wantText:  "/spec/ports/0/name",
		},
		{
			name:      "a mistyped targetPort is quoted",
			changes:   []change{ofService, targetPortMatchesNoPod},
			wantCause: "ServicePortMismatch",
			wantText:  `"htpp"`,
		},
		{
			name:      "a pod that refuses IPv4 may listen only on loopback",
			changes:   []change{withPod, agentGets(telemetry.Refused)},
			wantCause: "PodNotListening",
			wantText:  "127.0.0.1",
		},
		{
			name:      "a pod that refuses IPv6 may listen only on loopback",
			changes:   []change{overIPv6, withPod, agentGets(telemetry.Refused)},
			wantCause: "PodNotListening",
			wantText:  "on ::1",
		},
	})
}
