package plan

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

func TestNodesAreReachedOnNetworkOfVIP(t *testing.T) {
	front, back := netip.MustParseAddr("fd00:10::31"), netip.MustParseAddr("fd00:20::31")
	s := Snapshot{Networks: []netip.Prefix{netip.PrefixFrom(front, 64)}, SecondaryNetworks: []netip.Prefix{netip.PrefixFrom(back, 64)}}
	for _, tc := range []struct {
		vip  string
		node []netip.Addr
		want netip.Addr
		// Connection sync needs the same delivery address from every version.
		delivery string
	}{
		{"fd00:10::200", []netip.Addr{back, front}, front, "100::31"},
		{"fd00:20::200", []netip.Addr{front, back}, back, "100::c08d:f1f6:0:31"},
		{"fd00:20::200", []netip.Addr{front}, front, "100::31"},
		{"fd00:10::200", []netip.Addr{back}, netip.Addr{}, ""},
	} {
		s.Key.Addr = netip.MustParseAddr(tc.vip)
		got := s.Topology().RouteTo(topology.Node{Addresses: tc.node})
		if got.Addr != tc.want || got.Addr.IsValid() && got.Delivery.String() != tc.delivery {
			t.Errorf("%+v: got %s as %s", tc, got.Addr, got.Delivery)
		}
	}
}
