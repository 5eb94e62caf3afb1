package director

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// rejoined is a director that has just returned to its pool. lb-2 holds the Lease and was alone, so
// its Director object reports throughout the test that its kernel answers for the VIPs.
type rejoined struct {
	*process
	gossip *fakeGossip
	leases *fakeLeases
	// lb2 is the gossip member that update publishes.
	lb2 gossip.Member
}

func rejoin(t *testing.T) *rejoined {
	t.Helper()
	r := &rejoined{gossip: &fakeGossip{}, leases: &fakeLeases{}}
	claims := []gossip.Claim{{Epoch: 4, Confirmed: true}}
	r.lb2 = gossip.Member{
		Node: "lb-2", Liveness: statetest.Alive, DirectClaims: claims,
		State: gossip.State{Candidacy: liveness.Candidacy{Candidate: true}, APIReachable: true, Claims: claims},
	}
	n := newNode(11)
	n.setOwners(gateway, stranger)
	r.process = startGossiping(t, n, r.gossip, r.leases, t.TempDir())
	r.Join(pool())
	r.SetGossipKeys([][]byte{keylist.NewKey()})
	renew(r.leases)
	r.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Address: peerAddr, MAC: macOf2.String(), Live: true, Candidate: true, KernelAnswers: true}})
	r.plan(vip1)
	advance(time.Second)
	return r
}

// update changes what gossip reports about lb-2.
func (r *rejoined) publish(change func(*gossip.Member)) {
	change(&r.lb2)
	r.gossip.set(func(w *fakeGossip) { w.view = gossip.View{Members: []gossip.Member{r.lb2}} })
	r.gossip.cfg.Changed()
}

// expectWaiting renews lb-2's Lease for 12 s, optionally with gossip, and checks that the director
// waits for lb-2.
func (r *rejoined) expectWaiting(t *testing.T, gossiping bool) {
	t.Helper()
	for range 12 {
		renew(r.leases)
		if gossiping {
			r.publish(func(m *gossip.Member) { m.LastSeen = r.current().env.Clock.Now() })
		}
		advance(time.Second)
	}
	want := Waiting{WaitingForPeer, "the kernel of lb-2 still answers for the VIPs; if this persists, check that director's pod and its access to the API server"}
	if got := r.waiting(); got != want || r.leads(0) {
		t.Fatalf("waiting = %+v, active: %t", got, r.leads(0))
	}
}

func (r *rejoined) dies() {
	r.publish(func(m *gossip.Member) {
		m.Liveness = liveness.Status{}.Died(r.current().env.Clock.Now(), liveness.GossipProbes)
	})
}

// The API server still lists the dead peer as live, with a kernel that answers.
func TestRejoinedDirectorReplacesDeadPeer(t *testing.T) {
	for name, tc := range map[string]struct {
		unavailable, answers bool
		// The takeover must take between after and within.
		after, within time.Duration
	}{
		"node is silent":                {within: 300 * time.Millisecond},
		"kernel answers, Lease expires": {answers: true, after: 2 * time.Second, within: 4 * time.Second},
		"node is silent, no API server": {unavailable: true, within: 300 * time.Millisecond},
		"kernel answers, no API server": {unavailable: true, answers: true, after: 2 * time.Second, within: 5 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := rejoin(t)
				r.expectWaiting(t, true)
				if tc.answers {
					r.node.setOwners(peerAddr, macOf2)
				}
				renew(r.leases)
				r.leases.setUnavailable(tc.unavailable)
				advance(50 * time.Millisecond)

				r.dies()
				died := time.Now()
				for !r.leads(0) && time.Since(died) < 10*time.Second {
					advance(20 * time.Millisecond)
				}
				if took := time.Since(died); took < tc.after || took > tc.within {
					t.Errorf("it took %s, want %s to %s", took, tc.after, tc.within)
				}
				// The peer's process returns. It must see a candidate, or it would leave its kernel
				// answering.
				r.publish(func(m *gossip.Member) {
					m.Liveness.State = liveness.Alive
					m.LastSeen, m.DirectClaims, m.State = r.current().env.Clock.Now(), nil, gossip.State{}
				})
				advance(time.Second)
				r.gossip.mu.Lock()
				defer r.gossip.mu.Unlock()
				if !r.leads(0) || !r.gossip.state.Candidate {
					t.Errorf("active: %t, published as a candidate: %t", r.leads(0), r.gossip.state.Candidate)
				}
			})
		})
	}
}

// The peer's node may die while this director restarts.
func TestDirectorReplacesDeadPeerThatGossipNeverReached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rejoin(t)
		r.expectWaiting(t, false)
		advance(state.DefaultLeaseDuration + time.Second)
		if !r.leads(0) || r.leases.holder() != "lb-1" {
			t.Fatalf("holder %q, waiting = %+v", r.leases.holder(), r.waiting())
		}
		advance(10 * time.Second)
		if r.waiting() != (Waiting{}) {
			t.Errorf("active, but waiting: %+v", r.waiting())
		}
	})
}

// A peer that gossips is running, regardless of its Lease.
func TestDirectorWaitsForGossipingPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rejoin(t)
		r.expectWaiting(t, true)
		for range 10 {
			r.publish(func(m *gossip.Member) { m.LastSeen = r.current().env.Clock.Now() })
			advance(time.Second)
		}
		if got := r.waiting(); got.For != WaitingForPeer || r.leads(0) {
			t.Errorf("waiting = %+v, active: %t", got, r.leads(0))
		}
		r.publish(func(m *gossip.Member) { m.Liveness.State = liveness.Left })
		advance(100 * time.Millisecond)
		if r.waiting() != (Waiting{}) {
			t.Errorf("waiting for a peer that has left: %+v", r.waiting())
		}
	})
}

// A peer without the API server cannot report that its kernel has stopped answering, and its Lease expires.
func TestDirectorDoesNotWaitForPeerWithoutAPIServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rejoin(t)
		r.expectWaiting(t, true)
		for range 10 {
			r.publish(func(m *gossip.Member) { m.LastSeen, m.State.APIReachable = r.current().env.Clock.Now(), false })
			advance(time.Second)
		}
		if got := r.waiting(); got != (Waiting{}) || r.leases.holder() != "lb-1" {
			t.Errorf("waiting = %+v, holder %q", got, r.leases.holder())
		}
	})
}

// The peer released the Lease without ever gossiping with this director, and the API server still
// lists it as live.
func TestDirectorDoesNotWaitForNodeThatShutDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rejoin(t)
		r.expectWaiting(t, false)
		r.leases.vacate()
		advance(state.DefaultLeaseDuration / 2)
		if r.leads(0) {
			t.Error("took over before the peer's next process could start")
		}
		advance(state.DefaultLeaseDuration)
		if !r.leads(0) || r.leases.holder() != "lb-1" {
			t.Errorf("waiting = %+v, holder %q", r.waiting(), r.leases.holder())
		}
	})
}

// vacate releases the Lease without a successor.
func (l *fakeLeases) vacate() {
	l.mu.Lock()
	defer l.mu.Unlock()
	lease := l.lease.DeepCopy()
	lease.Spec.HolderIdentity = new("")
	l.put(lease, watch.Modified)
}
