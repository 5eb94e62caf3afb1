package announce

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// In a small cluster, the family with fewer VIPs and its repetitions must not delay VIPs that were announced earlier.
func TestSmallDualStackTakeoverInformsNodesInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const limit = 1600 * time.Millisecond
		nodes4, vips4 := consecutive("198.18.0.1", 30), consecutive("198.19.0.1", 34)
		vips := slices.Concat(vips4, consecutive("2001:db8:2::1", 30))
		b := startFixture(t, nil)
		b.SetNodes(slices.Concat(nodes4, consecutive("2001:db8:1::1", 30)))
		b.SetVIPs(vips)
		b.SetActive(vips)
		b.advance(limit)
		informed := map[[2]netip.Addr]bool{}
		for _, frame := range b.net.open(ethernet.IPv4).take() {
			if arp, err := ethernet.DecodeARP(frame); err == nil && slices.Contains(nodes4, arp.TargetIP) {
				informed[[2]netip.Addr{arp.SenderIP, arp.TargetIP}] = true
			}
		}
		if want := len(nodes4) * len(vips4); len(informed) != want {
			t.Errorf("%d of %d IPv4 copies were sent within %s", len(informed), want, limit)
		}
	})
}
