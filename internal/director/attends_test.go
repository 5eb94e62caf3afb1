package director

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// returned is a director that has just come back: lb-2 has the Lease, was alone, and its
// kernel answers for the VIPs by what the API server says, for as long as the test lasts.
type returned struct {
	*process
	wire   *wire
	leases *leases
	// lb2 is what gossip knows of lb-2, once it is told.
	lb2 gossip.Member
}

func comeBack(t *testing.T) *returned {
	t.Helper()
	r := &returned{wire: &wire{}, leases: &leases{}}
	claims := []gossip.Claim{{Epoch: 4, Confirmed: true}}
	r.lb2 = gossip.Member{Node: "lb-2", Alive: true, Said: claims, State: gossip.State{Candidate: true, APIReachable: true, Claims: claims}}
	r.process = startGossiping(t, newNode(11), r.wire, r.leases, t.TempDir())
	r.Join(pool())
	r.SetGossipKeys([][]byte{keylist.NewKey()})
	renew(r.leases)
	r.SetPeers(Rank{}, []Peer{{Node: "lb-2", Address: peerAddr, MAC: macOf2.String(), Live: true, Candidate: true, KernelAnswers: true}})
	r.plan(vip1)
	pass(time.Second)
	return r
}

// tell has gossip know something of lb-2.
func (r *returned) tell(change func(*gossip.Member)) {
	change(&r.lb2)
	r.wire.set(func(w *wire) { w.view = gossip.View{Members: []gossip.Member{r.lb2}} })
	r.wire.cfg.Changed()
}

// waits has lb-2 renew its Lease, and be heard if it is, and fails the test unless the
// director waits for it all the while.
func (r *returned) waits(t *testing.T, heard bool) {
	t.Helper()
	for range 12 {
		renew(r.leases)
		if heard {
			r.tell(func(m *gossip.Member) { m.HeardAt = r.present().now() })
		}
		pass(time.Second)
	}
	if got := r.Status().Waiting; got != (Waiting{WaitingForPeer, "the VIPs are still answered for by the kernel of lb-2"}) || r.Active(0) {
		t.Fatalf("waiting = %+v, active: %t", got, r.Active(0))
	}
}

func (r *returned) dies() {
	r.tell(func(m *gossip.Member) { m.Alive, m.Dead, m.DeadAt = false, true, r.present().now() })
}

// TestADirectorThatCameBackReplacesOneThatDies although the API server says that this
// one is there, and its kernel answers: with its machine that is over.
func TestADirectorThatCameBackReplacesOneThatDies(t *testing.T) {
	for name, tc := range map[string]struct {
		away, answers bool
		// after is how long it takes at least, within at most.
		after, within time.Duration
	}{
		"its machine is silent":                         {within: 300 * time.Millisecond},
		"its kernel answers, and its Lease runs out":    {answers: true, after: 2 * time.Second, within: 4 * time.Second},
		"its machine is silent, without the API server": {away: true, within: 300 * time.Millisecond},
		"its kernel answers, without the API server":    {away: true, answers: true, after: 2 * time.Second, within: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := comeBack(t)
				r.waits(t, true)
				s := r.present()
				seg := &fakeSegment{takes: 100 * time.Millisecond, clock: s.fence.Now}
				seg.answers = map[netip.Addr][]ethernet.MAC{gateway: {stranger}}
				if tc.answers {
					seg.answers[peerAddr] = []ethernet.MAC{macOf2}
				}
				s.askReferenceHosts(t.Context(), seg)
				renew(r.leases)
				r.leases.setAway(tc.away)
				pass(50 * time.Millisecond)

				r.dies()
				died := time.Now()
				for !r.Active(0) && time.Since(died) < 10*time.Second {
					pass(20 * time.Millisecond)
					s.ask(t.Context(), seg, "lb-2")
				}
				if took := time.Since(died); took < tc.after || took > tc.within {
					t.Errorf("it took %s, want %s to %s", took, tc.after, tc.within)
				}
				// The other one's process is back, and is to see whom its kernel is in the way of.
				r.tell(func(m *gossip.Member) {
					m.Alive, m.Dead, m.HeardAt, m.Said, m.State = true, false, s.now(), nil, gossip.State{}
				})
				pass(time.Second)
				r.wire.mu.Lock()
				defer r.wire.mu.Unlock()
				if !r.Active(0) || !r.wire.state.Candidate {
					t.Errorf("active: %t, and says that it is a candidate: %t", r.Active(0), r.wire.state.Candidate)
				}
			})
		})
	}
}

// TestADirectorThatNeverMetOneThatDiedReplacesIt: its machine may die while this
// director's process is replaced.
func TestADirectorThatNeverMetOneThatDiedReplacesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := comeBack(t)
		r.waits(t, false)
		pass(LeaseDuration + time.Second)
		if !r.Active(0) || r.leases.holder() != "lb-1" {
			t.Fatalf("the Lease is %q's, waiting = %+v", r.leases.holder(), r.Status().Waiting)
		}
		if pass(10 * time.Second); r.Status().Waiting != (Waiting{}) {
			t.Errorf("active, it waits: %+v", r.Status().Waiting)
		}
	})
}

// TestADirectorThatIsHeardIsWaitedFor: it serves, whatever became of its Lease.
func TestADirectorThatIsHeardIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := comeBack(t)
		r.waits(t, true)
		for range 10 {
			r.tell(func(m *gossip.Member) { m.HeardAt = r.present().now() })
			pass(time.Second)
		}
		if got := r.Status().Waiting; got.For != WaitingForPeer || r.Active(0) {
			t.Errorf("waiting = %+v, active: %t", got, r.Active(0))
		}
		r.tell(func(m *gossip.Member) { m.Alive, m.Left = false, true })
		if pass(100 * time.Millisecond); r.Status().Waiting != (Waiting{}) {
			t.Errorf("it waits for one that left: %+v", r.Status().Waiting)
		}
	})
}

// TestADirectorThatIsNotHeardFromByTheAPIServerIsNotWaitedFor: it cannot say that its
// kernel answers no more, and its Lease runs out.
func TestADirectorThatIsNotHeardFromByTheAPIServerIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := comeBack(t)
		r.waits(t, true)
		for range 10 {
			r.tell(func(m *gossip.Member) { m.HeardAt, m.State.APIReachable = r.present().now(), false })
			pass(time.Second)
		}
		if got := r.Status().Waiting; got != (Waiting{}) || r.leases.holder() != "lb-1" {
			t.Errorf("waiting = %+v, the Lease is %q's", got, r.leases.holder())
		}
	})
}

// TestAMachineThatWasShutDownIsNotWaitedFor: its director gave the Lease up and never met
// this one, and the API server still takes it for live.
func TestAMachineThatWasShutDownIsNotWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := comeBack(t)
		r.waits(t, false)
		r.leases.vacate()
		if pass(LeaseDuration / 2); r.Active(0) {
			t.Error("it does not leave the other one's next process a moment")
		}
		if pass(LeaseDuration); !r.Active(0) || r.leases.holder() != "lb-1" {
			t.Errorf("waiting = %+v, the Lease is %q's", r.Status().Waiting, r.leases.holder())
		}
	})
}

// vacate has the holder give the Lease up and name nobody.
func (l *leases) vacate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	lease := l.lease.DeepCopy()
	lease.Spec.HolderIdentity = new("")
	l.put(lease, watch.Modified)
}
