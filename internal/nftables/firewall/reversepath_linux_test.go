package firewall

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// noRoute encodes "fib saddr . mark oif missing", or with ". iif" if it is strict.
func noRoute(strict bool) []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: 1, FlagSADDR: true, FlagMARK: true, FlagIIF: strict, FlagPRESENT: true, ResultOIF: true},
		&expr.Cmp{Register: 1, Data: []byte{0}},
	}
}

func filterAt(hook *nftables.ChainHook, policy nftables.ChainPolicy, rules ...[]expr.Any) fakeRuleset {
	w := input(nftables.TableFamilyINet, "host", "filter", policy).with("filter", rules...)
	w.base[0].Hooknum = hook
	return w
}

func TestFindReversePathFilter(t *testing.T) {
	const strict, loose = true, false
	const accepting, dropping = nftables.ChainPolicyAccept, nftables.ChainPolicyDrop
	vip := netip.MustParseAddr("2001:db8::100")
	client := Packet{Interface: "eth0", VIP: vip, Protocol: netstate.TCP, Port: 80}
	toPod := Packet{Interface: netstate.OwnPodsEnd, VIP: vip, Protocol: netstate.TCP, Tracked: true, ToPod: true, SourceRoute: RouteElsewhere}
	fromVIP := Packet{Interface: "eth0", VIP: vip, Source: vip, Protocol: netstate.TCP, Tracked: true, Reply: true, SourceRoute: RouteLocal}
	prerouting, forward := nftables.ChainHookPrerouting, nftables.ChainHookForward
	drop := to(expr.VerdictDrop, "")
	hasRoute := rule(noRoute(strict)[:1], []expr.Any{&expr.Cmp{Register: 1, Data: []byte{1}}})
	legacyMatch := func(flags byte) []expr.Any { return rule(iptables("rpfilter", &xt.Unknown{flags}), drop) }
	for name, c := range map[string]struct {
		rules          fakeRuleset
		toPod, fromVIP bool
	}{
		"strict":                  {filterAt(prerouting, accepting, rule(noRoute(strict), drop)), true, true},
		"loose":                   {filterAt(prerouting, accepting, rule(noRoute(loose), drop)), false, true},
		"strict, before a reject": {filterAt(forward, accepting, rule(noRoute(strict), drop), drop), true, true},
		"loose, before a reject":  {filterAt(forward, accepting, rule(noRoute(loose), drop), drop), false, true},
		"only a reject":           {filterAt(forward, dropping, drop), false, false},
		"as an accepting rule":    {filterAt(prerouting, dropping, rule(hasRoute, accept())), true, true},
		"with an exemption":       {filterAt(prerouting, accepting, rule(from(netstate.OwnPodsEnd), accept()), rule(noRoute(strict), drop)), false, true},
		"for another interface":   {filterAt(prerouting, accepting, rule(from("eth1"), noRoute(strict), drop)), false, false},
		"only new connections":    {filterAt(forward, accepting, rule(states(established), accept()), rule(noRoute(strict), drop)), true, false},
		"ip6tables":               {filterAt(prerouting, accepting, legacyMatch(0b1010)), true, true},
		"ip6tables, loose":        {filterAt(prerouting, accepting, legacyMatch(0b1011)), false, true},
		"ip6tables, accept-local": {filterAt(prerouting, accepting, legacyMatch(0b1110)), true, false},
	} {
		t.Run(name, func(t *testing.T) {
			for packet, dropped := range map[Packet]bool{client: false, toPod: c.toPod, fromVIP: c.fromVIP} {
				var want []Chain
				if dropped {
					want = []Chain{{Family: "inet", Table: "host", Name: "filter", ReversePath: true}}
				}
				got, err := find(t.Context(), c.rules, packet)
				if diff := cmp.Diff(want, got); err != nil || diff != "" {
					t.Errorf("%+v: error %v (-want +got):\n%s", packet, err, diff)
				}
			}
		})
	}
}

func TestAdviceForReversePathFilter(t *testing.T) {
	other := Chain{Family: "inet", Table: "host", Name: "filter", ReversePath: true}
	for want, got := range map[string]string{
		"IPv6_rpfilter=no":                                Chain{Manager: "firewalld", ReversePath: true}.Advice(Packet{}),
		"inet host filter iifname ip6tnl0 accept":         other.Advice(Packet{Interface: "ip6tnl0", SourceRoute: RouteElsewhere}),
		"make it loose":                                   other.Advice(Packet{Interface: "eth0", SourceRoute: RouteElsewhere}),
		"inet host filter ip6 saddr 2001:db8::100 accept": other.Advice(Packet{Source: netip.MustParseAddr("2001:db8::100"), SourceRoute: RouteLocal}),
	} {
		if !strings.Contains(got, want) {
			t.Errorf("Advice() = %q, want it to contain %q", got, want)
		}
	}
}
