package director

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
)

func TestAnnouncementsGoOnlyToNextHopsOnTheLink(t *testing.T) {
	const uplink, tunnel = 2, 7
	for name, tc := range map[string]struct {
		addr string
		link int
		want bool
	}{
		"a node":                          {"192.168.11.31", uplink, true},
		"a node through Calico's tunnel":  {"192.168.11.31", tunnel, true},
		"a link-local router":             {"fe80::1", uplink, true},
		"a neighbor of a DHCPv6 address":  {"fd00:11::31", uplink, true},
		"a node's end of an overlay":      {"10.244.7.0", tunnel, false},
		"a node's end of an IPv6 overlay": {"fd00:244:7::", tunnel, false},
	} {
		hop := routetable.NextHop{Addr: netip.MustParseAddr(tc.addr), LinkIndex: tc.link}
		env := statetest.NewEnv(1, nil)
		env.Update(func(v *state.View) {
			v.Host.Facts.Gateways, v.Host.Facts.NextHops = []netip.Addr{hop.Addr}, []routetable.NextHop{hop}
		})
		links := &linkSet{isNode: func(netip.Addr) bool { return false }}
		routers, nodes := links.nextHops(env.View(), "eth0")
		if got := len(routers)+len(nodes) == 1; got != tc.want {
			t.Errorf("%s gets announcements: %t, want %t", name, got, tc.want)
		}
	}
}
