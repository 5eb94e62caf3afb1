package announce

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func consecutive(first string, count int) (addrs []netip.Addr) {
	for addr := netip.MustParseAddr(first); len(addrs) < count; addr = addr.Next() {
		addrs = append(addrs, addr)
	}
	return addrs
}

func TestNodesGetOnlyTheInitialBurst(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes, vips []netip.Addr
		want        uint64
	}{
		"IPv4": {nodes: consecutive("198.18.0.1", 5), vips: []netip.Addr{vip4, vip4b}, want: 5 * 2 * burstLength},
		"IPv6": {nodes: consecutive("2001:db8:1::1", 5), vips: []netip.Addr{vip4, vip6}, want: 5 * burstLength},
		// Only the first VIP has left the queue when its repetitions are due.
		"a large cluster": {nodes: consecutive("198.18.0.1", 600), vips: []netip.Addr{vip4, vip4b}, want: 600 * 3},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startFixture(t, nil)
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

// informedNodes counts, for each VIP, the nodes that were sent a copy since the last call.
func (b *fixture) informedNodes(nodes []netip.Addr) map[netip.Addr]int {
	type pair struct{ vip, node netip.Addr }
	informed, seen := map[netip.Addr]int{}, map[pair]bool{}
	for _, frame := range b.net.open(ethernet.IPv4).take() {
		arp, err := ethernet.DecodeARP(frame)
		sent := pair{arp.SenderIP, arp.TargetIP}
		if err == nil && !seen[sent] && slices.Contains(nodes, sent.node) {
			seen[sent] = true
			informed[sent.vip]++
		}
	}
	return informed
}

func TestEveryNodeLearnsOfEveryMovedVIP(t *testing.T) {
	for name, tc := range map[string]struct {
		nodes, unknown, held, moved int
		within                      time.Duration
	}{
		"34 of 34 VIPs":        {nodes: 30, held: 34, moved: 34, within: 1500 * time.Millisecond},
		"35 of 35 VIPs":        {nodes: 30, held: 35, moved: 35, within: 1500 * time.Millisecond},
		"1 of 35 VIPs":         {nodes: 30, held: 35, moved: 1, within: 50 * time.Millisecond},
		"500 nodes":            {nodes: 500, held: 20, moved: 20, within: 11 * time.Second},
		"few neighbor entries": {nodes: 500, unknown: 450, held: 20, moved: 20, within: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nodes, vips := consecutive("198.18.0.1", tc.nodes), consecutive("198.19.0.1", tc.held)
				known := nodes[:tc.nodes-tc.unknown]
				b := startFixture(t, func(c *Config) { c.Neighbors = tableOf(known) })
				b.SetNodes(nodes)
				b.SetVIPs(vips)
				b.SetActive(vips[:tc.moved])
				b.advance(tc.within)
				informed := b.informedNodes(known)
				for _, vip := range vips[:tc.moved] {
					if informed[vip] != len(known) {
						t.Fatalf("%d of %d nodes were sent %s", informed[vip], len(known), vip)
					}
				}
			})
		})
	}
}

func TestLargeTakeoverStartsWithTheAPIServerAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, vips := consecutive("198.18.0.1", 600), consecutive("198.19.0.1", 100)
		controlPlane := vips[len(vips)-1]
		b := startFixture(t, func(c *Config) {
			c.ControlPlane = controlPlane
			c.Neighbors = tableOf(nodes)
		})
		b.SetNodes(nodes)
		b.SetVIPs(vips)
		b.SetActive(vips)
		b.advance(1100 * time.Millisecond)
		if informed := b.informedNodes(nodes)[controlPlane]; informed != len(nodes) {
			t.Errorf("%d of %d nodes were sent the API server's VIP", informed, len(nodes))
		}
		b.advance(41 * time.Second)
		early := b.Stats().Directed
		b.advance(time.Minute)
		if late := b.Stats().Directed - early; late != 0 {
			t.Errorf("%d frames were sent after the nodes' entries had expired", late)
		}
	})
}
