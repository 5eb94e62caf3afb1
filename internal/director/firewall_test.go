package director

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/selfcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestProbeResultsArePublished(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &fakeGossip{}
		p := startGossipingMember(t, w, &fakeLeases{}, t.TempDir())
		p.node.mu.Lock()
		p.node.dropping = []string{"lb-2"}
		p.node.mu.Unlock()
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", MAC: macOf2.String(), Live: true}, {Node: "lb-3", MAC: macOf3.String(), Live: true}})
		p.plan(vip1)
		advance(20 * time.Second)
		w.set(func(w *fakeGossip) {
			if want := []gossip.Reach{{MAC: gossip.MAC(macOf2), Drops: true}, {MAC: gossip.MAC(macOf3)}}; !slices.Equal(w.state.Reaches, want) {
				t.Errorf("published %v, want %v", w.state.Reaches, want)
			}
		})
	})
}

func TestPeerReportsTriggerFirewallSearch(t *testing.T) {
	reports := func(node string, drops bool) gossip.Member {
		return gossip.Member{Node: node, Liveness: statetest.Alive, State: gossip.State{Reaches: []gossip.Reach{{MAC: ownMAC, Drops: drops}}}}
	}
	chain := firewall.Chain{Family: "ip", Table: "filter", Name: "INPUT"}
	for name, tc := range map[string]struct {
		members []gossip.Member
		chains  []firewall.Chain
		want    bool
	}{
		"two peers fail":     {[]gossip.Member{reports("lb-2", true), reports("lb-3", true)}, []firewall.Chain{chain}, true},
		"one peer succeeds":  {[]gossip.Member{reports("lb-2", true), reports("lb-3", false)}, []firewall.Chain{chain}, false},
		"no peer has probed": {[]gossip.Member{{Node: "lb-2", Liveness: statetest.Alive}}, []firewall.Chain{chain}, false},
		"no chain drops":     {[]gossip.Member{reports("lb-2", true)}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n, w := newNode(11), &fakeGossip{}
				n.chains = tc.chains
				p := startGossiping(t, n, w, &fakeLeases{}, t.TempDir())
				p.Join(pool())
				p.SetGossipKeys([][]byte{keylist.NewKey()})
				p.plan(vip1)
				advance(5 * time.Second)
				w.set(func(w *fakeGossip) { w.view = gossip.View{Members: tc.members} })
				advance(3 * time.Second)
				dropped := p.Dropped(vip1.Addr)
				if got := len(dropped) > 0; got != tc.want {
					t.Fatalf("dropped: %v, want %t", dropped, tc.want)
				}
				for service, why := range dropped {
					if service != service.Unmarked() || why.Chain != chain.String() || why.Advice == "" {
						t.Errorf("%s is dropped by %+v", service, why)
					}
				}
				if len(p.Dropped(vip2.Addr)) > 0 {
					t.Error("another VIP is dropped too")
				}
				w.set(func(w *fakeGossip) {
					if w.state.Impaired != tc.want {
						t.Errorf("impaired: %t, want %t", w.state.Impaired, tc.want)
					}
					w.view = gossip.View{Members: []gossip.Member{reports("lb-2", false)}}
				})
				advance(3 * time.Second)
				if len(p.Dropped(vip1.Addr)) > 0 {
					t.Error("still dropped although peers get through")
				}
			})
		})
	}
}

func TestLoneDirectorDetectsDropsByCounters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		p := activeOn(t, &fakeLeases{}, n, t.TempDir())
		n.mu.Lock()
		n.chains = []firewall.Chain{{Family: "ip", Table: "filter", Name: "INPUT"}}
		n.mu.Unlock()
		traffic := func(taken uint64) {
			for range 6 {
				n.arrive(10, taken)
				advance(selfcheck.CountInterval)
			}
		}
		traffic(10)
		if len(p.Dropped(vip1.Addr)) > 0 {
			t.Error("drops are reported although all packets reach IPVS")
		}
		traffic(0)
		if len(p.Dropped(vip1.Addr)) == 0 {
			t.Error("no drops are reported although no packet reaches IPVS")
		}
		traffic(10)
		if len(p.Dropped(vip1.Addr)) > 0 {
			t.Error("drops are still reported")
		}
	})
}

func TestCountersExistOnlyForVIPsThatAChainMayDrop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		counted := func() int {
			p.node.mu.Lock()
			defer p.node.mu.Unlock()
			return len(p.node.counted)
		}
		advance(2 * selfcheck.CountInterval)
		if counted() != 0 {
			t.Error("packets are counted on a node without a firewall")
		}
		p.node.mu.Lock()
		p.node.chains = []firewall.Chain{{Family: "ip", Table: "filter", Name: "INPUT"}}
		p.node.mu.Unlock()
		advance(2 * selfcheck.CountInterval)
		if counted() == 0 {
			t.Fatal("nothing is counted")
		}
		for _, key := range p.Plans.Keys() {
			p.mu.Lock()
			delete(p.desired, key)
			p.mu.Unlock()
			p.Plans.Remove(key)
		}
		advance(programmer.LingerTime + 30*time.Second)
		if counted() != 0 {
			t.Errorf("%d removed services are still counted", counted())
		}
	})
}
