package neighbor

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

func TestConfirm(t *testing.T) {
	const timeout = 10 * time.Millisecond
	suspect, reference := vip4b, router4
	type outcome struct {
		suspectAnswered, referenceAnswered bool
		frames                             int
		took                               time.Duration
	}
	for name, tc := range map[string]struct {
		// answers has the number of the first request that each host answers.
		answers map[netip.Addr]int
		pause   time.Duration
		want    outcome
	}{
		"a live host costs one frame":       {map[netip.Addr]int{suspect: 1, reference: 1}, 0, outcome{true, false, 1, timeout}},
		"a lossy link":                      {map[netip.Addr]int{suspect: 19, reference: 3}, 0, outcome{true, true, 22, timeout}},
		"a dead host":                       {map[netip.Addr]int{reference: 1}, 0, outcome{false, true, 20, timeout}},
		"a pause omits no request":          {map[netip.Addr]int{reference: 1}, time.Second, outcome{false, true, 20, timeout / 10}},
		"a silent reference gets more time": {nil, 0, outcome{false, false, 22, probeTimeout}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, requests := newFixture(t), map[netip.Addr]int{}
				f.reply = func(frame []byte) []byte {
					f.stalled.Store(int64(tc.pause))
					request, _ := ethernet.DecodeARP(frame)
					requests[request.TargetIP]++
					if requests[request.TargetIP] != tc.answers[request.TargetIP] {
						return nil
					}
					return ethernet.ARP{
						Op: ethernet.ARPReply, Source: peer, Destination: ownMAC, SenderMAC: peer, SenderIP: request.TargetIP, TargetIP: own4,
					}.Encode()
				}
				start, targets := time.Now(), []netip.Addr{suspect, reference}
				found, err := f.Confirm(t.Context(), targets, Suspicion{Suspect: targets[:1], References: targets[1:], Timeout: timeout})
				got := outcome{found.Answered(suspect, peer), found.Answered(reference, peer), len(f.last(ethernet.IPv4).take()), time.Since(start)}
				if got != tc.want || err != nil {
					t.Errorf("got %+v and %v, want %+v", got, err, tc.want)
				}
			})
		})
	}
}

func TestConfirmWaitsForASlowRouter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		suspect, worker, router := vip4b, vip4, router4
		f := newFixture(t)
		f.reply = func(frame []byte) []byte {
			if request, _ := ethernet.DecodeARP(frame); request.TargetIP != worker {
				return nil
			}
			return ethernet.ARP{Op: ethernet.ARPReply, Source: peer, Destination: ownMAC, SenderMAC: peer, SenderIP: worker, TargetIP: own4}.Encode()
		}
		start, targets := time.Now(), []netip.Addr{suspect, worker, router}
		suspicion := Suspicion{Suspect: targets[:1], References: targets[1:2], Routers: targets[2:], Timeout: 10 * time.Millisecond}
		found, err := f.Confirm(t.Context(), targets, suspicion)
		if took := time.Since(start); took != probeTimeout || !found.Answered(worker, peer) || err != nil {
			t.Errorf("the probe took %s, want %s: %+v, %v", took, probeTimeout, found, err)
		}
	})
}

// A secondary link gets the same Suspicion as the primary one, but only a VIP as its target.
func TestConfirmAwaitsNoRouterOnAnotherLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const timeout = 10 * time.Millisecond
		f := newFixture(t)
		start := time.Now()
		suspicion := Suspicion{Suspect: []netip.Addr{vip4b}, Routers: []netip.Addr{router4}, Timeout: timeout}
		_, err := f.Confirm(t.Context(), []netip.Addr{vip4}, suspicion)
		if took := time.Since(start); took != timeout || err != nil {
			t.Errorf("the probe took %s, want %s: %v", took, timeout, err)
		}
	})
}
