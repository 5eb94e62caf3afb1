package neighbor

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// neighbour is a host that answers ARP questions while it is alive.
type neighbour struct {
	alive atomic.Bool
	// broadcasts counts the questions that went to the whole segment.
	broadcasts atomic.Int64
}

func (n *neighbour) reply(frame []byte) []byte {
	question, err := ethernet.DecodeARP(frame)
	if err != nil {
		return nil
	}
	if question.Destination == ethernet.Broadcast {
		n.broadcasts.Add(1)
	}
	if !n.alive.Load() {
		return nil
	}
	return ethernet.ARP{
		Destination: ours, Source: stranger, Op: ethernet.ARPReply,
		SenderMAC: stranger, SenderIP: question.TargetIP, TargetMAC: ours, TargetIP: question.SenderIP,
	}.Encode()
}

// TestAHostThatDiesIsMissedWithinASecondAndAHalf, and found again when it is back. As long as
// it answers it is asked by itself.
func TestAHostThatDiesIsMissedWithinASecondAndAHalf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer end()
		b := newBench(t)
		target := own4.Next().Next()
		host := &neighbour{}
		host.alive.Store(true)
		b.reply = host.reply
		go b.MonitorLiveness(ctx)
		if _, known := b.Present(target); known {
			t.Error("it is known before anybody asked")
		}
		// after lets all that is due by then happen.
		after := func(d time.Duration) {
			time.Sleep(d)
			synctest.Wait()
		}
		after(time.Second)
		if there, known := b.Present(target); !there || !known {
			t.Errorf("a host that answers: there %t, known %t", there, known)
		}
		for range 10 {
			after(time.Second)
			b.Present(target)
		}
		if n := host.broadcasts.Load(); n != 1 {
			t.Errorf("%d broadcasts for a host that answers, want the first question alone", n)
		}
		host.alive.Store(false)
		missed := time.Duration(0)
		for there := true; there; there, _ = b.Present(target) {
			after(50 * time.Millisecond)
			if missed += 50 * time.Millisecond; missed > 5*time.Second {
				t.Fatal("a dead host is not missed")
			}
		}
		if missed < 600*time.Millisecond || missed > 1500*time.Millisecond {
			t.Errorf("missed after %s", missed)
		}
		host.alive.Store(true)
		after(2 * round)
		if there, _ := b.Present(target); !there {
			t.Error("a host that is back is not seen")
		}
	})
}

// TestSilenceSaysNothingWithoutALink: whoever cannot ask knows nothing.
func TestSilenceSaysNothingWithoutALink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, end := context.WithCancel(t.Context())
		defer synctest.Wait()
		defer end()
		b := newBench(t)
		target := own4.Next().Next()
		go b.MonitorLiveness(ctx)
		b.Present(target)
		b.SetLink(Link{Index: 3, MAC: ours})
		time.Sleep(3 * time.Second)
		if there, known := b.Present(target); known {
			t.Errorf("with a link that is down: there %t, known", there)
		}
		if there, known := b.Present(own4); !there || !known {
			t.Error("this machine's own address is not there")
		}
	})
}
