package announce

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func tableOf(nodes []netip.Addr) neighborTable {
	table := neighborTable{}
	for _, node := range nodes {
		table[node] = client
	}
	return table
}

// The director's kernel has neighbor entries only for the nodes that it has talked to.
func TestNodesWithoutANeighborEntryCauseNoBroadcastStorm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes, vips := consecutive("198.18.0.1", 300), consecutive("198.19.0.1", 100)
		known := nodes[:30]
		b := startFixture(t, func(c *Config) { c.Neighbors = tableOf(known) })
		b.SetNodes(nodes)
		b.SetVIPs(vips)
		b.SetActive(vips)
		b.advance(time.Minute)
		broadcasts := 0
		for _, frame := range b.net.open(ethernet.IPv4).take() {
			arp, err := ethernet.DecodeARP(frame)
			isCopy := err == nil && arp.TargetIP != arp.SenderIP
			if isCopy && arp.Destination == ethernet.Broadcast {
				broadcasts++
			}
		}
		if broadcasts > 2500 {
			t.Errorf("%d copies for nodes were broadcast", broadcasts)
		}
	})
}

func TestFewVIPsOfOneFamilyDoNotWaitForTheOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes6, vips6 := consecutive("2001:db8:1::1", 30), consecutive("2001:db8:2::1", 5)
		nodes := slices.Concat(consecutive("198.18.0.1", 30), nodes6)
		vips := slices.Concat(consecutive("198.19.0.1", 150), vips6)
		b := startFixture(t, func(c *Config) { c.Neighbors = tableOf(nodes) })
		b.SetNodes(nodes)
		b.SetVIPs(vips)
		b.SetActive(vips)
		b.advance(time.Second)
		informed := map[[2]netip.Addr]bool{}
		for _, frame := range b.net.open(ethernet.IPv6).take() {
			if ndp, err := ethernet.DecodeNDP(frame); err == nil && slices.Contains(nodes6, ndp.Target) {
				informed[[2]netip.Addr{ndp.From, ndp.Target}] = true
			}
		}
		if want := len(nodes6) * len(vips6); len(informed) != want {
			t.Errorf("%d of %d IPv6 copies were sent within a second", len(informed), want)
		}
	})
}
