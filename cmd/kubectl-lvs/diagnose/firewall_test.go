package diagnose

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestAntiSpoofingFilter(t *testing.T) {
	usesIPTablesLegacy := func(s *site) { s.probes["a"].Firewall = &telemetry.Chain{Unreadable: true} }
	serverIsOnStandby := func(s *site) { s.state.Directors[1].Status.Addresses[0] = "192.0.2.9/24" }
	ipvsCountsProbes := func(s *site) { s.schedules = true }
	wantResults(t, []siteCase{
		{
			name:      "hosts answer the director but not a forwarded probe",
			changes:   []change{standbyGetsNoReply},
			wantCause: "DroppedByNetwork",
			wantText:  "any source address",
		},
		{
			name:      "the remedy for a Service offers ClusterProxy",
			changes:   []change{ofService, withPod, standbyGetsNoReply},
			wantCause: "DroppedByNetwork",
			wantText:  `forwarding-method":"ClusterProxy"`,
		},
		{
			name:      "the filter drops IPv6",
			changes:   []change{overIPv6, standbyGetsNoReply},
			wantCause: "DroppedByNetwork",
		},
		{
			name:      "half-open connections of clients do not change the cause",
			changes:   []change{standbyGetsNoReply, halfOpenBehindRouter(5)},
			wantCause: "DroppedByNetwork",
		},
		{
			name:      "a firewall that admits the standby is not blamed",
			changes:   []change{standbyGetsNoReply, firewallAdmits("192.0.2.0/24")},
			wantCause: "DroppedByNetwork",
		},
		{
			name:      "iptables-legacy is not blamed if IPVS counts the probe",
			changes:   []change{standbyGetsNoReply, usesIPTablesLegacy, ipvsCountsProbes},
			wantCause: "DroppedByNetwork",
		},
		{
			name:      "iptables-legacy is blamed if IPVS does not count the probe",
			changes:   []change{standbyGetsNoReply, usesIPTablesLegacy},
			wantCause: "DroppedBeforeIPVS",
		},
		{
			name:       "a server that also ignores the standby's direct probe proves nothing",
			changes:    []change{serverIgnores("b")},
			wantStatus: Unknown,
			wantText:   "may admit only clients",
		},
		{
			name:       "a lost probe proves nothing if the pod is on the standby",
			changes:    []change{withPod, serverIsOnStandby, standbyGetsNoReply},
			wantStatus: OK,
			wantText:   "no connection tested",
		},
		{
			name:      "iptables-legacy is blamed even if the server is on the standby",
			changes:   []change{serverIsOnStandby, standbyGetsNoReply, usesIPTablesLegacy},
			wantCause: "DroppedBeforeIPVS",
		},
		{
			name:      "stalled clients reveal the filter when the probe cannot",
			changes:   []change{serverIsOnStandby, standbyGetsNoReply, halfOpenOnLink(3)},
			wantCause: "HandshakesStall",
			wantText:  "anti-spoofing",
		},
		{
			name:             "one stalled neighbor is no fault while the standby connects",
			changes:          []change{halfOpenOnLink(3)},
			wantStatus:       OK,
			wantUntestedStep: "return path",
		},
	})
}

