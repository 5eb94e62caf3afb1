package firewall

import (
	"net/netip"
	"testing"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// A chain that runs before DNAT sees the VIP as the destination, also of a packet that continues to a pod.
func TestReversePathFilterWithAnExemptionForTheVIP(t *testing.T) {
	vip := netip.MustParseAddr("2001:db8::100")
	toVIP := []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: 24, Len: 16},
		&expr.Cmp{Register: 1, Data: vip.AsSlice()},
	}
	rules := filterAt(nftables.ChainHookPrerouting, nftables.ChainPolicyAccept,
		rule(toVIP, accept()), rule(noRoute(true), to(expr.VerdictDrop, "")))
	rules.base[0].Priority = nftables.ChainPriorityRaw
	for _, toPod := range []bool{false, true} {
		packet := Packet{
			Interface: netstate.OwnPodsEnd, VIP: vip, Protocol: netstate.TCP, Port: 80, Tracked: true, ToPod: toPod, SourceRoute: RouteElsewhere,
		}
		if got, err := find(t.Context(), rules, packet); err != nil || len(got) > 0 {
			t.Errorf("with ToPod %t, the packet is dropped by %v, want no chain; error: %v", toPod, got, err)
		}
	}
}

func TestReversePathFilterAfterARuleThatCannotBeEvaluated(t *testing.T) {
	vip := netip.MustParseAddr("2001:db8::100")
	address := func(offset uint32) []expr.Any {
		return []expr.Any{
			&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: 16},
			&expr.Cmp{Register: 1, Data: vip.AsSlice()},
		}
	}
	source, destination := address(8), address(24)
	port := []expr.Any{
		&expr.Payload{DestRegister: 1, Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2},
		&expr.Cmp{Register: 1, Data: []byte{0, 81}},
	}
	drop := to(expr.VerdictDrop, "")
	for name, c := range map[string]struct {
		first     []expr.Any
		uncertain bool
	}{
		"an accepted source":          {rule(source, accept()), true},
		"an address after DNAT":       {rule(destination, accept()), true},
		"a port after DNAT":           {rule(port, accept()), true},
		"a return":                    {rule(source, to(expr.VerdictReturn, "")), true},
		"a jump to an accepting rule": {rule(source, to(expr.VerdictJump, "allow")), true},
		"a verdict map":               {[]expr.Any{&expr.Lookup{SourceRegister: 1, IsDestRegSet: true}}, true},
		"a jump to a dropping rule":   {rule(source, to(expr.VerdictJump, "deny")), false},
		"a dropped source":            {rule(source, drop), false},
		"on another interface":        {rule(source, from("eth1"), accept()), false},
	} {
		rules := filterAt(nftables.ChainHookPrerouting, nftables.ChainPolicyAccept, c.first, rule(noRoute(true), drop)).
			with("allow", accept()).with("deny", drop)
		packet := Packet{Interface: "eth0", VIP: vip, Protocol: netstate.TCP, Port: 80, Tracked: true, ToPod: true, SourceRoute: RouteElsewhere}
		if got, err := find(t.Context(), rules, packet); err != nil || len(got) != 1 || got[0].Uncertain != c.uncertain {
			t.Errorf("%s: got %#v, want one chain with Uncertain %t; error: %v", name, got, c.uncertain, err)
		}
	}
}

func TestNamedClientAfterARuleThatCannotBeEvaluated(t *testing.T) {
	packet := Packet{
		Interface: "eth0", Source: netip.MustParseAddr("203.0.113.7"), VIP: netip.MustParseAddr("192.0.2.1"), Protocol: netstate.TCP, Port: 80,
	}
	for uncertain, first := range map[bool][]expr.Any{
		true:  rule([]expr.Any{&expr.Match{Name: "set"}}, accept()),
		false: rule(from("eth1"), accept()),
	} {
		rules := filterAt(nftables.ChainHookInput, nftables.ChainPolicyDrop, first)
		if got, err := find(t.Context(), rules, packet); err != nil || len(got) != 1 || got[0].Uncertain != uncertain {
			t.Errorf("got %#v, want one chain with Uncertain %t; error: %v", got, uncertain, err)
		}
	}
}
