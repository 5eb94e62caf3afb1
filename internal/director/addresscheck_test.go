package director

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

var rogue = ethernet.MAC{2, 9}

// holds says whether the kernel of a node has a VIP.
func (n *node) holds(vip netip.Addr) bool {
	for address := range n.fake.State().Addresses {
		if address.Addr == vip {
			return true
		}
	}
	return false
}

func TestANewVIPOfAnotherHostIsNotServedUntilThatIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := &leases{}, newNode(11)
		n.setOther(vip1.Addr, rogue)
		p := start(t, "lb-1", n, l, t.TempDir())
		p.Join(pool())
		pass(time.Second)
		p.plan(vip1, vip2)
		p.SetPeers(Rank{}, nil)
		pass(15 * time.Second)
		if n.holds(vip1.Addr) || p.Announces(vip1.Addr) {
			t.Error("another host's address is served")
		}
		if !n.holds(vip2.Addr) || !p.Announces(vip2.Addr) {
			t.Error("the other VIP is not served")
		}
		outcome, _ := p.Outcome(vip1)
		if claimed := (AddressClaimed{}); !errors.As(outcome.Err, &claimed) || claimed != (AddressClaimed{vip1.Addr, rogue}) {
			t.Errorf("outcome %v, want the other host", outcome.Err)
		}
		if got := p.Status().Occupied; !slices.Equal(got, []netip.Addr{vip1.Addr}) {
			t.Errorf("%v are occupied, want %s", got, vip1)
		}
		if _, planned := p.Plan(vip1); !planned || !slices.Contains(p.Served(), vip1) {
			t.Error("the VIP's plan is forgotten")
		}
		n.setOther(vip1.Addr, ethernet.MAC{})
		if pass(checkAgain); n.holds(vip1.Addr) {
			t.Error("served when the other host has been silent for a moment")
		}
		pass(2 * goneRounds * checkPause)
		if outcome, _ := p.Outcome(vip1); !p.Announces(vip1.Addr) || outcome.Err != nil {
			t.Errorf("not served after the other host is gone: %v", outcome.Err)
		}
		// It is served now, and stays so whoever claims it, also after a restart.
		n.setOther(vip1.Addr, rogue)
		p.plan(vip1, vip2)
		pass(5 * time.Second)
		if !p.Announces(vip1.Addr) {
			t.Error("a VIP that was served is not any more")
		}
	})
}

func TestAnotherPoolServesNothingThatWaitedInTheOneBefore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setOther(vip1.Addr, rogue)
		p := start(t, "lb-1", n, &leases{}, t.TempDir())
		p.Join(pool())
		pass(time.Second)
		p.plan(vip1)
		pass(time.Second)
		next := pool()
		next.Name = "next"
		p.Join(next)
		n.setOther(vip1.Addr, ethernet.MAC{})
		if pass(time.Minute); n.holds(vip1.Addr) || slices.Contains(p.Served(), vip1) {
			t.Error("the plan of the pool before is carried out")
		}
	})
}

func TestARestartAsksNobodyForItsVIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n, dir := &leases{}, newNode(11), t.TempDir()
		p := activeOn(t, l, n, dir)
		p.stop()
		n.setOther(vip1.Addr, rogue)
		again := start(t, "lb-1", n, l, dir)
		again.Join(pool())
		again.plan(vip1)
		pass(10 * time.Second)
		if !again.Announces(vip1.Addr) {
			t.Error("a VIP that another host claims is lost in a restart")
		}
	})
}

func TestWhoMayHaveTheAddressOfANewVIP(t *testing.T) {
	director, server := ethernet.MAC{2, 0, 0, 0, 0, 0x12}, ethernet.MAC{2, 0, 0, 0, 0, 0x33}
	for name, tc := range map[string]struct {
		others map[netip.Addr]ethernet.MAC
		want   bool
	}{
		"nobody":                              {nil, true},
		"the director with the Lease":         {map[netip.Addr]ethernet.MAC{vip1.Addr: director}, true},
		"a real server that answers by error": {map[netip.Addr]ethernet.MAC{vip1.Addr: server, rs1: server}, true},
		"a host that is no real server of it": {map[netip.Addr]ethernet.MAC{vip1.Addr: rogue, rs1: server}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := newNode(11)
				for addr, mac := range tc.others {
					n.setOther(addr, mac)
				}
				l := &leases{}
				renew(l) // by lb-2
				p := start(t, "lb-1", n, l, t.TempDir())
				p.SetPeers(Rank{}, []Peer{{Node: "lb-2", MAC: director.String()}})
				p.Join(pool())
				pass(time.Second)
				p.plan(vip1)
				pass(time.Second)
				if got := n.holds(vip1.Addr); got != tc.want {
					t.Errorf("in the kernel: %t, want %t", got, tc.want)
				}
				p.Remove(vip1)
				if n.setOther(vip1.Addr, ethernet.MAC{}); !tc.want {
					pass(time.Minute)
					if n.holds(vip1.Addr) {
						t.Error("served after it was not wanted any more")
					}
				}
			})
		})
	}
}

