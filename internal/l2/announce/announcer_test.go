package announce

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

func TestActiveAnswersAndStandbyIsSilent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		request4, request6 := arpRequest(client, client4, vip4), ndpSolicitation(client, client6, vip6)
		b.expectFrames("standby", nil, append(b.exchange(ethernet.IPv4, request4), b.exchange(ethernet.IPv6, request6)...))

		b.SetActive([]netip.Addr{vip4, vip6})
		b.advance(10 * time.Millisecond)
		want4 := ethernet.ARP{
			Destination: client, Source: ownMAC, Op: ethernet.ARPReply,
			SenderMAC: ownMAC, SenderIP: vip4, TargetMAC: client, TargetIP: client4,
		}.Encode()
		b.expectFrames("active for IPv4", [][]byte{want4}, b.exchange(ethernet.IPv4, request4))
		want6 := ethernet.Advertisement(ownMAC, vip6, client, client6, ethernet.Solicited|ethernet.Override)
		b.expectFrames("active for IPv6", [][]byte{want6}, b.exchange(ethernet.IPv6, request6))
		b.expectFrames("standby VIP", nil, b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4b)))

		b.SetActive(nil)
		b.expectFrames("standby again", nil, append(b.exchange(ethernet.IPv4, request4), b.exchange(ethernet.IPv6, request6)...))
		if got := b.Stats().Answered; got != 2 {
			t.Errorf("counted %d answers, want 2", got)
		}
	})
}

func TestAdvertiseFollowsSchedule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		synctest.Wait()
		b.expectFrames("immediately", ethernet.Gratuitous(ownMAC, vip4), b.net.open(ethernet.IPv4).take())
		b.advance(time.Second)
		// An added VIP gets its own schedule and does not affect the other.
		b.SetActive([]netip.Addr{vip4, vip4b})
		synctest.Wait()
		var want [][]byte
		for range 4 {
			want = append(want, ethernet.Gratuitous(ownMAC, vip4)...)
		}
		b.expectFrames("within a second", append(want, ethernet.Gratuitous(ownMAC, vip4b)...), b.net.open(ethernet.IPv4).take())
		b.advance(54 * time.Second)
		if got := b.Stats().Announced; got != 10+9 {
			t.Errorf("%d announcements after 55 s, want 10 and 9", got)
		}
		b.advance(time.Minute)
		if got := b.Stats().Announced; got != 11+10 {
			t.Errorf("%d announcements after 115 s, want 11 and 10", got)
		}
		b.SetVIPs([]netip.Addr{vip4b})
		b.net.open(ethernet.IPv4).take()
		b.advance(time.Minute)
		b.expectFrames("remaining VIP", ethernet.Gratuitous(ownMAC, vip4b), b.net.open(ethernet.IPv4).take())
	})
}

func TestRepeatedCallsAreIdempotent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		set := []netip.Addr{vip4, netip.MustParseAddr("::ffff:192.0.2.11"), {}, unspecified4}
		b.Advertise(set...)
		b.advance(57 * time.Second)
		before := b.Stats().Announced
		b.Advertise(set...)
		b.SetVIPs([]netip.Addr{vip4, vip4b, vip6, vip6b})
		if err := b.LinkChanged(upLink); err != nil {
			t.Fatal(err)
		}
		b.advance(time.Second)
		if got := b.Stats().Announced; got != before || before != 20 {
			t.Errorf("%d announcements, then %d, want 20 both times", before, got)
		}
		if got := len(b.net.ports); got != 2 {
			t.Errorf("opened %d sockets, want 2", got)
		}
	})
}

