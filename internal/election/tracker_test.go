package election

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// version returns a stored Lease.
func version(resourceVersion, holder, instance, epoch string, renewed int) *coordinationv1.Lease {
	stamp := metav1.NewMicroTime(at(renewed))
	return &coordinationv1.Lease{
		Name: "pool-0", ResourceVersion: resourceVersion,
		Annotations: map[string]string{InstanceAnnotation: instance, EpochAnnotation: epoch},
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity: &holder, LeaseDurationSeconds: new(int32(3)), RenewTime: &stamp,
		},
	}
}

func newTestTracker() *tracker {
	return &tracker{self: Self{Node: "a", Instance: "a1", Candidacy: eligible}, duration: duration}
}

func TestTracker(t *testing.T) {
	byOther := func(resourceVersion string, renewed int) *coordinationv1.Lease {
		return version(resourceVersion, "b", "b1", "7", renewed)
	}
	byUs := func(resourceVersion string, renewed int) *coordinationv1.Lease {
		return version(resourceVersion, "a", "a1", "8", renewed)
	}
	acquire, renew := Decision{Write: Acquire, Reason: Expired}, Decision{Write: Renew}

	write := func(b *tracker, now, sent int, d Decision, object *coordinationv1.Lease) {
		b.beginWrite(at(sent), d)
		b.onWritten(at(now), object)
	}

	runUntil := func(b *tracker, from, to int) {
		for ms := from; ms <= to; ms += 50 {
			b.decide(at(ms))
		}
	}

	cases := map[string]struct {
		apply func(b *tracker)
		now   int
		want  Decision
	}{
		"successor announces before the release is answered": {
			apply: func(b *tracker) {
				write(b, 0, 0, acquire, byUs("5", 0))
				runUntil(b, 0, 300)
				b.beginWrite(at(300), Decision{Write: Release, Successor: "b", HandoverReason: Cordoned})
				runUntil(b, 300, 350)
				b.onAnnouncement(at(360), at(360))
				runUntil(b, 360, 410)
			},
			now: 460, want: Decision{Epoch: 8, Reason: Cordoned},
		},
		"holder resumes after its release conflicts": {
			apply: func(b *tracker) {
				write(b, 0, 0, acquire, byUs("5", 0))
				runUntil(b, 0, 300)
				b.beginWrite(at(300), Decision{Write: Release, Successor: "b", HandoverReason: Cordoned})
				b.onAnnouncement(at(350), at(350))
				runUntil(b, 350, 350)
				b.onConflict(at(400))
				b.onRead(at(450), at(410), byUs("6", 0))
			},
			now: 460, want: Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(1000), Reason: Holding},
		},
		"successor acquired and released the Lease unseen": {
			apply: func(b *tracker) {
				write(b, 0, 0, acquire, byUs("5", 0))
				runUntil(b, 0, 300)
				write(b, 310, 300, Decision{Write: Release, Successor: "b", HandoverReason: Cordoned}, version("6", "", "", "8", 300))
				b.onEvent(at(320), version("8", "", "", "9", 315), false)
				runUntil(b, 320, 800)
			},
			now: 820, want: Decision{Epoch: 9, Reason: Cordoned},
		},
		"expiry counts from when a renewal is seen": {
			apply: func(b *tracker) {
				b.onRead(at(100), at(50), byOther("5", 0))
				b.onEvent(at(1200), byOther("6", 1000), false)
			},
			now: 2000, want: Decision{Epoch: 7, NextAt: at(4200), Reason: HeldByOther},
		},
		"an unrelated edit is not a renewal": {
			apply: func(b *tracker) {
				b.onRead(at(100), at(50), byOther("5", 0))
				b.onEvent(at(1200), byOther("6", 0), false)
			},
			now: 2000, want: Decision{Epoch: 7, NextAt: at(3100), Reason: HeldByOther},
		},
		"a renewal counts from when it was sent": {
			apply: func(b *tracker) { write(b, 900, 100, acquire, byUs("6", 100)) },
			now:   950,
			want:  Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(1100), Reason: Holding},
		},
		"an unanswered renewal may have shortened the Lease": {
			apply: func(b *tracker) {
				write(b, 0, 0, acquire, byUs("6", 0))
				b.duration = 2 * time.Second
				b.beginWrite(at(500), renew)
				runUntil(b, 500, 2300)
			},
			now: 2350, want: Decision{Write: Renew, Epoch: 8, Reason: Stalled},
		},
		"failures last longer after the duration shrinks": {
			apply: func(b *tracker) {
				write(b, 0, 0, acquire, byUs("6", 0))
				b.setInputs(at(100), inputs{settings: Settings{LeaseDuration: time.Minute}})
				runUntil(b, 100, 1000)
				b.setInputs(at(1000), inputs{settings: Settings{LeaseDuration: duration}})
				runUntil(b, 1000, 2000)
				b.onFailure(at(2000), at(900))
				runUntil(b, 2000, 20_000)
			},
			now:  20_050,
			want: Decision{Announce: true, Write: Renew, Epoch: 8, NextAt: at(24_000), Reason: HoldingUnconfirmed},
		},
		"an event confirms a write whose response is lost": {
			apply: func(b *tracker) {
				b.beginWrite(at(100), acquire)
				b.onEvent(at(900), byUs("6", 100), false)
			},
			now: 950, want: Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(1100), Reason: Holding},
		},
		"an event older than the own write is ignored": {
			apply: func(b *tracker) {
				write(b, 900, 100, acquire, byUs("6", 100))
				b.onEvent(at(950), byOther("5", 0), false)
			},
			now: 960, want: Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(1100), Reason: Holding},
		},
		"a newer event overtakes the write's response": {
			apply: func(b *tracker) {
				b.beginWrite(at(100), acquire)
				b.onEvent(at(800), byOther("7", 700), false)
				b.onWritten(at(900), byUs("6", 100))
			},
			now: 960, want: Decision{Epoch: 7, NextAt: at(3800), Reason: HeldByOther},
		},
		"a deletion older than the own write is ignored": {
			apply: func(b *tracker) {
				write(b, 900, 100, acquire, byUs("6", 100))
				b.onEvent(at(950), byOther("5", 0), true)
			},
			now: 960, want: Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(1100), Reason: Holding},
		},
		"a GET sent before the write's response is ignored": {
			apply: func(b *tracker) {
				write(b, 900, 100, acquire, byUs("6", 100))
				b.onRead(at(950), at(80), byOther("5", 0))
				b.onRead(at(955), at(85), nil)
			},
			now: 960, want: Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(1100), Reason: Holding},
		},
		"a later GET wins despite a lower version": {
			apply: func(b *tracker) {
				write(b, 900, 100, acquire, byUs("600", 100))
				b.onRead(at(1000), at(950), byOther("5", 0))
			},
			now: 1000, want: Decision{Epoch: 8, NextAt: at(4000), Reason: HeldByOther},
		},
		"a GET sent before a conflict does not allow a write": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.onConflict(at(1200))
				b.onRead(at(1300), at(1100), byUs("6", 100))
			},
			now: 1300, want: Decision{Announce: true, Confirmed: true, Epoch: 8, NextAt: at(2950), Reason: Holding},
		},
		"a GET sent after a conflict allows a renewal": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.onConflict(at(1200))
				b.onRead(at(1300), at(1200), byUs("6", 100))
			},
			now:  1300,
			want: Decision{Announce: true, Confirmed: true, Write: Renew, Epoch: 8, NextAt: at(2950), Reason: Holding},
		},
		"a failed write marks the Lease stale and the API failing": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				runUntil(b, 200, 2900)
				b.onWriteFailure(at(2900), at(1900))
			},
			now: 4000, want: Decision{Announce: true, Epoch: 8, NextAt: at(5900), Reason: HoldingUnconfirmed},
		},
		"a failure during a stall is ignored": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.decide(at(1100))
				b.decide(at(9000))
				b.onWriteFailure(at(9000), at(1100))
				b.onRead(at(9000), at(9000), byUs("6", 100))
			},
			now: 9000, want: Decision{Write: Renew, Epoch: 8, Reason: Stalled},
		},
		"a failure after a stall counts": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.decide(at(1100))
				b.decide(at(9000))
				runUntil(b, 9000, 10_050)
				b.onFailure(at(10_050), at(9050))
			},
			now:  10_050,
			want: Decision{Announce: true, Write: Renew, Epoch: 8, NextAt: at(13_050), Reason: HoldingUnconfirmed},
		},
		"a response after a stall does not extend the Lease": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.decide(at(200))
				write(b, 9000, 1100, renew, byUs("7", 1100))
			},
			now: 9000, want: Decision{Write: Renew, Epoch: 8, Reason: Stalled},
		},
		"a stalled holder does not recreate a deleted Lease at once": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.decide(at(200))
				b.onEvent(at(9000), byUs("9", 8000), true)
			},
			now: 9000, want: Decision{Epoch: 8, NextAt: at(12_000), Reason: Absent},
		},
		"a running holder recreates a deleted Lease": {
			apply: func(b *tracker) {
				write(b, 200, 100, acquire, byUs("6", 100))
				b.decide(at(200))
				b.onEvent(at(300), byUs("9", 200), true)
			},
			now: 300, want: Decision{Announce: true, Write: Create, Epoch: 9, Reason: Reclaiming},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			b := newTestTracker()
			tc.apply(b)
			tc.want.At = at(tc.now)
			got := b.decide(at(tc.now))
			got.Holder = "" // TestDecisionInvariants checks it.
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("decision (-want +got):\n%s", diff)
			}
		})
	}
}

