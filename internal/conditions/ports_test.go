package conditions

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestPortsListsEveryKindOfServer(t *testing.T) {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}, Protocol: netstate.TCP, Port: 80}
	at := func(addr string) netstate.DestinationKey {
		return netstate.DestinationKey{Service: service, Addr: netip.MustParseAddr(addr), Port: 80}
	}
	failing, removed, sorry, pod, node := at("192.0.2.10"), at("192.0.2.11"), at("192.0.2.12"), at("10.0.0.5"), at("240.0.2.31")
	serving, idle := netstate.Destination{Method: netstate.DR, Weight: 2}, netstate.Destination{Method: netstate.DR}
	check := func(kind health.Type) plan.Check {
		return plan.Check{Name: "node", Probe: health.Probe{Target: health.Target{Type: kind}}}
	}
	address := Address{
		State: netstate.State{Destinations: map[netstate.DestinationKey]netstate.Destination{removed: idle, sorry: idle, node: serving}},
		Desired: plan.Desired{
			Stored: plan.Stored{
				State:     netstate.State{Destinations: map[netstate.DestinationKey]netstate.Destination{failing: serving, node: serving}},
				Owners:    map[netstate.ServiceKey]types.NamespacedName{service: {Name: "web"}},
				Policies:  map[netstate.ServiceKey]*plan.Policy{service: {Sorry: sorry.Addr}},
				Delivered: map[netstate.DestinationKey]plan.Delivered{pod: {By: node.Addr, Destination: serving}},
				Nodes:     map[netip.Addr]netip.Addr{node.Addr: netip.MustParseAddr("192.0.2.31")},
				Checks:    map[netstate.DestinationKey][]plan.Check{failing: {check(health.ICMP)}, pod: {check(health.TCP), check(health.Node)}},
			},
			Servers: map[netstate.DestinationKey]plan.Server{pod: {Pod: "web-0", Weight: 2}},
		},
	}
	var got []string
	for _, s := range Ports(address, func(p health.Probe) health.Report {
		if p.Target.Type == health.ICMP {
			return health.Report{Status: health.Down, LastAttempt: time.Now(), LastError: "timed out", Failures: 4}
		}
		return health.Report{Status: health.Up, LastAttempt: time.Now()}
	})[0].Servers {
		got = append(got, fmt.Sprint(s.Kind, " ", s.Address, " ", s.Pod, " ", s.Method, " ", s.State, " ", s.Weight, s.Checks))
	}
	want := []string{
		"RealServer 10.0.0.5:80 web-0 Node Up 2 [{node  0 0} {(node)  0 0}]",
		"RealServer 192.0.2.10:80  DR Down 0 [{node timed out 0 4}]",
		"RealServer 192.0.2.11:80  DR Draining 0 []",
		"SorryServer 192.0.2.12:80  DR Draining 0 []",
		"Node 192.0.2.31:80  DR Up 2 []",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("servers (-want +got):\n%s", diff)
	}
}

func TestPortsNamesCauseAndCommand(t *testing.T) {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.TCP, Port: 21}
	key := netstate.DestinationKey{Service: service, Addr: vip.Next(), Port: 21}
	state := netstate.State{Destinations: map[netstate.DestinationKey]netstate.Destination{key: {Method: netstate.NAT, Weight: 1}}}
	failure := NATFailure{Reason: "SomeReason", Message: "any text", Command: "modprobe -r ip_vs_ftp"}
	address := Address{
		State:   state,
		Desired: plan.Desired{Stored: plan.Stored{State: state, Owners: map[netstate.ServiceKey]types.NamespacedName{service: {Name: "ftp"}}}},
		Broken:  map[netstate.DestinationKey]NATFailure{key: failure},
	}
	got := Ports(address, func(health.Probe) health.Report { return health.Report{} })[0].Servers[0]
	if got.Cause != failure.Reason || got.Command != failure.Command {
		t.Errorf("the server has the cause %q and the command %q, want those of %+v", got.Cause, got.Command, failure)
	}
}
