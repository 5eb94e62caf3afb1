package director

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// Gossip, an ARP probe and the Lease together replace a dead node, but not one that still answers. Its servers are ejected.
func TestDeadNodeIsReplacedBeforeLeaseExpires(t *testing.T) {
	for name, answers := range map[string]bool{"node is silent": false, "kernel answers": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, w := &fakeLeases{}, &fakeGossip{}
				n := newNode(11)
				n.setOwners(gateway, stranger)
				if answers {
					n.setOwners(peerAddr, macOf2)
				}
				p := startGossiping(t, n, w, l, t.TempDir())
				p.Join(pool())
				p.SetGossipKeys([][]byte{keylist.NewKey()})
				renew(l)
				p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Address: peerAddr, MAC: macOf2.String(), Live: true, Candidate: true}})
				p.plan(vip1)
				p.Plans.Program(plantest.Plan(vip1, rs1, peerAddr))
				advance(time.Second)
				s := p.current()
				claims := []gossip.Claim{{Epoch: 4, Confirmed: true}}
				member := gossip.Member{Node: "lb-2", Liveness: statetest.Alive, DirectClaims: claims, State: gossip.State{
					Candidacy: liveness.Candidacy{Candidate: true}, APIReachable: true, Claims: claims,
				}}
				publish := func() {
					w.set(func(w *fakeGossip) { w.view = gossip.View{Members: []gossip.Member{member}} })
					w.cfg.Changed()
				}
				for range 12 {
					renew(l)
					member.LastSeen = s.env.Clock.Now()
					publish()
					advance(time.Second)
				}
				n.mu.Lock()
				n.probed = nil
				n.mu.Unlock()

				member.Liveness = liveness.Status{}.Died(s.env.Clock.Now(), liveness.GossipProbes)
				advance(10 * time.Millisecond) // Only a probe that starts after the death counts.
				publish()
				advance(150 * time.Millisecond)
				n.mu.Lock()
				probed := slices.Clone(n.probed)
				n.mu.Unlock()
				if !slices.Contains(probed, peerAddr) || !slices.Contains(probed, vip1.Addr) {
					t.Fatalf("probed %v, want lb-2 and the VIP", probed)
				}
				if p.leads(0) == answers {
					t.Errorf("active: %t, holder %q", p.leads(0), l.holder())
				}
				if weight := n.fake.State().Destinations[plantest.Destination(vip1, peerAddr)].Weight; (weight > 0) != answers {
					t.Errorf("the server on lb-2 has weight %d", weight)
				}
				if last := p.Status().LastTransition; !answers && (last == nil || last.Reason != "Active: "+string(election.HolderDead)) {
					t.Errorf("last transition = %+v", last)
				}
			})
		})
	}
}

// renew renews the Lease on behalf of lb-2.
func renew(l *fakeLeases) {
	l.mu.Lock()
	defer l.mu.Unlock()
	node, seconds, now := "lb-2", int32(3), metav1.NowMicro()
	event := watch.Modified
	if l.lease == nil {
		event = watch.Added
	}
	l.put(&coordinationv1.Lease{
		Name: election.LeaseName("default", 0), Annotations: map[string]string{
			election.InstanceAnnotation: "lb-2-1", election.EpochAnnotation: "4",
		},
		Spec: coordinationv1.LeaseSpec{HolderIdentity: &node, LeaseDurationSeconds: &seconds, RenewTime: &now},
	}, event)
}
