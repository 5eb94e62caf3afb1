package neighbor

import (
	"context"
	"net/netip"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// fakeHost answers ARP requests while it is alive.
type fakeHost struct {
	alive atomic.Bool
	// broadcasts counts the broadcast requests.
	broadcasts atomic.Int64
}

func (n *fakeHost) reply(frame []byte) []byte {
	request, err := ethernet.DecodeARP(frame)
	if err != nil {
		return nil
	}
	if request.Destination == ethernet.Broadcast {
		n.broadcasts.Add(1)
	}
	if !n.alive.Load() {
		return nil
	}
	return ethernet.ARP{
		Destination: ownMAC, Source: otherHost, Op: ethernet.ARPReply,
		SenderMAC: otherHost, SenderIP: request.TargetIP, TargetMAC: ownMAC, TargetIP: request.SenderIP,
	}.Encode()
}

// A failed host is detected within 1.5 s and recovers when it replies again. Requests to a live
// host are unicast.
func TestLivenessDetectsFailureAndRecovery(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer end()
		b := newFixture(t)
		target := own4.Next().Next()
		host := &fakeHost{}
		host.alive.Store(true)
		b.reply = host.reply
		go b.MonitorLiveness(ctx, nil, func(netip.Addr) {})
		if _, known := present(b.Prober, target); known {
			t.Error("the host is known before the first request")
		}
		after := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
		}
		after(time.Second)
		if alive, known := present(b.Prober, target); !alive || !known {
			t.Errorf("responsive host: alive %t, known %t, want both", alive, known)
		}
		for range 10 {
			after(time.Second)
			present(b.Prober, target)
		}
		if n := host.broadcasts.Load(); n != 1 {
			t.Errorf("%d broadcasts for a responsive host, want only the first request", n)
		}
		host.alive.Store(false)
		missed := time.Duration(0)
		for alive := true; alive; alive, _ = present(b.Prober, target) {
			after(50 * time.Millisecond)
			missed += 50 * time.Millisecond
			if missed > 5*time.Second {
				t.Fatal("the failure was not detected")
			}
		}
		if missed < 600*time.Millisecond || missed > 1500*time.Millisecond {
			t.Errorf("failure detected after %s, want 0.6 to 1.5 s", missed)
		}
		host.alive.Store(true)
		after(2 * fastInterval)
		if alive, _ := present(b.Prober, target); !alive {
			t.Error("the recovery was not detected")
		}
	})
}

func TestLivenessIsUnknownWhileLinkIsDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer end()
		b := newFixture(t)
		target := own4.Next().Next()
		go b.MonitorLiveness(ctx, nil, func(netip.Addr) {})
		present(b.Prober, target)
		b.SetLink(Link{Index: 3, MAC: ownMAC})
		time.Sleep(3 * time.Second)
		if alive, known := present(b.Prober, target); known {
			t.Errorf("link down: alive %t and known, want unknown", alive)
		}
		if alive, known := present(b.Prober, own4); !alive || !known {
			t.Error("the node's own address is not alive")
		}
	})
}

func present(p *Prober, addr netip.Addr) (alive, known bool) {
	presence := p.Presence(addr)
	return presence != Absent, presence != Unknown
}

// fakePinger loses the next requests as lose says.
type fakePinger struct {
	lose    atomic.Int64
	replies []netip.Addr
}

func (p *fakePinger) Send(to netip.Addr, _ int) error {
	if p.lose.Add(-1) < 0 {
		p.replies = append(p.replies, to)
	}
	return nil
}

func (p *fakePinger) Replies(handle func(netip.Addr)) {
	for _, from := range p.replies {
		handle(from)
	}
	p.replies = nil
}

func (*fakePinger) Close() {}

func TestSilenceCountsOnlyAfterAnEchoReply(t *testing.T) {
	const all = 1000
	for name, tc := range map[string]struct {
		lostBefore, lostAfter int64
		resolves              bool
		want                  []Presence
	}{
		"dead behind ARP suppression": {0, all, true, []Presence{Alive, Unresponsive}},
		"dead":                        {0, all, false, []Presence{Alive, Absent}},
		"two lost requests":           {0, 2, false, []Presence{Alive}},
		"a firewall from the start":   {all, all, true, []Presence{Resolved}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newFixture(t)
			target := own4.Next().Next()
			host := &fakeHost{}
			host.alive.Store(true)
			b.reply = host.reply
			var pinger fakePinger
			pinger.lose.Store(tc.lostBefore)
			b.Presence(target)
			var got []Presence
			go b.MonitorLiveness(t.Context(), &pinger, func(netip.Addr) { got = append(got, b.Presence(target)) })
			time.Sleep(2 * time.Second)
			pinger.lose.Store(tc.lostAfter)
			host.alive.Store(tc.resolves)
			time.Sleep(1200 * time.Millisecond)
			synctest.Wait()
			if !slices.Equal(got, tc.want) {
				t.Errorf("%s: reported %v, want %v", name, got, tc.want)
			}
		})
	}
}
