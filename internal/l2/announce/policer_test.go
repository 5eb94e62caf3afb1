package announce

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// The simulation covers ARP, but has no IPv6.
func TestRouterThatLimitsNDPLearnsAllVIPs(t *testing.T) {
	const framesPerSecond, step = 15.0, 10 * time.Millisecond
	for _, count := range []int{10, 100} {
		synctest.Test(t, func(t *testing.T) {
			b, vips := startFixture(t, nil), consecutive("2001:db8:7::1", count)
			b.SetOwn(ownNetworks)
			b.SetGateways([]netip.Addr{client6})
			b.SetVIPs(vips)
			b.SetActive(vips)
			tokens, learned := framesPerSecond, map[netip.Addr]bool{}
			for range time.Minute / step {
				b.advance(step)
				tokens = min(framesPerSecond, tokens+framesPerSecond*step.Seconds())
				for _, frame := range b.net.open(ethernet.IPv6).take() {
					if tokens < 1 {
						break
					}
					tokens--
					if p, err := ethernet.DecodeNDP(frame); err == nil && p.Kind == ethernet.NDPAdvertisement {
						learned[p.Target] = true
					}
				}
			}
			if len(learned) != count {
				t.Errorf("the router has learned %d of %d VIPs", len(learned), count)
			}
		})
	}
}

// While a director is missing, each probe exhausts a router's limit for a moment. The period of the probes is one
// second plus their duration, which depends on the pool's settings.
func TestProbesNeverDisplaceAllLateAnnouncementsOfAVIP(t *testing.T) {
	const exhausted, step = 240 * time.Millisecond, 10 * time.Millisecond
	table := newSchedule(refresh)
	for _, vip := range consecutive("192.0.2.1", 100) {
		table.start(vip, epoch)
	}
	announcements := dueTimes(table, epoch.Add(time.Minute))
	for period := time.Second; period <= 2*time.Second; period += step {
		for phase := time.Duration(0); phase < period; phase += step {
			arrives := func(at time.Duration) bool { return (at+phase)%period >= exhausted }
			for vip, times := range announcements {
				if late := times[firstSpread:len(announceOffsets)]; !slices.ContainsFunc(late, arrives) {
					t.Fatalf("probes every %s displace the announcements of %s at %s", period, vip, late)
				}
			}
		}
	}
}
