package director

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/nftables/firewall"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// dropping lists the nodes of the directors that a session tells of as dropping what clients send.
func dropping(s *session) []string {
	var nodes []string
	for _, reach := range s.reach.told() {
		if reach.Drops {
			nodes = append(nodes, s.d.peerWith(ethernet.MAC(reach.MAC)).Node)
		}
	}
	return nodes
}

func TestADirectorFindsOutWhoDropsWhatClientsSend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		p := activeOn(t, &leases{}, n, t.TempDir())
		p.SetPeers(Rank{}, []Peer{{Node: "lb-2", MAC: macOf2.String(), Live: true}, {Node: "lb-3", MAC: macOf3.String(), Live: true}})
		s := p.present()
		open := func(rounds int) {
			for range rounds {
				s.openOthers(t.Context(), wireOf{n})
				pass(openSoon)
			}
		}
		open(1)
		if told := s.reach.told(); len(told) != 2 || told[0].Drops || told[1].Drops || len(dropping(s)) != 0 {
			t.Fatalf("told %v of directors that take everything", told)
		}
		n.mu.Lock()
		n.dropping = []string{"lb-2"}
		n.mu.Unlock()
		if open(1); len(dropping(s)) != 0 {
			t.Error("one packet that was lost is taken for a firewall")
		}
		if open(3); !slices.Equal(dropping(s), []string{"lb-2"}) {
			t.Errorf("%v drop what clients send, want lb-2", dropping(s))
		}
		// A VIP that is withdrawn answers never again, and says nothing of a firewall.
		p.mu.Lock()
		delete(p.wanted, vip1)
		p.mu.Unlock()
		p.Remove(vip1)
		pass(30 * time.Second)
		if open(1); len(s.reach.told()) != 0 {
			t.Errorf("told %v of a VIP that is withdrawn", s.reach.told())
		}
		p.plan(vip1)
		pass(time.Second)
		if open(5); !slices.Equal(dropping(s), []string{"lb-2"}) {
			t.Errorf("%v drop what clients send when the VIP is back, want lb-2", dropping(s))
		}
		n.mu.Lock()
		n.dropping = nil
		n.mu.Unlock()
		if open(4); len(dropping(s)) != 0 {
			t.Errorf("%v drop what clients send after the firewall is mended", dropping(s))
		}
	})
}

func TestADirectorThatIsToldSoLooksForTheChainThatDrops(t *testing.T) {
	own := gossip.MAC{2, 0, 0, 0, 0, 11}
	says := func(node string, drops bool) gossip.Member {
		return gossip.Member{Node: node, Alive: true, State: gossip.State{Reaches: []gossip.Reach{{MAC: own, Drops: drops}}}}
	}
	chain := firewall.Chain{Family: "ip", Table: "filter", Name: "INPUT"}
	for name, tc := range map[string]struct {
		members []gossip.Member
		chains  []firewall.Chain
		want    bool
	}{
		"two say so":                   {[]gossip.Member{says("lb-2", true), says("lb-3", true)}, []firewall.Chain{chain}, true},
		"another one gets through":     {[]gossip.Member{says("lb-2", true), says("lb-3", false)}, []firewall.Chain{chain}, false},
		"nobody opened anything":       {[]gossip.Member{{Node: "lb-2", Alive: true}}, []firewall.Chain{chain}, false},
		"nothing on this node does it": {[]gossip.Member{says("lb-2", true)}, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(11)
				n.chains = tc.chains
				p := activeOn(t, &leases{}, n, t.TempDir())
				s := p.present()
				w := &wire{view: gossip.View{Members: tc.members}}
				s.gossip.mu.Lock()
				s.gossip.running = w
				s.gossip.mu.Unlock()
				s.readFirewall(t.Context())
				dropped := p.Dropped(vip1.Addr)
				if got := len(dropped) > 0; got != tc.want || s.reach.denied() != tc.want {
					t.Fatalf("dropped: %v, want %t", dropped, tc.want)
				}
				for service, why := range dropped {
					if service != service.Unmarked() || why.Chain != chain.String() || why.Advice == "" {
						t.Errorf("%s is dropped by %+v", service, why)
					}
				}
				if p.Dropped(vip2.Addr) != nil {
					t.Error("another VIP is dropped too")
				}
				if standing := s.groups[0].standing(Waiting{}, Rank{}); standing.Impaired != tc.want {
					t.Errorf("impaired: %t, want %t", standing.Impaired, tc.want)
				}
				w.set(func(w *wire) { w.view = gossip.View{Members: []gossip.Member{says("lb-2", false)}} })
				if s.readFirewall(t.Context()); s.reach.denied() {
					t.Error("still dropped when others get through")
				}
			})
		})
	}
}

func TestADirectorOpensServicesOnThoseThatFollowIt(t *testing.T) {
	var peers []Peer
	for _, node := range []string{"a", "b", "d", "e", "f", "g", "h", "i", "j", "k"} {
		peers = append(peers, Peer{Node: node, Live: node != "e"})
	}
	var nodes []string
	for _, peer := range lookedAfter("c", peers) {
		nodes = append(nodes, peer.Node)
	}
	if want := []string{"d", "f", "g", "h", "i", "j", "k", "a"}; !slices.Equal(nodes, want) {
		t.Errorf("opens services on %v, want %v", nodes, want)
	}
}

func TestADirectorThatIsAloneSeesByItsCountersThatItDrops(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		p := activeOn(t, &leases{}, n, t.TempDir())
		n.mu.Lock()
		n.chains = []firewall.Chain{{Family: "ip", Table: "filter", Name: "INPUT"}}
		n.mu.Unlock()
		traffic := func(taken uint64) {
			for range 6 {
				n.arrive(10, taken)
				pass(countEvery)
			}
		}
		if traffic(10); p.Dropped(vip1.Addr) != nil {
			t.Error("a firewall is blamed while everything gets through")
		}
		if traffic(0); len(p.Dropped(vip1.Addr)) == 0 {
			t.Error("nothing gets to IPVS, and no firewall is blamed")
		}
		if traffic(10); p.Dropped(vip1.Addr) != nil {
			t.Error("the firewall is blamed still")
		}
	})
}

func TestNothingIsCountedForAVIPThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &leases{}, t.TempDir())
		counted := func() int {
			p.node.mu.Lock()
			defer p.node.mu.Unlock()
			return len(p.node.counted)
		}
		if pass(2 * countEvery); counted() == 0 {
			t.Fatal("nothing is counted")
		}
		for _, key := range p.Served() {
			p.mu.Lock()
			delete(p.wanted, key)
			p.mu.Unlock()
			p.Remove(key)
		}
		if pass(programmer.LingerTime + 30*time.Second); counted() != 0 {
			t.Errorf("%d services are counted that are gone", counted())
		}
	})
}