func TestReannouncementTriggers(t *testing.T) {
	moved, switched := upLink, upLink
	moved.MAC = ethernet.MAC{0x02, 0, 0, 0, 1, 0x01}
	switched.ActivePort = 7
	down := upLink
	down.Up = false
	tests := map[string]struct {
		event func(b *fixture) error
		want  [][]byte
	}{
		"Repeat for one VIP": {func(b *fixture) error {
			b.Repeat(vip4b, vip6)
			return nil
		}, ethernet.Gratuitous(ownMAC, vip4b)},
		"MAC change":    {func(b *fixture) error { return b.LinkChanged(moved) }, append(ethernet.Gratuitous(moved.MAC, vip4), ethernet.Gratuitous(moved.MAC, vip4b)...)},
		"bond failover": {func(b *fixture) error { return b.LinkChanged(switched) }, append(ethernet.Gratuitous(ownMAC, vip4), ethernet.Gratuitous(ownMAC, vip4b)...)},
		"carrier returns": {func(b *fixture) error {
			return errors.Join(b.LinkChanged(down), b.LinkChanged(upLink))
		}, append(ethernet.Gratuitous(ownMAC, vip4), ethernet.Gratuitous(ownMAC, vip4b)...)},
		"no event":     {func(*fixture) error { return nil }, nil},
		"carrier lost": {func(b *fixture) error { return b.LinkChanged(down) }, nil},
	}
	for name, tc := range tests {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := startFixture(t, nil)
				b.SetActive([]netip.Addr{vip4, vip4b})
				b.advance(57 * time.Second)
				b.net.open(ethernet.IPv4).take()
				if err := tc.event(b); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				b.expectFrames("announced", tc.want, b.net.open(ethernet.IPv4).take())
			})
		})
	}
}

func TestUnsupportedBondModeStopsAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		b.advance(time.Second)
		bond := upLink
		bond.BondMode = "balance-alb"
		if err := b.LinkChanged(bond); !errors.Is(err, ErrBondMode) {
			t.Errorf("got %v, want ErrBondMode", err)
		}
		b.expectFrames("on the bond", nil, b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4)))
		b.advance(time.Minute)
		b.expectFrames("on the bond", nil, b.net.open(ethernet.IPv4).take())
		if err := b.LinkChanged(upLink); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		// The client that sent a request in between gets a directed announcement.
		want := append(ethernet.Gratuitous(ownMAC, vip4), ethernet.Directed(ownMAC, vip4, client4, client))
		b.expectFrames("afterwards", want, b.net.open(ethernet.IPv4).take())
	})
}

func TestOnlyRepetitionsArePaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		var vips []netip.Addr
		for addr := netip.MustParseAddr("198.51.100.0"); len(vips) < 1000; addr = addr.Next() {
			vips = append(vips, addr)
		}
		b.SetVIPs(vips)
		b.SetActive(vips)
		synctest.Wait()
		if got := b.Stats().Announced; got != uint64(len(vips)) {
			t.Errorf("%d announced immediately, want all", got)
		}
		b.net.open(ethernet.IPv4).take()
		b.advance(150 * time.Millisecond)
		if got, want := b.Stats().Announced, uint64(len(vips)+pacerBurst+100); got != want {
			t.Errorf("%d announced after 150 ms, want %d: the first repetitions are due after 50", got, want)
		}
		b.advance(900 * time.Millisecond)
		repeated := map[netip.Addr]bool{}
		for _, frame := range b.net.open(ethernet.IPv4).take() {
			p, err := ethernet.DecodeARP(frame)
			if err != nil {
				t.Fatal(err)
			}
			repeated[p.SenderIP] = true
		}
		if len(repeated) != len(vips) {
			t.Errorf("%d of %d VIPs announced again after a second", len(repeated), len(vips))
		}
	})
}

type neighborTable map[netip.Addr]ethernet.MAC

func (n neighborTable) List(context.Context) map[netip.Addr]ethernet.MAC { return maps.Clone(n) }

func TestGatewaysAndRequestersGetDirectedAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, func(c *Config) { c.Neighbors = neighborTable{router4: router} })
		otherRouter := netip.MustParseAddr("192.0.2.2")
		b.SetGateways([]netip.Addr{router4, otherRouter, router6})
		// A standby records requesters although it does not answer.
		b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4), arpRequest(client, client4, vip4b))
		b.exchange(ethernet.IPv6, ndpSolicitation(client, client6, vip6))
		b.SetActive([]netip.Addr{vip4, vip6})
		synctest.Wait()
		b.expectFrames("IPv4", append(ethernet.Gratuitous(ownMAC, vip4),
			ethernet.Directed(ownMAC, vip4, router4, router),
			ethernet.Directed(ownMAC, vip4, otherRouter, ethernet.MAC{}),
			ethernet.Directed(ownMAC, vip4, client4, client),
		), b.net.open(ethernet.IPv4).take())
		b.expectFrames("IPv6", append(ethernet.Gratuitous(ownMAC, vip6),
			ethernet.Directed(ownMAC, vip6, router6, ethernet.MAC{}),
			ethernet.Directed(ownMAC, vip6, client6, client),
		), b.net.open(ethernet.IPv6).take())
		if got := b.Stats(); got.Directed != 5 || got.Announced != 2 {
			t.Errorf("stats %+v, want 5 directed, 2 announced", got)
		}
	})
}

func TestRequestersAreBoundedAndRemovedWithTheirVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		for i := range byte(2) {
			for j := range 256 {
				from := netip.AddrFrom4([4]byte{198, 18, i, byte(j)})
				b.exchange(ethernet.IPv4, arpRequest(client, from, vip4), arpRequest(client, from, vip4b), arpRequest(router, from, vip4))
			}
		}
		b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4))
		if got := len(b.neighbors.targets(vip4)) + len(b.neighbors.targets(vip4b)); got != maxRequesters {
			t.Errorf("%d requesters, want %d", got, maxRequesters)
		}
		b.SetVIPs([]netip.Addr{vip4b})
		if dropped, held := b.neighbors.targets(vip4), b.neighbors.targets(vip4b); len(dropped) > 0 || len(held) == 0 {
			t.Errorf("%d requesters of the dropped VIP and %d of the held one, want only the latter", len(dropped), len(held))
		}
	})
}

func TestClaimsAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		b.advance(10 * time.Millisecond)
		b.exchange(ethernet.IPv4, ethernet.Gratuitous(peer, vip4)...)
		b.exchange(ethernet.IPv4, ethernet.Gratuitous(peer, vip4b)...)
		b.exchange(ethernet.IPv4, ethernet.Gratuitous(ownMAC, vip4)...)
		b.exchange(ethernet.IPv4, ethernet.Gratuitous(peer, router4)...)
		b.exchange(ethernet.IPv6, ethernet.Gratuitous(peer, vip6)...)
		b.exchange(ethernet.IPv6, []byte("junk"))
		now := time.Now()
		want := []Claim{
			{VIP: vip4, MAC: peer, Interface: "eth0", When: now, Kind: Gratuitous},
			{VIP: vip4b, MAC: peer, Interface: "eth0", When: now, Kind: Gratuitous},
			{VIP: vip6, MAC: peer, Interface: "eth0", When: now, Kind: Gratuitous},
		}
		if diff := cmp.Diff(want, b.takeClaims(), compareAddrs); diff != "" {
			t.Errorf("claims (-want +got):\n%s", diff)
		}
		if got := b.Stats(); got.Claims != 5 || got.ClaimsLimited != 2 || got.Malformed != 1 {
			t.Errorf("stats %+v, want 5 claims, 2 of them limited, 1 malformed frame", got)
		}
	})
}

func TestUnreadClaimsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		const claimants = claimBufferSize + 10
		for i := range claimants {
			mac := ethernet.MAC{0x02, 1, 0, 0, byte(i >> 8), byte(i)}
			b.exchange(ethernet.IPv4, ethernet.Gratuitous(mac, vip4b)[0])
		}
		if got := b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4)); len(got) != 1 {
			t.Errorf("%d answers with a full channel, want 1", len(got))
		}
		if got := len(b.takeClaims()); got != claimBufferSize || b.Stats().ClaimsDropped != claimants-claimBufferSize {
			t.Errorf("%d claims, %d dropped, want %d and the rest", got, b.Stats().ClaimsDropped, claimBufferSize)
		}
	})
}

func TestDefendIsRateLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		b.advance(57 * time.Second)
		b.net.open(ethernet.IPv4).take()
		steps := []struct {
			after time.Duration
			vip   netip.Addr
			want  error
		}{
			{0, vip4, nil},
			{5 * time.Second, vip4, ErrRateLimited},
			{5 * time.Second, vip4, nil},
			{0, vip4b, ErrSilent},
			{0, netip.Addr{}, ErrSilent},
		}
		for i, step := range steps {
			b.advance(step.after)
			err := b.Defend(step.vip)
			if !errors.Is(err, step.want) {
				t.Errorf("step %d: got %v, want %v", i, err, step.want)
			}
			var want [][]byte
			if step.want == nil {
				want = ethernet.Gratuitous(ownMAC, step.vip)
			}
			b.expectFrames("defense", want, b.net.open(ethernet.IPv4).take())
		}
	})
}

func TestNewRejectsInvalidConfig(t *testing.T) {
	fence := NewFence(nil)
	tests := map[string]Config{
		"no interface":     {Fence: fence},
		"no fence":         {Interface: "eth0"},
		"negative refresh": {Interface: "eth0", Fence: fence, Refresh: -1},
		"negative spacing": {Interface: "eth0", Fence: fence, Spacing: -1},
	}
	for name, cfg := range tests {
		if _, err := New(cfg); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}

// The NIC accepts 100 frames per millisecond, and 2,000 VIPs move at once.
func TestAllVIPsAreAnnouncedDespiteFullQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		port := b.net.open(ethernet.IPv4)
		port.take()
		port.setCapacity(100)
		var vips []netip.Addr
		for vip := netip.MustParseAddr("10.0.0.1"); len(vips) < 2000; vip = vip.Next() {
			vips = append(vips, vip)
		}
		b.Advertise(vips...)
		for range 60 {
			b.advance(time.Millisecond)
			port.setCapacity(100)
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

func TestBulkWorkWaitsOnlyForFirstAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var urgent wakeup.Gate
		b := startFixture(t, func(cfg *Config) { cfg.Urgent = &urgent })
		vips := []netip.Addr{netip.MustParseAddr("198.51.100.0")}
		for len(vips) < 1000 {
			vips = append(vips, vips[len(vips)-1].Next())
		}
		start := time.Now()
		b.Advertise(vips...)
		urgent.Wait(t.Context())
		if got := b.Stats().Announced; got != 1000 || time.Since(start) != 0 {
			t.Errorf("the gate opened after %s and %d announcements, want 1000 without a delay", time.Since(start), got)
		}
	})
}

func TestAllAdvertisementsOfRouterHaveFlag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.MarkRouters([]netip.Addr{vip6})
		b.Advertise(vip6)
		synctest.Wait()
		port := b.net.open(ethernet.IPv6)
		frames := slices.Concat(port.take(), b.exchange(ethernet.IPv6, ethernet.Request(client, client6, vip6), ethernet.Request(client, netip.Addr{}, vip6)))
		b.Hold(vip6.Next()) // Keeps the socket open.
		b.Drop(vip6)
		err := b.PointTo(vip6, peer)
		frames = append(frames, port.take()...)
		if err != nil || len(frames) != 4 {
			t.Fatalf("sent %d frames, want 4: %v", len(frames), err)
		}
		for _, frame := range frames {
			if p, err := ethernet.DecodeNDP(frame); err != nil || p.Flags&ethernet.Router == 0 {
				t.Errorf("sent %+v (%v), want the router flag", p, err)
			}
		}
	})
}
