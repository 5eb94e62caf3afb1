package announce

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"
)

func consecutive(first string, count int) (addrs []netip.Addr) {
	for addr := netip.MustParseAddr(first); len(addrs) < count; addr = addr.Next() {
		addrs = append(addrs, addr)
	}
	return addrs
}

func TestNodesGetOnlyTheInitialBurst(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes, vips  []netip.Addr
		controlPlane netip.Addr
		want         uint64
	}{
		"IPv4":               {nodes: consecutive("198.18.0.1", 5), vips: []netip.Addr{vip4, vip4b}, want: 5 * 2 * burstLength},
		"IPv6":               {nodes: consecutive("2001:db8:1::1", 5), vips: []netip.Addr{vip4, vip6}, want: 5 * burstLength},
		"a large cluster":    {nodes: consecutive("198.18.0.1", 600), vips: []netip.Addr{vip4, vip4b}},
		"its API server VIP": {nodes: consecutive("198.18.0.1", 600), vips: []netip.Addr{vip4, vip4b}, controlPlane: vip4, want: 600 * 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startFixture(t, func(c *Config) { c.ControlPlane = tc.controlPlane })
				b.SetNodes(tc.nodes)
				b.SetActive(tc.vips)
				b.advance(2 * time.Second)
				early := b.Stats().Directed
				b.advance(3 * time.Minute)
				if late := b.Stats().Directed - early; early != tc.want || late != 0 {
					t.Errorf("%d frames to nodes in the first 2 s and %d later, want %d and 0", early, late, tc.want)
				}
			})
		})
	}
}
