package diagnose

import (
	"cmp"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// newRoutedWorld gives each director of newWorld its own peer.
func newRoutedWorld(policy v1alpha1.BGPRange) *world {
	w := newWorld()
	policy.Addresses = []v1alpha1.AddressRange{"192.0.2.0/28"}
	w.state.BGP = map[string]*v1alpha1.BGP{"": {Withdraw: v1alpha1.WithdrawWhenUnavailable, Ranges: []v1alpha1.BGPRange{policy}}}
	for i, peer := range []string{"leaf-a", "leaf-b"} {
		s := &w.state.Directors[i].Status
		s.Address = fmt.Sprint("192.0.2.2", i)
		s.Addresses = []string{s.Address + "/24"}
		s.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionRoutePolicyEnforced}, {Type: v1alpha1.ConditionRoutesAdvertised}}
		s.BGPPeers = []v1alpha1.BGPPeerStatus{{Name: peer, State: v1alpha1.BGPEstablished, Families: []v1alpha1.BGPFamily{"IPv4"}}}
	}
	return w
}

func noARP(w *world) { w.probes["b"].Responders = nil }

func hiddenPool(w *world) { w.state.BGP = nil }

func asTenant(w *world) {
	w.state = cluster.State{VirtualServers: w.state.VirtualServers}
	w.ports = nil
}

func twoRacks(w *world) {
	w.state.Directors[1].Status.Address = "10.0.0.2"
	w.state.Directors[1].Status.Addresses = []string{"10.0.0.2/24"}
}

func notProgrammed(reason string) func(*world) {
	return func(w *world) {
		w.vs.Status.Conditions[1] = metav1.Condition{Type: "Programmed", Status: "False", Reason: reason}
	}
}

func serverDown(director, cause string) func(*world) {
	return func(w *world) {
		w.ports[director].Servers[0] = telemetry.Server{Kind: telemetry.RealServer, State: "Down", Cause: cause}
	}
}

func proxyWithoutEndpoints(w *world) {
	w.vs.Spec.ServiceName = "web"
	w.Reader = drainedObject{}
	for node, port := range w.ports {
		port.Proxied = true
		port.NoEndpoints = true
		w.probes[node].Through = ""
	}
}

func tunnelToNode(handshakes telemetry.Handshakes) func(*world) {
	return func(w *world) {
		node := telemetry.Server{Kind: telemetry.Node, Address: netip.MustParseAddrPort("10.0.0.7:80"), Method: "TUN", Weight: 1}
		w.Reader = drainedObject{}
		w.ports["a"].Servers = append(w.ports["a"].Servers, node)
		w.probes["a"].Servers = append(w.probes["a"].Servers, telemetry.ServerProbe{Address: node.Address, Routed: handshakes})
	}
}

func TestPolicyAndRacks(t *testing.T) {
	onlyB := []string{"leaf-b"}
	for name, tc := range map[string]struct {
		policy  v1alpha1.BGPRange
		changes []func(*world)
		// A case has wantCause if the diagnosis must fail, and wantStatus otherwise.
		wantCause  string
		wantStatus Status
		wantText   string
	}{
		"a range for L2 has no route": {
			policy:     v1alpha1.BGPRange{Announce: "L2"},
			wantStatus: OK,
			wantText:   "only by ARP",
		},
		"a range for BGP needs no ARP reply": {
			policy:     v1alpha1.BGPRange{Announce: "BGP"},
			changes:    []func(*world){noARP},
			wantStatus: OK,
			wantText:   "only by BGP",
		},
		"no session exists with the permitted peer": {
			policy:    v1alpha1.BGPRange{Announce: "BGP", Peers: []string{"c"}},
			wantCause: "NoBGPSession",
		},
		"only the director with the permitted peer advertises": {
			policy:     v1alpha1.BGPRange{Peers: onlyB},
			wantStatus: OK,
			wantText:   "advertised by b;",
		},
		"a peer receives the aggregate beside the host route": {
			policy:     v1alpha1.BGPRange{Aggregate: &v1alpha1.BGPAggregate{IPv4PrefixLength: 28, Peers: onlyB}},
			wantStatus: OK,
			wantText:   "b receives the host route and the aggregate 192.0.2.0/28",
		},
		"the route is withdrawn when all servers are down": {
			changes:   []func(*world){serverDown("a", ""), serverDown("b", "")},
			wantCause: "AllRealServersDown",
			wantText:  "is withdrawn",
		},
		"the route is withdrawn when kube-proxy has no endpoint": {
			changes:   []func(*world){proxyWithoutEndpoints},
			wantCause: "NoReadyEndpoints",
			wantText:  "is withdrawn",
		},
		"stalled clients reveal a broken tunnel": {
			changes:   []func(*world){tunnelToNode(telemetry.Handshakes{HalfOpen: 3})},
			wantCause: "TunnelBroken",
			wantText:  "drain node/10.0.0.7",
		},
		"a tenant learns that the route is suppressed": {
			changes:   []func(*world){asTenant, notProgrammed("RouteDamped")},
			wantCause: "RouteDamped",
			wantText:  "Wait",
		},
		"a hidden policy may explain a missing ARP reply": {
			changes:    []func(*world){hiddenPool, noARP},
			wantStatus: Unknown,
			wantText:   "may announce",
		},
		"a missing ARP reply is a failure within one rack": {
			changes:   []func(*world){noARP},
			wantCause: "NotResolved",
		},
		"a missing ARP reply is normal across racks": {
			changes:    []func(*world){twoRacks, noARP},
			wantStatus: OK,
		},
		"the VIP belongs to another rack": {
			changes:   []func(*world){noARP, notProgrammed("DifferentNetwork")},
			wantCause: "DifferentNetwork",
			wantText:  "priority",
		},
		"only a director in another rack reaches the hosts": {
			changes:   []func(*world){twoRacks, serverDown("a", "NotAdjacent")},
			wantCause: "NotAdjacent",
			wantText:  "b in another rack",
		},
	} {
		w := newRoutedWorld(tc.policy)
		for _, change := range tc.changes {
			change(w)
		}
		report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
		if err != nil {
			t.Fatal(err)
		}
		path := report.Paths[0]
		want := cmp.Or(tc.wantCause, string(tc.wantStatus))
		got := string(path.Status)
		if path.Problem != nil {
			got = path.Problem.Cause
		}
		if text := fmt.Sprint(path.Steps, path.Problem); got != want || !strings.Contains(text, tc.wantText) {
			t.Errorf("%s: got %s, want %s with %q: %s", name, got, want, tc.wantText, text)
		}
	}
}
