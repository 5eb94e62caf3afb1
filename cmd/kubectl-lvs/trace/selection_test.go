package trace

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/diagnose"
)

func newState(nodes int) *cluster.State {
	vs := v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{
		Addresses: []v1alpha1.IPAddress{"2001:db8::1", "192.0.2.1"},
		Ports:     []v1alpha1.Port{{Port: 53, Protocol: v1alpha1.ProtocolUDP}, {Port: 5000, EndPort: 5100}, {Port: 80}},
	}}
	vs.Namespace, vs.Name = "shop", "web"
	state := &cluster.State{VirtualServers: []v1alpha1.VirtualServer{vs}, RealServerNodes: make([]v1alpha1.RealServerNode, nodes)}
	for i := range state.RealServerNodes {
		state.RealServerNodes[i].Name = fmt.Sprint("node", i)
		state.RealServerNodes[i].Status.VirtualServers = []string{"shop/web"}
	}
	return state
}

func TestChoosePort(t *testing.T) {
	for _, tc := range []struct{ query, from, want string }{
		{"vs/web", "", "only 192.0.2.1:80/TCP was traced"},
		{"vs/web", "2001:db8::9", "only [2001:db8::1]:53/UDP was traced"},
		{"[2001:db8::1]:80", "", "[2001:db8::1]:80/TCP []"},
		{"192.0.2.1:5050", "", "192.0.2.1:5050/TCP []"},
		{"192.0.2.1:53", "", "add --from"},
		{"192.0.2.1:80", "2001:db8::9", "different IP families"},
		{"192.0.2.1:81", "", "none <nil>"},
	} {
		q, _ := diagnose.ParseQuery(tc.query, "shop")
		q.Client, _ = netip.ParseAddr(tc.from)
		chosen, gaps, err := choosePort(newState(0), q, func(to netip.AddrPort) bool { return to.Addr().Is4() })
		got := fmt.Sprint("none ", err)
		if chosen != nil {
			got = fmt.Sprint(chosen.target, gaps)
		}
		if !strings.Contains(got, tc.want) {
			t.Errorf("%s from %q: got %q, want %q", tc.query, tc.from, got, tc.want)
		}
	}
}

func TestChooseReporters(t *testing.T) {
	for _, tc := range []struct {
		nodes      int
		only, want string
	}{
		{maxNodes, "", "the agent on node63] <nil>"},
		{maxNodes + 1, "", "needs 65 nodes, and the limit is 64"},
		{maxNodes + 1, "node7", "[the agent on node7] <nil>"},
		{1, "node7", `--node "node7" has no server`},
	} {
		state := newState(tc.nodes)
		if got := fmt.Sprint(chooseReporters(state, &state.VirtualServers[0], strings.Fields(tc.only))); !strings.Contains(got, tc.want) {
			t.Errorf("%d nodes, only %q: got %q, want %q", tc.nodes, tc.only, got, tc.want)
		}
	}
}
