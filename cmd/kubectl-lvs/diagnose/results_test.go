package diagnose

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// siteCase describes a site by its differences from a healthy one, in which director a is active and b is the standby.
type siteCase struct {
	name    string
	changes []change
	// A case has wantCause if the diagnosis must fail, and wantStatus otherwise.
	wantCause  string
	wantStatus Status
	// wantText must occur in the steps, the summary or the remedy.
	wantText string
	// wantUntestedStep names a step that must be marked as untested.
	wantUntestedStep string
}

func wantResults(t *testing.T, cases []siteCase) {
	t.Helper()
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			report := runSite(t, tc.changes)
			got, text := describe(report)
			if want := cmp.Or(tc.wantCause, string(tc.wantStatus)); got != want {
				t.Errorf("got %s, want %s: %s", got, want, text)
			}
			if !strings.Contains(text, tc.wantText) {
				t.Errorf("the report lacks %q: %s", tc.wantText, text)
			}
			if tc.wantUntestedStep != "" && !stepNamed(t, report, tc.wantUntestedStep).Untested {
				t.Errorf("the step %q is not marked as untested: %s", tc.wantUntestedStep, text)
			}
		})
	}
}

func stepNamed(t *testing.T, report Report, name string) Step {
	t.Helper()
	steps := report.Paths[0].Steps
	i := slices.IndexFunc(steps, func(step Step) bool { return step.Name == name })
	if i < 0 {
		t.Fatalf("the report has no step %q: %v", name, steps)
	}
	return steps[i]
}

// Only a standby can resolve the VIP and so confirm its announcement. Having none is no fault.
func TestAnnouncementOfASingleNodeIsUntestedButOK(t *testing.T) {
	report := runSite(t, []change{singleNode})
	if step := stepNamed(t, report, "announced"); report.Status != OK || step.Status != OK || !step.Untested {
		t.Errorf("the report is %s with the step %+v, want ok with an untested step that is ok", report.Status, step)
	}
}

func TestOnlyConnectionsCountAsTests(t *testing.T) {
	neighborHasFlow := func(s *site) { s.probes["a"].Servers[0].OnLink.Completed = 1 }
	usesNAT := func(s *site) {
		s.vs.Spec.ForwardingMethod = v1alpha1.ForwardingMethodNAT
		s.probes["a"].Servers[0].Direct = telemetry.Accepted
	}
	masqueradesClients := func(s *site) { s.vs.Spec.NAT = &v1alpha1.NAT{ClientAddress: v1alpha1.ClientAddressMasqueraded} }
	usesFirewallMark := func(s *site) { s.ports["a"].Marked = true }
	wantResults(t, []siteCase{
		{
			name:       "a standby's connection tests the whole path",
			changes:    []change{withPod},
			wantStatus: OK,
			wantText:   "192.0.2.1:80/TCP answers from b.",
		},
		{
			name:       "a single node has no standby to test the path",
			changes:    []change{singleNode},
			wantStatus: OK,
			wantText:   "no connection tested",
		},
		{
			name:             "only the agent tests the last hop of a single node",
			changes:          []change{singleNode},
			wantStatus:       OK,
			wantUntestedStep: "last hop",
		},
		{
			name:             "no probe tests a host's UDP port",
			changes:          []change{overUDP},
			wantStatus:       OK,
			wantUntestedStep: "VIP on server",
		},
		{
			name:             "no probe tests a pod's UDP port",
			changes:          []change{withPod, overUDP},
			wantStatus:       OK,
			wantUntestedStep: "last hop",
		},
		{
			name:             "UDP flows do not show that replies arrive",
			changes:          []change{overUDP, neighborHasFlow},
			wantStatus:       OK,
			wantUntestedStep: "return path",
		},
		{
			name:       "a lost probe from the network of a NAT server proves nothing",
			changes:    []change{usesNAT, standbyGetsNoReply},
			wantStatus: OK,
			wantText:   "no connection tested",
		},
		{
			name:      "a lost probe is a failure if all clients are masqueraded",
			changes:   []change{usesNAT, masqueradesClients, standbyGetsNoReply},
			wantCause: "NoReply",
		},
		{
			name:       "naming a client on the NAT server's network does not make a lost probe count",
			changes:    []change{usesNAT, fromClient("192.0.2.77"), standbyGetsNoReply},
			wantStatus: OK,
			wantText:   "no connection tested",
		},
		{
			name:      "a lost probe is a failure if clients on the NAT server's network stall too",
			changes:   []change{usesNAT, halfOpenOnLink(5), standbyGetsNoReply},
			wantCause: "NoReply",
		},
		{
			name:       "a probe of a marked service does not reach a server",
			changes:    []change{usesFirewallMark},
			wantStatus: OK,
			wantText:   "no connection tested",
		},
		{
			name:       "one half-open connection from behind a router is only a note",
			changes:    []change{halfOpenBehindRouter(1)},
			wantStatus: OK,
			wantText:   "router recently completed 0 of 1",
		},
		{
			name:             "one half-open connection from a neighbor leaves the return path untested",
			changes:          []change{halfOpenOnLink(1)},
			wantStatus:       OK,
			wantUntestedStep: "return path",
		},
		{
			name:      "three half-open connections from behind a router suggest a missing route",
			changes:   []change{halfOpenBehindRouter(3)},
			wantCause: "NoReturnRoute",
			wantText:  "SYN scan",
		},
		{
			name:      "three half-open connections with NAT suggest lost replies",
			changes:   []change{usesNAT, halfOpenBehindRouter(3)},
			wantCause: "NoReply",
			wantText:  "SYN scan",
		},
		{
			name:      "stalled clients of a single node may be a port scan",
			changes:   []change{singleNode, halfOpenBehindRouter(3)},
			wantCause: "HandshakesStall",
			wantText:  "SYN scan",
		},
		{
			name:      "stalled neighbors of a single node may be refused by a policy",
			changes:   []change{singleNode, halfOpenOnLink(3)},
			wantCause: "HandshakesStall",
			wantText:  "NetworkPolicy",
		},
		{
			name:      "stalled clients of a single node lead to a trace",
			changes:   []change{singleNode, halfOpenBehindRouter(3)},
			wantCause: "HandshakesStall",
			wantText:  "--trace",
		},
	})
}
