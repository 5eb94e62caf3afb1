package diagnose

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestRemediesForSelectedNodes(t *testing.T) {
	node := func(state, cause string) []telemetry.Server {
		return []telemetry.Server{{Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("192.0.2.9:80"), Pod: "node/c", State: state, Cause: cause}}
	}
	for cause, tc := range map[string]struct {
		servers []telemetry.Server
		advice  string
	}{
		"NoRealServers":        {nil, "nodeSelector"},
		"AllRealServersDown":   {node("Down", ""), "edit virtualservers.lvs-operator.io"},
		"RealServerNotAllowed": {node("Down", "RealServerNotAllowed"), "field nodes"},
		CauseAllDrained:        {node("Draining", ""), "enable -n shop node/c"},
	} {
		w := newWorld()
		w.Reader = drainedObject{name: "c"}
		w.vs.Spec.NodeSelector = &metav1.LabelSelector{}
		w.ports["a"].Servers = tc.servers
		w.wantProblem(t, cause, tc.advice)
	}
}

func TestChecksOfPodsPointToANetworkPolicy(t *testing.T) {
	w := newWorld()
	w.ports["a"].Servers = []telemetry.Server{{Kind: telemetry.RealServer, Address: podAddress, Pod: "web-1", State: "Down"}}
	w.wantProblem(t, v1alpha1.ReasonAllRealServersDown, "describe pod web-1")
	w.vs.Spec.HealthChecks = make([]v1alpha1.HealthCheck, 1)
	w.wantProblem(t, v1alpha1.ReasonAllRealServersDown, "NetworkPolicy")
	w.wantProblem(t, v1alpha1.ReasonAllRealServersDown, "Overrule")
}

func TestLastHopOfASelectedNodeNamesNoPod(t *testing.T) {
	w := newWorld()
	w.vs.Spec.NodeSelector = &metav1.LabelSelector{}
	e := evidence{state: &w.state, vs: w.vs}
	address := netip.MustParseAddrPort("192.0.2.9:80")
	for cause, reply := range map[string]telemetry.Reply{CauseNotListening: telemetry.Refused, CauseDroppedOnNode: telemetry.Accepted} {
		h := hop{name: "c", counted: true, received: 1}
		h.pods = []telemetry.Server{{Address: address, Pod: "node/c"}}
		h.fromDirector.VIP = telemetry.Silent
		h.fromAgent = telemetry.Probe{ForwardingDisabled: true, Servers: []telemetry.ServerProbe{{Address: address, Direct: reply}}}
		f, broken := e.brokenHop(&h)
		if !broken || f.problem.Cause != cause || strings.Contains(f.observed[0]+f.problem.Remedy+f.problem.Command, "pod") {
			t.Errorf("got %q and %+v, want %s without a pod", f.observed, f.problem, cause)
		}
	}
}

func TestFloatingAddressNamesItsServerAndSpares(t *testing.T) {
	w := newWorld()
	w.vs.Spec.Floating = &v1alpha1.Floating{}
	e := evidence{vs: w.vs, port: *w.ports["a"], isLive: true}
	e.port.Servers = append(e.port.Servers, telemetry.Server{Kind: telemetry.RealServer, Address: netip.MustParseAddrPort("192.0.2.8:80"), State: "Up", Spare: true})
	want := []string{"192.0.2.9 gets all new connections", "192.0.2.8 is a spare, and was not tested"}
	if diff := cmp.Diff(want, e.servers().observed); diff != "" {
		t.Errorf("observed (-want +got):\n%s", diff)
	}
}

func TestDrainNeedsAnotherServer(t *testing.T) {
	serverIgnoresARP := func(s *site) {
		s.probes["a"].Servers[0] = telemetry.ServerProbe{Address: s.ports["a"].Servers[0].Address, Absent: true}
	}
	withSecondServer := func(s *site) {
		s.ports["a"].Servers = append(s.ports["a"].Servers, telemetry.Server{Kind: telemetry.RealServer, Address: podAddress, Weight: 1})
	}
	wantResults(t, []siteCase{
		{
			name:      "the only server is not drained",
			changes:   []change{serverIgnoresARP},
			wantCause: "ServerUnreachable",
			wantText:  "Then test again",
		},
		{
			name:      "one of two servers is drained",
			changes:   []change{serverIgnoresARP, withSecondServer},
			wantCause: "ServerUnreachable",
			wantText:  "kubectl lvs drain -n shop --virtualserver web 192.0.2.9",
		},
	})
}

func TestEjectionHidesNoFaultOfTheVIP(t *testing.T) {
	ejected := func(vip, direct telemetry.Reply) []change {
		return []change{func(s *site) {
			host := netip.MustParseAddrPort("192.0.2.8:80")
			s.ports["a"].Servers = append(s.ports["a"].Servers, telemetry.Server{
				Kind: telemetry.RealServer, Address: host, Method: "DR", State: "Down", Reason: conditions.EjectedReason("no answer"), Ejected: true,
			})
			s.probes["a"].Servers = append(s.probes["a"].Servers, telemetry.ServerProbe{Address: host, MAC: "mac-8", VIP: vip, Direct: direct})
		}}
	}
	const addVIP = "ip address add 192.0.2.1/32 dev lo"
	wantResults(t, []siteCase{
		{name: "the host ignores the VIP", changes: ejected(telemetry.Silent, telemetry.Accepted), wantCause: "VIPMissing", wantText: addVIP},
		{name: "the host routes it back", changes: ejected(telemetry.RoutedBack, telemetry.Refused), wantCause: "VIPMissing", wantText: addVIP},
		{name: "the program listens elsewhere", changes: ejected(telemetry.Refused, telemetry.Accepted), wantCause: "NotListeningOnVIP"},
		{name: "the program has stopped", changes: ejected(telemetry.Refused, telemetry.Refused), wantStatus: OK},
		{name: "the host is repaired", changes: ejected(telemetry.Accepted, telemetry.Accepted), wantStatus: OK},
	})
}