// TestALoadBalancerOnTheNodeOfAStandbyIsWaitedFor: it answers with the MAC address of a director that
// announces nothing.
func TestALoadBalancerOnTheNodeOfAStandbyIsWaitedFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		standby := ethernet.MAC{2, 0, 0, 0, 0, 0x12}
		n := newNode(11)
		p := start(t, "lb-1", n, &leases{}, t.TempDir())
		p.SetPeers(Rank{}, []Peer{{Node: "lb-2", MAC: standby.String()}})
		p.Join(pool())
		pass(time.Minute)
		n.setOther(vip1.Addr, standby)
		p.plan(vip1)
		if pass(10 * time.Second); n.holds(vip1.Addr) {
			t.Error("served while another load balancer has the address")
		}
		n.setOther(vip1.Addr, ethernet.MAC{})
		if pass(10 * time.Second); !n.holds(vip1.Addr) {
			t.Error("not served although nobody else has the address any more")
		}
	})
}

// deaf is a segment that cannot be asked.
type deaf struct{ err error }

func (d deaf) Probe(context.Context, []netip.Addr) (neighbor.Probed, error) {
	return neighbor.Probed{}, d.err
}

func TestASegmentThatCannotBeAskedKeepsNoVIPForLong(t *testing.T) {
	for err, want := range map[error]bool{errBroken: true, neighbor.ErrNotReady: false} {
		synctest.Test(t, func(t *testing.T) {
			p := start(t, "lb-1", newNode(11), &leases{}, t.TempDir())
			p.Join(pool())
			pass(time.Second)
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			served := false
			c := &addressCheck{
				known: p.servedBefore, isServing: p.isServing, serve: func(plan.Desired) { served = true }, changed: func(netstate.Key) {},
				log: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1), held: map[netstate.Key]*heldPlan{},
			}
			go c.run(ctx, deaf{err})
			c.submit(desired(vip1, rs1))
			if pass(checkPatience / 2); served || !c.undecided() {
				t.Errorf("%v: served at once", err)
			}
			if pass(checkPatience); served != want {
				t.Errorf("%v: served %t, want %t", err, served, want)
			}
		})
	}
}

// A busy director reads answers late, and serves no VIP later for that than it must.
func TestASilentSegmentCountsWhileTheProcessStandsStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		served := false
		c := &addressCheck{
			known: func(netstate.Key) bool { return false }, serve: func(plan.Desired) { served = true }, changed: func(netstate.Key) {},
			log: slog.New(slog.DiscardHandler), wake: make(chan struct{}, 1), held: map[netstate.Key]*heldPlan{},
		}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go c.run(ctx, deaf{neighbor.ErrStalled})
		c.submit(desired(vip1, rs1))
		if pass(time.Second); !served {
			t.Error("not served after a second")
		}
	})
}

// listener notes what neighbours are told.
type listener struct {
	mu       sync.Mutex
	repeated []netip.Addr
	pointed  map[netip.Addr]ethernet.MAC
}

func (l *listener) Repeat(vips ...netip.Addr) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.repeated = append(l.repeated, vips...)
}

func (l *listener) PointTo(vip netip.Addr, station ethernet.MAC) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pointed[vip] = station
	return nil
}

func TestNeighboursHearWhoHasAVIPThatIsWithdrawn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n := &leases{}, newNode(11)
		p := activeOn(t, l, n, t.TempDir())
		p.plan(vip1, vip2)
		p.SetPeers(Rank{}, nil)
		pass(5 * time.Second)
		heard := &listener{pointed: map[netip.Addr]ethernet.MAC{}}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := p.present()
		s.withdrawn.wake = make(chan struct{}, 1) // the session's own loop has the one before
		go s.settleOwners(ctx, wireOf{n}, heard)
		n.setOther(vip1.Addr, rogue)
		p.leaveKey(vip1)
		p.leaveKey(vip2)
		pass(time.Second)
		if len(heard.pointed) != 1 || heard.pointed[vip1.Addr] != rogue {
			t.Errorf("neighbours are told of %v, want the other host alone", heard.pointed)
		}
	})
}

func TestAVIPIsAnnouncedAnewWhenNobodyElseClaimsItAnyMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		p := activeOn(t, &leases{}, n, t.TempDir())
		s := p.present()
		n.setOther(vip1.Addr, rogue)
		s.hear(announce.Claim{VIP: vip1.Addr, MAC: rogue, When: time.Now(), Kind: announce.Answer}, &spoken{})
		heard := &listener{}
		settled := s.reclaim(t.Context(), wireOf{n}, heard, nil)
		if len(heard.repeated) != 0 {
			t.Error("announced anew while the other host is there")
		}
		n.setOther(vip1.Addr, ethernet.MAC{})
		for range 3 {
			settled = s.reclaim(t.Context(), wireOf{n}, heard, settled)
		}
		if !slices.Equal(heard.repeated, []netip.Addr{vip1.Addr}) {
			t.Errorf("announced %v anew, want the VIP once", heard.repeated)
		}
	})
}
