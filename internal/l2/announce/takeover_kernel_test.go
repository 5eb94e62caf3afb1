//go:build kernel

package announce

import (
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func TestPointToUpdatesClientCache(t *testing.T) {
	forEachFamily(t, func(t *testing.T, vip netip.Addr) {
		_, d, c := directorAndClient(t, nil)
		c.setNeighbor(vip, ownMAC, netlink.NUD_REACHABLE)
		eventually(t, "the client's entry to move", func() bool {
			if err := d.PointTo(vip, peer); err != nil {
				t.Fatal(err)
			}
			mac, _ := c.neighborEntry(vip)
			return mac == peer
		})
	})
}

// BenchmarkTakeover measures the time to announce 10,000 standby VIPs, and compares it with sending
// the same frames directly.
//
//	go test -tags kernel -run - -bench Takeover ./internal/l2/announce
func BenchmarkTakeover(b *testing.B) {
	const count = 10_000
	var vips []netip.Addr
	for vip := netip.MustParseAddr("10.0.0.1"); len(vips) < count; vip = vip.Next() {
		vips = append(vips, vip)
	}
	var bare, first, all time.Duration
	for range b.N {
		s := newLAN(b)
		d := newDirector(s.addHost("director", ownMAC, "192.0.2.2/24"), nil)
		d.Hold(vips...)
		socket := d.listen(ethernet.IPv4)
		start := time.Now()
		for _, vip := range vips {
			for _, frame := range ethernet.Gratuitous(ownMAC, vip) {
				must(b, socket.Send(frame))
			}
		}
		bare += time.Since(start)
		before := d.Stats().Announced
		start = time.Now()
		d.Advertise(vips...)
		announced := func(count uint64) time.Duration {
			for range time.Tick(100 * time.Microsecond) {
				if d.Stats().Announced >= before+count {
					break
				}
			}
			return time.Since(start)
		}
		first += announced(1)
		all += announced(count)
		d.stop()
	}
	b.ReportMetric(float64(first.Microseconds())/float64(b.N), "µs-to-first")
	b.ReportMetric(float64(all.Microseconds())/float64(b.N)/1000, "ms-to-last")
	b.ReportMetric(float64(all)/float64(bare), "x-bare")
}
