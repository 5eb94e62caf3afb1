package lasthop

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestHasWrongSource(t *testing.T) {
	const selected, other, outside, internal = "10.244.0.2", "10.244.0.3", "198.51.100.1", "192.0.2.31"
	parse := netip.MustParseAddr
	vip := parse("192.0.2.1")
	desired := desiredFlows{sources: map[netip.Addr]bool{vip: true}, egress: netstate.Egress{
		Sources:  map[netip.Addr]netstate.EgressSource{vip: {Ports: netstate.SourcePorts{First: 4096, Last: 8191}}},
		Pods:     map[netip.Addr]netip.Addr{parse(selected): vip},
		Internal: []netip.Addr{parse(internal)},
	}}
	for _, tc := range []struct {
		pod, source, server string
		tcp, udp            bool
	}{
		{selected, "192.0.2.1:5000", outside, false, false},
		{selected, "192.0.2.1:9000", outside, true, true},
		{selected, "192.0.2.31:5000", outside, false, true},
		{selected, selected + ":5000", internal, false, false},
		{other, "192.0.2.1:5000", outside, true, true},
		{other, "192.0.2.31:5000", outside, false, false},
		{"192.0.2.1", "192.0.2.1:80", outside, false, false},
	} {
		for protocol, want := range map[netstate.Protocol]bool{netstate.TCP: tc.tcp, netstate.UDP: tc.udp} {
			origin := netstate.ServiceKey{Key: netstate.Key{Addr: parse(tc.pod)}, Protocol: protocol, Port: 1}
			if got := desired.isStale(flow{origin: origin, replier: parse(tc.server), source: netip.MustParseAddrPort(tc.source)}); got != want {
				t.Errorf("%v from %s as %s to %s is stale: %t, want %t", protocol, tc.pod, tc.source, tc.server, got, want)
			}
		}
	}
}
