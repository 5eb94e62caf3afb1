package director

import (
	"errors"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

var rogue = ethernet.MAC{2, 9}

func (n *fakeNode) holds(vip netip.Addr) bool {
	for address := range n.fake.State().Addresses {
		if address.Addr == vip {
			return true
		}
	}
	return false
}

func TestNewVIPWaitsUntilItsOwnerIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := &fakeLeases{}, newNode(11)
		n.setOwners(vip1.Addr, rogue)
		p := start(t, "lb-1", n, l, t.TempDir())
		p.Join(pool())
		advance(time.Second)
		p.plan(vip1, vip2)
		p.SetPeers(peers.Rank{}, nil)
		advance(15 * time.Second)
		if n.holds(vip1.Addr) || p.Announces(vip1.Addr) {
			t.Error("another host's address is programmed")
		}
		if !n.holds(vip2.Addr) || !p.Announces(vip2.Addr) {
			t.Error("the free VIP is not announced")
		}
		outcome, _ := p.Plans.Outcome(vip1)
		if claimed := (arppolicy.AddressClaimed{}); !errors.As(outcome.Err, &claimed) || claimed != (arppolicy.AddressClaimed{VIP: vip1.Addr, MAC: rogue}) {
			t.Errorf("outcome %v, want the other host", outcome.Err)
		}
		if got := p.Status().Occupied; !slices.Equal(got, []netip.Addr{vip1.Addr}) {
			t.Errorf("%v are occupied, want %s", got, vip1)
		}
		if _, planned := p.Plans.Plan(vip1); !planned || !slices.Contains(p.Plans.Keys(), vip1) {
			t.Error("the held plan is lost")
		}
		n.setOwners(vip1.Addr)
		advance(arppolicy.OccupiedInterval)
		if n.holds(vip1.Addr) {
			t.Error("programmed after only a brief silence of the owner")
		}
		advance(2 * arppolicy.ReleasedRounds * arppolicy.RoundInterval)
		if outcome, _ := p.Plans.Outcome(vip1); !p.Announces(vip1.Addr) || outcome.Err != nil {
			t.Errorf("not announced after the owner is gone: %v", outcome.Err)
		}
		// A VIP that is in use stays in use, regardless of later claims.
		n.setOwners(vip1.Addr, rogue)
		p.plan(vip1, vip2)
		advance(5 * time.Second)
		if !p.Announces(vip1.Addr) {
			t.Error("a later claim withdrew the VIP")
		}
	})
}

func TestSwitchingPoolsDiscardsHeldPlans(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setOwners(vip1.Addr, rogue)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.Join(pool())
		advance(time.Second)
		p.plan(vip1)
		advance(time.Second)
		next := pool()
		next.Name = "next"
		p.Join(next)
		n.setOwners(vip1.Addr)
		advance(time.Minute)
		if n.holds(vip1.Addr) || slices.Contains(p.Plans.Keys(), vip1) {
			t.Error("a plan of the previous pool was applied")
		}
	})
}

func TestRestartSkipsAddressCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n, dir := &fakeLeases{}, newNode(11), t.TempDir()
		p := activeOn(t, l, n, dir)
		p.stop()
		n.setOwners(vip1.Addr, rogue)
		again := start(t, "lb-1", n, l, dir)
		again.Join(pool())
		again.plan(vip1)
		advance(10 * time.Second)
		if !again.Announces(vip1.Addr) {
			t.Error("the restart lost a VIP that another host claims")
		}
	})
}

func TestWhichAnswersBlockANewVIP(t *testing.T) {
	director, server := ethernet.MAC{2, 0, 0, 0, 0, 0x12}, ethernet.MAC{2, 0, 0, 0, 0, 0x33}
	for name, tc := range map[string]struct {
		others map[netip.Addr]ethernet.MAC
		want   bool
	}{
		"no answer":                   {nil, true},
		"the Lease holder":            {map[netip.Addr]ethernet.MAC{vip1.Addr: director}, true},
		"a misconfigured real server": {map[netip.Addr]ethernet.MAC{vip1.Addr: server, rs1: server}, true},
		"an unrelated host":           {map[netip.Addr]ethernet.MAC{vip1.Addr: rogue, rs1: server}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(11)
				for addr, mac := range tc.others {
					n.setOwners(addr, mac)
				}
				l := &fakeLeases{}
				renew(l)
				p := start(t, "lb-1", n, l, t.TempDir())
				p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", MAC: director.String()}})
				p.Join(pool())
				advance(time.Second)
				p.plan(vip1)
				advance(time.Second)
				if got := n.holds(vip1.Addr); got != tc.want {
					t.Errorf("in the kernel: %t, want %t", got, tc.want)
				}
				p.Plans.Remove(vip1)
				n.setOwners(vip1.Addr)
				if !tc.want {
					advance(time.Minute)
					if n.holds(vip1.Addr) {
						t.Error("programmed after its removal")
					}
				}
			})
		})
	}
}

// Another load balancer on a standby's node answers with that director's MAC address.
func TestLoadBalancerOnStandbyNodeBlocksNewVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		standby := ethernet.MAC{2, 0, 0, 0, 0, 0x12}
		n := newNode(11)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", MAC: standby.String()}})
		p.Join(pool())
		advance(time.Minute)
		n.setOwners(vip1.Addr, standby)
		p.plan(vip1)
		advance(10 * time.Second)
		if n.holds(vip1.Addr) {
			t.Error("programmed while another load balancer has the address")
		}
		n.setOwners(vip1.Addr)
		advance(10 * time.Second)
		if !n.holds(vip1.Addr) {
			t.Error("not programmed after the address was released")
		}
	})
}

func TestNeighborsArePointedToOwnerOfWithdrawnVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.plan(vip1, vip2)
		advance(5 * time.Second)
		p.node.setOwners(vip1.Addr, rogue)
		p.Plans.Worker.Leave(vip1)
		p.Plans.Worker.Leave(vip2)
		advance(2 * time.Second)
		p.spy.locked(func() {
			if len(p.spy.pointed) != 1 || p.spy.pointed[vip1.Addr] != rogue {
				t.Errorf("neighbors were pointed to %v, want only the other host", p.spy.pointed)
			}
		})
	})
}

func TestVIPIsAnnouncedAgainWhenConflictEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.node.setOwners(vip1.Addr, rogue)
		p.receive(announce.Claim{VIP: vip1.Addr, MAC: rogue, Kind: announce.Answer})
		// A conflict must survive a restart of the announcer.
		changed := pool()
		changed.Refresh *= 2
		p.Join(changed)
		advance(6 * time.Second)
		if len(p.spy.repeats()) != 0 {
			t.Error("announced again while the other host still answers")
		}
		p.node.setOwners(vip1.Addr)
		advance(16 * time.Second)
		if !slices.Equal(p.spy.repeats(), []netip.Addr{vip1.Addr}) {
			t.Errorf("repeated %v, want the VIP once", p.spy.repeats())
		}
	})
}
