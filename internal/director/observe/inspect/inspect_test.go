package inspect

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// partialKernel fails after it has read one service.
type partialKernel struct {
	Kernel
	first telemetry.Statistics
}

func (k partialKernel) Statistics(_ context.Context, keys []netstate.ServiceKey) (map[netstate.ServiceKey]telemetry.Statistics, error) {
	return map[netstate.ServiceKey]telemetry.Statistics{keys[0]: k.first}, context.DeadlineExceeded
}

type oneNode struct {
	Director
	addr netip.Addr
}

func (d oneNode) Plan(netip.Addr) (plan.Desired, bool) {
	return plan.Desired{Stored: plan.Stored{Nodes: map[netip.Addr]netip.Addr{netstate.DeliveryAddress(d.addr): d.addr}}}, true
}

func TestMeasureAttributesTrafficToHostsAndNodes(t *testing.T) {
	host := netip.MustParseAddrPort("192.0.2.9:80")
	node := netip.MustParseAddrPort("192.0.2.31:80")
	target := func(port uint16) telemetry.Target {
		return telemetry.Target{VIP: netip.MustParseAddr("192.0.2.100"), Protocol: "TCP", Port: port}
	}
	servers := []telemetry.Server{
		{Kind: telemetry.RealServer, Address: host},
		{Kind: telemetry.Node, Address: node, Method: "DR"},
		{Kind: telemetry.RealServer, Address: host, Via: node.Addr()},
	}
	ports := []telemetry.Port{{Target: target(79), Proxied: true}, {Target: target(80), Marked: true, Servers: servers}, {Target: target(81)}}
	inspector := Inspector{Director: oneNode{addr: node.Addr()}, Kernel: partialKernel{first: telemetry.Statistics{Destinations: map[netip.AddrPort]telemetry.Traffic{
		host: {Connections: 1},
		netip.AddrPortFrom(netstate.DeliveryAddress(node.Addr()), 80): {Connections: 2},
	}}}}
	if err := inspector.Measure(t.Context(), ports); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("Measure = %v, want the kernel's error", err)
	}
	got := []*telemetry.Traffic{ports[0].Traffic, servers[0].Traffic, servers[1].Traffic, servers[2].Traffic, ports[2].Traffic}
	if diff := cmp.Diff([]*telemetry.Traffic{nil, {Connections: 1}, {Connections: 2}, nil, nil}, got); diff != "" {
		t.Errorf("traffic (-want +got):\n%s", diff)
	}
}