func TestFirewallBySource(t *testing.T) {
	admitsOnlyNodes := firewallAdmits("192.0.2.20/30", "2001:db8::20/126")
	admitsOnlyOffice := firewallAdmits("203.0.113.0/24")
	fromOffice := fromClient("203.0.113.7")
	hasUnevaluatedRule := func(s *site) { s.probes["a"].Firewall.Uncertain = true }
	traceSawDrop := func(s *site) { s.query.ClientDropped = true }
	statusReportsDrop := func(s *site) { s.vs.Status.Conditions[2].Reason = v1alpha1.ReasonDroppedBeforeIPVS }
	wantResults(t, []siteCase{
		{
			name:       "a firewall that admits only the nodes causes a note",
			changes:    []change{admitsOnlyNodes},
			wantStatus: OK,
			wantText:   "chain input appears to drop",
		},
		{
			name:             "a rule that cannot be evaluated may admit the client",
			changes:          []change{admitsOnlyNodes, fromOffice, hasUnevaluatedRule},
			wantStatus:       OK,
			wantUntestedStep: "firewall",
		},
		{
			name:      "a client that the firewall drops is a failure",
			changes:   []change{admitsOnlyNodes, fromOffice},
			wantCause: "DroppedBeforeIPVS",
			wantText:  "ufw allow",
		},
		{
			name:      "an IPv6 client that the firewall drops is a failure",
			changes:   []change{overIPv6, admitsOnlyNodes, fromClient("2001:db8::7")},
			wantCause: "DroppedBeforeIPVS",
			wantText:  "ufw allow",
		},
		{
			name:      "a trace proves the drop on a single node",
			changes:   []change{singleNode, admitsOnlyNodes, fromOffice, traceSawDrop},
			wantCause: "DroppedBeforeIPVS",
			wantText:  "ufw allow",
		},
		{
			name:      "the director's status proves the drop without a client",
			changes:   []change{admitsOnlyNodes, statusReportsDrop},
			wantCause: "DroppedBeforeIPVS",
			wantText:  "ufw allow",
		},
		{
			name:       "a client that the firewall admits passes",
			changes:    []change{admitsOnlyNodes, fromClient("192.0.2.23")},
			wantStatus: OK,
			wantText:   "answers from b.",
		},
		{
			name:       "a firewall that admits the directors' network causes a note",
			changes:    []change{firewallAdmits("192.0.2.0/24")},
			wantStatus: OK,
			wantText:   "not all clients",
		},
		{
			name:             "a firewall may drop the standby and admit the client",
			changes:          []change{admitsOnlyOffice, standbyGetsNoReply, fromOffice},
			wantStatus:       OK,
			wantUntestedStep: "firewall",
		},
		{
			name:             "a standby that passes disproves the evaluation of the rules",
			changes:          []change{admitsOnlyOffice, fromClient("192.0.2.7")},
			wantStatus:       OK,
			wantUntestedStep: "firewall",
		},
		{
			name:       "without a result for the source, only the chain is named",
			changes:    []change{firewallAdmits(), fromOffice},
			wantStatus: OK,
			wantText:   "chain input",
		},
		{
			name:       "a client that the firewall admits passes on a single node",
			changes:    []change{singleNode, admitsOnlyOffice, fromOffice},
			wantStatus: OK,
		},
	})
}

func TestNetworkPolicyByAddress(t *testing.T) {
	podIgnoresDirectors := serverIgnores("a", "b")
	wantResults(t, []siteCase{
		{
			name:       "the policy may explain why the pod ignores the directors",
			changes:    []change{withPod, withIPBlock, podIgnoresDirectors},
			wantStatus: Unknown,
			wantText:   "admits only some",
		},
		{
			name:       "the policy may explain why the pod also ignores the agent",
			changes:    []change{withPod, withIPBlock, podIgnoresDirectors, agentGets(telemetry.Silent)},
			wantStatus: Unknown,
			wantText:   "admits only some",
		},
		{
			name:       "the policy may explain stalled clients",
			changes:    []change{singleNode, withIPBlock, halfOpenBehindRouter(3)},
			wantStatus: Unknown,
			wantText:   "admits only some",
		},
		{
			name:       "the policy may explain why the pod ignores the agent of a single node",
			changes:    []change{singleNode, withIPBlock, agentGets(telemetry.Silent)},
			wantStatus: Unknown,
			wantText:   "admits only some",
		},
		{
			name:      "without a policy the node is blamed",
			changes:   []change{withPod, podIgnoresDirectors},
			wantCause: "DroppedOnNode",
			wantText:  "or the pods reply on a second interface",
		},
	})
}
