package neighbor

import (
	"context"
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
		go b.MonitorLiveness(ctx)
		if _, known := b.Present(target); known {
			t.Error("the host is known before the first request")
		}
		after := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
		}
		after(time.Second)
		if alive, known := b.Present(target); !alive || !known {
			t.Errorf("responsive host: alive %t, known %t, want both", alive, known)
		}
		for range 10 {
			after(time.Second)
			b.Present(target)
		}
		if n := host.broadcasts.Load(); n != 1 {
			t.Errorf("%d broadcasts for a responsive host, want only the first request", n)
		}
		host.alive.Store(false)
		missed := time.Duration(0)
		for alive := true; alive; alive, _ = b.Present(target) {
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
		after(2 * livenessInterval)
		if alive, _ := b.Present(target); !alive {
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
		go b.MonitorLiveness(ctx)
		b.Present(target)
		b.SetLink(Link{Index: 3, MAC: ownMAC})
		time.Sleep(3 * time.Second)
		if alive, known := b.Present(target); known {
			t.Errorf("link down: alive %t and known, want unknown", alive)
		}
		if alive, known := b.Present(own4); !alive || !known {
			t.Error("the node's own address is not alive")
		}
	})
}
