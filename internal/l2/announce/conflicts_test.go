package announce

import (
	"errors"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

var (
	own4, own6  = netip.MustParseAddr("192.0.2.2"), netip.MustParseAddr("2001:db8::2")
	ownNetworks = []netip.Prefix{netip.PrefixFrom(own4, 24), netip.PrefixFrom(own6, 64)}
	otherHost   = ethernet.MAC{0x02, 0, 0, 0, 0, 0x66}
)

// arpReply is a host's reply to a conflict probe.
func arpReply(from ethernet.MAC, addr netip.Addr) []byte {
	return ethernet.ARP{
		Destination: ownMAC, Source: from, Op: ethernet.ARPReply, SenderMAC: from, SenderIP: addr, TargetMAC: ownMAC, TargetIP: own4,
	}.Encode()
}

// Only a probe detects a host that answers for a VIP but never announces it.
func TestActiveProbesForConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetOwn(ownNetworks)
		b.SetActive([]netip.Addr{vip4})
		b.advance(900 * time.Millisecond)
		if got := b.Stats().Asked; got != 0 {
			t.Errorf("%d probes during the burst, want 0", got)
		}
		b.advance(99 * time.Second)
		if got := b.Stats().Asked; got != 6 {
			t.Errorf("%d probes in 100 s, want 6", got)
		}
		b.net.open(ethernet.IPv4).take()
		b.advance(time.Minute)
		b.expectFrames("a refresh", append(ethernet.Gratuitous(ownMAC, vip4), ethernet.Request(ownMAC, own4, vip4)), b.net.open(ethernet.IPv4).take())
		b.exchange(ethernet.IPv4, arpReply(otherHost, vip4))
		if got := b.takeClaims(); len(got) != 1 || got[0].Kind != Answer || got[0].MAC != otherHost {
			t.Errorf("claims %v, want one from the other host", got)
		}
	})
}

// Without PointTo, neighbors keep sending to a director long after it has withdrawn a conflicting
// VIP.
func TestPointToAnnouncesOtherOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.Advertise(vip4, vip6)
		if err := b.PointTo(vip4, otherHost); !errors.Is(err, ErrSilent) {
			t.Errorf("PointTo() for an advertised VIP = %v, want ErrSilent", err)
		}
		b.Drop(vip4)
		b.Hold(vip6)
		synctest.Wait()
		b.net.open(ethernet.IPv4).take()
		b.net.open(ethernet.IPv6).take()
		for _, vip := range []netip.Addr{vip4, vip6} {
			if err := b.PointTo(vip, otherHost); err != nil {
				t.Error(err)
			}
		}
		sent := b.net.open(ethernet.IPv4).take()
		if len(sent) != 2 {
			t.Fatalf("%d ARP frames, want a request and a reply", len(sent))
		}
		for _, frame := range sent {
			if p, err := ethernet.DecodeARP(frame); err != nil || p.Source != ownMAC || p.SenderMAC != otherHost || p.SenderIP != vip4 || p.TargetIP != vip4 {
				t.Errorf("sent %+v, %v", p, err)
			}
		}
		sent = b.net.open(ethernet.IPv6).take()
		if p, err := ethernet.DecodeNDP(sent[0]); err != nil || p.Source != ownMAC || p.LinkLayer != otherHost || p.Target != vip6 || p.Flags != ethernet.Override {
			t.Errorf("sent %+v, %v", p, err)
		}
	})
}

// The API server's VIP is often the only one, and a family without VIPs has no socket.
func TestPointToAfterTheLastVIP(t *testing.T) {
	for vip, want := range map[netip.Addr]int{vip4: 2, vip6: 1} {
		synctest.Test(t, func(t *testing.T) {
			b := startFixture(t, nil)
			b.Advertise(vip)
			synctest.Wait()
			b.SetVIPs(nil)
			synctest.Wait()
			if err := b.PointTo(vip, otherHost); err != nil {
				t.Fatalf("PointTo(%s) = %v", vip, err)
			}
			port := b.net.ports[len(b.net.ports)-1]
			if sent := port.take(); len(sent) != want || !port.isClosed() {
				t.Errorf("%s: sent %d frames, want %d; the socket is closed: %t", vip, len(sent), want, port.isClosed())
			}
		})
	}
}

func TestConflictMonitorLimitsClaimsPerVIPAndHost(t *testing.T) {
	m := newConflictMonitor()
	for i, step := range []struct {
		after time.Duration
		vip   netip.Addr
		mac   ethernet.MAC
		want  bool
	}{
		{0, vip4, peer, true},
		{0, vip4, peer, false},
		{0, vip4, client, true},
		{0, vip6, peer, true},
		{99 * time.Millisecond, vip4, peer, false},
		{100 * time.Millisecond, vip4, peer, true},
	} {
		before := len(m.claims)
		m.report(Claim{VIP: step.vip, MAC: step.mac, When: epoch.Add(step.after)})
		if got := len(m.claims) > before; got != step.want {
			t.Errorf("step %d: delivered %t, want %t", i, got, step.want)
		}
	}
}

// A holder without gossip and the API server yields only to announcements, and its own probes cause answers.
func TestAnswerHidesNoAnnouncement(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.exchange(ethernet.IPv4, arpReply(peer, vip4), ethernet.Gratuitous(peer, vip4)[0])
		if got := b.takeClaims(); len(got) != 2 || got[0].Kind != Answer || got[1].Kind == Answer {
			t.Errorf("claims %v, want an answer and an announcement", got)
		}
	})
}

func TestConflictMonitorResetsLimitsOfDroppedVIPs(t *testing.T) {
	m := newConflictMonitor()
	m.allowDefense(vip4, epoch)
	m.allowDefense(vip6, epoch)
	m.retain(func(vip netip.Addr) bool { return vip == vip6 })
	if dropped, held := m.allowDefense(vip4, epoch), m.allowDefense(vip6, epoch); !dropped || held {
		t.Errorf("defense allowed: %t for the dropped VIP and %t for the held one, want true and false", dropped, held)
	}
}
