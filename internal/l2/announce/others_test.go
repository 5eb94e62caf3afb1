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
	stranger    = ethernet.MAC{0x02, 0, 0, 0, 0, 0x66}
)

// arpAnswer is the reply of a station to a question of ours.
func arpAnswer(from ethernet.MAC, addr netip.Addr) []byte {
	return ethernet.ARP{
		Destination: ours, Source: from, Op: ethernet.ARPReply, SenderMAC: from, SenderIP: addr, TargetMAC: ours, TargetIP: own4,
	}.Encode()
}

// A station that answers by unicast, and announces nothing, is found by asking.
func TestActiveLooksForOthersAlongWithAnnouncements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBench(t, nil)
		b.SetOwn(ownNetworks)
		b.SetActive([]netip.Addr{vip4})
		b.pass(900 * time.Millisecond)
		if got := b.Stats().Asked; got != 0 {
			t.Errorf("asked %d times during the burst, want 0", got)
		}
		b.pass(99 * time.Second)
		if got := b.Stats().Asked; got != 6 {
			t.Errorf("asked %d times in 100 s, want 6", got)
		}
		b.net.open(ethernet.IPv4).take()
		b.pass(time.Minute)
		b.expectFrames("a refresh", append(ethernet.Gratuitous(ours, vip4), ethernet.Question(ours, own4, vip4)), b.net.open(ethernet.IPv4).take())
		b.exchange(ethernet.IPv4, arpAnswer(stranger, vip4))
		if got := b.drain(); len(got) != 1 || got[0].Kind != Answer || got[0].MAC != stranger {
			t.Errorf("claims %v, want the stranger's", got)
		}
	})
}

// Neighbours go on sending to the director for long after it has withdrawn a VIP that
// another host has.
func TestNeighboursAreToldOfAnotherStation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startBench(t, nil)
		b.Advertise(vip4, vip6)
		if err := b.PointTo(vip4, stranger); !errors.Is(err, ErrSilent) {
			t.Errorf("said that a VIP that is announced here is elsewhere: %v", err)
		}
		b.Drop(vip4)
		b.Hold(vip6)
		synctest.Wait()
		b.net.open(ethernet.IPv4).take()
		b.net.open(ethernet.IPv6).take()
		for _, vip := range []netip.Addr{vip4, vip6} {
			if err := b.PointTo(vip, stranger); err != nil {
				t.Error(err)
			}
		}
		sent := b.net.open(ethernet.IPv4).take()
		if len(sent) != 2 {
			t.Fatalf("%d frames by ARP, want a request and a reply", len(sent))
		}
		for _, frame := range sent {
			if p, err := ethernet.DecodeARP(frame); err != nil || p.Source != ours || p.SenderMAC != stranger || p.SenderIP != vip4 || p.TargetIP != vip4 {
				t.Errorf("sent %+v, %v", p, err)
			}
		}
		sent = b.net.open(ethernet.IPv6).take()
		if p, err := ethernet.DecodeNDP(sent[0]); err != nil || p.Source != ours || p.LinkLayer != stranger || p.Target != vip6 || p.Flags != ethernet.Override {
			t.Errorf("sent %+v, %v", p, err)
		}
	})
}