// A successor whose requests fail announces provisionally and leaves the Lease vacant. Handovers
// without a backoff would use up maxMoves, and a holder that drops all traffic would then stay for
// minutes.
func TestHandoverBacksOffIfSuccessorNeverAcquires(t *testing.T) {
	for name, c := range map[string]struct {
		between []*coordinationv1.Lease
		want    Write
	}{
		"the Lease stayed vacant":   {nil, None},
		"the successor acquired it": {[]*coordinationv1.Lease{version("7", "b", "b1", "9", 500), version("8", "", "", "9", 550)}, Release},
		"an epoch was missed":       {[]*coordinationv1.Lease{version("8", "", "", "9", 550)}, Release},
	} {
		t.Run(name, func(t *testing.T) {
			b := newTestTracker()
			b.self.Cordoned, b.peers = true, []Peer{{Node: "b", Candidacy: eligible}}
			write := func(ms int, d Decision, object *coordinationv1.Lease) {
				b.beginWrite(at(ms), d)
				b.onWritten(at(ms), object)
				b.decide(at(ms))
			}
			write(0, Decision{Write: Acquire}, version("5", "a", "a1", "8", 0))
			write(50, Decision{Write: Release, Successor: "b", HandoverReason: Cordoned}, version("6", "", "", "8", 50))
			b.onAnnouncement(at(100), at(100))
			if d := b.decide(at(100)); d.Announce {
				t.Fatalf("still announcing after the successor started: %+v", d)
			}
			for _, object := range c.between {
				b.onEvent(at(600), object, false)
			}
			write(700, Decision{Write: Acquire, Reason: Vacant}, version("9", "a", "a1", "10", 700))
			if d := b.decide(at(750)); !d.Announce || d.Write != c.want {
				t.Errorf("got %+v, want it to announce and to write %v", d, c.want)
			}
		})
	}
}

func TestGapCountsFromLastRenewal(t *testing.T) {
	b := newTestTracker()
	b.onRead(at(0), at(0), version("5", "b", "b1", "7", 0))
	b.beginWrite(at(3100), Decision{Write: Acquire, Reason: Expired})
	b.onWritten(at(3200), version("6", "a", "a1", "8", 3100))
	b.onEvent(at(3300), version("6", "a", "a1", "8", 3100), false)
	want := acquisition{reason: Expired, since: at(0)}
	if b.acquired != want {
		t.Errorf("acquired %+v, want %+v", b.acquired, want)
	}
}
