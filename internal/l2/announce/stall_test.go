package announce

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func TestStalledAnnouncerSendsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4, vip6})
		b.advance(60 * time.Millisecond)
		b.net.open(ethernet.IPv4).take()

		time.Sleep(StallLimit + time.Millisecond)
		b.expectFrames("reply to a request", nil, b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4)))
		time.Sleep(time.Hour)
		b.expectFrames("scheduled announcements", nil, b.net.open(ethernet.IPv4).take())
		if err := b.Defend(vip4); !errors.Is(err, ErrStale) {
			t.Errorf("Defend() = %v, want ErrStale", err)
		}
		if got := b.Stats().StaleDrops; got != 1 {
			t.Errorf("%d stale drops, want 1", got)
		}

		// Once the fence is fresh, overdue announcements are sent once and requests are answered.
		b.beat()
		synctest.Wait()
		sent := b.net.open(ethernet.IPv4).take()
		if len(sent) < 2 || !slices.EqualFunc(sent[:2], ethernet.Gratuitous(ownMAC, vip4), slices.Equal) {
			t.Errorf("after the stall: %x, want one announcement", sent)
		}
		if got := b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4)); len(got) != 1 {
			t.Errorf("%d answers after the stall, want 1", len(got))
		}
	})
}

// The whole process was paused while requests queued up, and the election loop resumes first.
func TestRequestsQueuedDuringStallAreNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4, vip6})
		b.advance(60 * time.Millisecond)
		p4, p6 := b.net.open(ethernet.IPv4), b.net.open(ethernet.IPv6)
		p4.take()
		p6.take()
		stale := func(p *fakePort, frames ...[]byte) {
			p.mu.Lock()
			defer p.mu.Unlock()
			// Do not wake the reader: the process is paused.
			p.queue = append(p.queue, frames...)
		}
		time.Sleep(5 * time.Second)
		stale(p4, arpRequest(client, client4, vip4), arpRequest(router, router4, vip4), arpRequest(peer, vip4, vip4))
		stale(p6, ndpSolicitation(client, client6, vip6))
		b.beat()
		p4.deliver(arpRequest(client, client4, vip4))
		p6.deliver()
		synctest.Wait()

		answers := 0
		for _, frame := range append(p4.take(), p6.take()...) {
			if p, err := ethernet.DecodeARP(frame); err == nil && p.Op == ethernet.ARPReply && p.Destination != ethernet.Broadcast {
				answers++
			}
			if p, err := ethernet.DecodeNDP(frame); err == nil && p.Flags&ethernet.Solicited != 0 {
				answers++
			}
		}
		if got := b.Stats(); answers != 0 || got.Answered != 0 || got.StaleDrops != 4 {
			t.Errorf("%d answers, counted %d and %d stale drops; want none, 0 and 4", answers, got.Answered, got.StaleDrops)
		}
		// Claims from that time are still reported.
		if got := b.takeClaims(); len(got) != 1 || got[0].MAC != peer {
			t.Errorf("claims %v, want the peer's", got)
		}
		if got := b.exchange(ethernet.IPv4, arpRequest(client, client4, vip4)); len(got) != 1 {
			t.Errorf("%d replies to a new request, want 1", len(got))
		}
	})
}

// The process is paused between reading a request and answering it.
func TestRequestReadBeforeStallIsNotAnswered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := startFixture(t, nil)
		b.SetActive([]netip.Addr{vip4})
		b.advance(60 * time.Millisecond)
		p := b.net.open(ethernet.IPv4)
		p.mu.Lock()
		p.onReceive = func() {
			b.stalled.Add(int64(5 * time.Second))
			// The election loop resumes first and finds that it is still active.
			b.beat()
		}
		p.mu.Unlock()
		p.take()
		p.deliver(arpRequest(client, client4, vip4))
		synctest.Wait()
		if got := b.Stats(); got.Answered != 0 || got.StaleDrops != 1 {
			t.Errorf("stats %+v, want no answer and one stale drop", got)
		}
	})
}
