package diagnose

import (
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
	type policy = v1alpha1.BGPRange
	type changes = []func(*world)
	onlyB := []string{"leaf-b"}
	for name, tc := range map[string]struct {
		policy     policy
		changes    changes
		want, text string
	}{
		"L2 only":               {policy{Announce: "L2"}, nil, "ok", "only by ARP"},
		"BGP only":              {policy{Announce: "BGP"}, changes{noARP}, "ok", "only by BGP"},
		"no permitted session":  {policy{Announce: "BGP", Peers: []string{"c"}}, nil, "NoBGPSession", ""},
		"restricted":            {policy{Peers: onlyB}, nil, "ok", "advertised by b;"},
		"aggregate":             {policy{Aggregate: &v1alpha1.BGPAggregate{IPv4PrefixLength: 28, Peers: onlyB}}, nil, "ok", "b receives the host route and the aggregate 192.0.2.0/28"},
		"withdrawn":             {policy{}, changes{serverDown("a", ""), serverDown("b", "")}, "AllRealServersDown", "is withdrawn"},
		"no endpoint to proxy":  {policy{}, changes{proxyWithoutEndpoints}, "NoReadyEndpoints", "is withdrawn"},
		"broken tunnel":         {policy{}, changes{tunnelToNode(telemetry.Handshakes{HalfOpen: 3})}, "TunnelBroken", "drain node/10.0.0.7"},
		"damped":                {policy{}, changes{asTenant, notProgrammed("RouteDamped")}, "RouteDamped", "Wait"},
		"hidden policy":         {policy{}, changes{hiddenPool, noARP}, "unknown", "may announce"},
		"no ARP in one rack":    {policy{}, changes{noARP}, "NotResolved", ""},
		"no ARP across racks":   {policy{}, changes{twoRacks, noARP}, "ok", ""},
		"VIP in another rack":   {policy{}, changes{noARP, notProgrammed("DifferentNetwork")}, "DifferentNetwork", "priority"},
		"hosts in another rack": {policy{}, changes{twoRacks, serverDown("a", "NotAdjacent")}, "NotAdjacent", "b in another rack"},
		"unenforced": {policy{}, changes{func(w *world) {
			w.state.Directors[0].Status.Conditions[0].Status = "False"
			w.state.Directors[0].Status.Conditions[0].Reason = "OlderDirector"
		}}, "ok", "OlderDirector"},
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
		got := string(path.Status)
		if path.Problem != nil {
			got = path.Problem.Cause
		}
		if text := fmt.Sprint(path.Steps, path.Problem); got != tc.want || !strings.Contains(text, tc.text) {
			t.Errorf("%s: got %s, want %s with %q: %s", name, got, tc.want, tc.text, text)
		}
	}
}
