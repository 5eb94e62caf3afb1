package announce

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// TestAllOfManyVIPsAreAnnouncedThoughThereIsNoRoom has a network card that takes a hundred frames a
// millisecond, and two thousand VIPs that move at once.
func TestAllOfManyVIPsAreAnnouncedThoughThereIsNoRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBench(t, nil)
		port := b.net.open(ethernet.IPv4)
		port.take()
		port.setRoom(100)
		var vips []netip.Addr
		for vip := netip.MustParseAddr("10.0.0.1"); len(vips) < 2000; vip = vip.Next() {
			vips = append(vips, vip)
		}
		b.Advertise(vips...)
		for range 60 {
			b.pass(time.Millisecond)
			port.setRoom(100)
		}
		announced := map[netip.Addr]bool{}
		for _, frame := range port.take() {
			if p, err := ethernet.DecodeARP(frame); err == nil {
				announced[p.SenderIP] = true
			}
		}
		if len(announced) < len(vips) {
			t.Errorf("after 60 ms %d of %d VIPs are announced", len(announced), len(vips))
		}
	})
}
