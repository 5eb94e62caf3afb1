package conditions

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestReadyReportsBrokenTunnel(t *testing.T) {
	remote := member{addr: "10.0.0.1", pod: "web-1", weight: 1, health: health.Down}
	local := member{addr: "10.0.0.2", pod: "web-2", weight: 1, health: health.Up}
	for name, tc := range map[string]struct {
		members []member
		node    health.Status
		onTrial bool
		want    string
	}{
		"beside another pod": {[]member{remote, local}, health.Unknown, false, "True TunnelBroken"},
		"alone":              {[]member{remote}, health.Up, false, "False TunnelBroken"},
		"on trial":           {[]member{remote, local}, health.Up, true, "True TunnelBroken"},
		"alone and on trial": {[]member{remote}, health.Up, true, "False TunnelBroken"},
		"the node is dead":   {[]member{remote, local}, health.Down, false, "True Ready"},
	} {
		f := newFarm(pods("192.168.11.200"))
		f.vs.Labels = map[string]string{v1alpha1.LabelService: "web"}
		service := f.addService("192.168.11.200", 80, plan.Policy{}, tc.members...)
		address := f.out.Addresses[service.Key.Addr]
		server := netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr(remote.addr), Port: 80}
		node := health.Probe{Target: health.Target{Type: health.RemoteNode, Addr: netip.MustParseAddr("100.64.0.3")}}
		tunnel := health.Probe{Target: health.Target{Type: health.Tunnel, Addr: node.Target.Addr}}
		address.Desired.Checks[server] = []plan.Check{{Name: "node", Probe: node}, {Name: "cloud-1", Probe: tunnel}}
		others := f.out.Report
		f.out.Report = func(p health.Probe) health.Report {
			if p == tunnel && tc.onTrial {
				return health.Report{Status: health.Up, Feedback: health.Feedback{OnTrial: true}}
			}
			if status, found := map[health.Probe]health.Status{node: tc.node, tunnel: health.Down}[p]; found {
				return health.Report{Status: status, Unconfirmed: p == tunnel}
			}
			return others(p)
		}
		f.evaluate()
		got := VirtualServer(f.out)
		if have := inShort(got)["Ready"]; have != tc.want || int(got.RealServerCounts.Ready) != len(tc.members)-1 {
			t.Errorf("%s: Ready is %s with %+v, want %s without the remote pod", name, have, got.RealServerCounts, tc.want)
		}
		if tc.node == health.Down {
			continue
		}
		message := meta.FindStatusCondition(got.Conditions, v1alpha1.ConditionReady).Message
		for _, text := range []string{"node cloud-1", "services.forwardingMethod: ClusterProxy", "lvs-operator.io/forwarding-method: ClusterProxy"} {
			if !strings.Contains(message, text) {
				t.Errorf("%s: the message %q lacks %q", name, message, text)
			}
		}
		warns := func(e Event) bool { return e.Type == Warning && e.Reason == v1alpha1.ReasonTunnelBroken }
		if events := Events(f.vs.Status, got); !slices.ContainsFunc(events, warns) {
			t.Errorf("%s: the events %v have no warning about the tunnel", name, events)
		}
	}
}
