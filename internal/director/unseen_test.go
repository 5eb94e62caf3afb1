package director

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
)

// lookout is a session that hears that lb-3 announces the first group.
func lookout(t *testing.T, refresh time.Duration, change func(*gossip.Member)) *session {
	s := sessionOfTwo(t, time.Now())
	s.pool, s.node.link.Running = Pool{Refresh: refresh}, true
	for _, g := range s.groups {
		g.elector = election.New(election.Options{Node: "lb-1"})
	}
	lb3 := gossip.Member{Node: "lb-3", Alive: true, State: gossip.State{MAC: macOf3.String(), Claims: []gossip.Claim{{Group: 0, Epoch: 3}}}}
	change(&lb3)
	s.gossip.running.(*wire).set(func(w *wire) { w.view.Members = []gossip.Member{lb3} })
	return s
}

// looks has the session look out every second, and returns when it first missed something;
// zero if it never did.
func (s *session) looks(while time.Duration, meanwhile func(at time.Duration)) (missed time.Duration) {
	for at := time.Duration(0); at <= while; at += time.Second {
		if s.lookOut(); len(s.unseen) > 0 && missed == 0 {
			missed = at
		}
		meanwhile(at)
		pass(time.Second)
	}
	return missed
}

// announcement is one of lb-3.
func announcement(kind announce.Kind) announce.Claim {
	return announce.Claim{VIP: inGroup(0, 2).Addr, MAC: macOf3, Kind: kind, When: time.Now()}
}

// TestAnAnnouncementThatIsNotSeenIsMissed after three refreshes, and a minute at least, if
// there is anything to be seen.
func TestAnAnnouncementThatIsNotSeenIsMissed(t *testing.T) {
	same := func(*gossip.Member) {}
	for name, tc := range map[string]struct {
		refresh time.Duration
		change  func(*gossip.Member)
		// kind is that of the frames that arrive every 20 s; none do if it is zero.
		kind   announce.Kind
		missed time.Duration
	}{
		"nothing arrives":                {time.Minute, same, 0, 3 * time.Minute},
		"nothing of many arrives":        {time.Second, same, 0, time.Minute},
		"they arrive":                    {time.Second, same, announce.Gratuitous, 0},
		"what was asked for arrives":     {time.Minute, same, announce.Answer, 3 * time.Minute},
		"it falls silent for a moment":   {time.Minute, func(m *gossip.Member) { m.Silent = true }, 0, 3 * time.Minute},
		"it announces nothing":           {time.Minute, func(m *gossip.Member) { m.State.Claims = nil }, 0, 0},
		"it announces another group":     {time.Minute, func(m *gossip.Member) { m.State.Claims[0].Group = 5 }, 0, 0},
		"it hands over":                  {time.Minute, func(m *gossip.Member) { m.State.Claims[0].Yielding = true }, 0, 0},
		"only others tell of it":         {time.Minute, func(m *gossip.Member) { m.Relayed = true }, 0, 0},
		"it may not announce all of it":  {time.Minute, func(m *gossip.Member) { m.State.Impaired = true }, 0, 0},
		"it is dead, and told it before": {time.Minute, func(m *gossip.Member) { m.Alive, m.Dead = false, true }, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := lookout(t, tc.refresh, tc.change)
				missed := s.looks(4*time.Minute, func(at time.Duration) {
					if tc.kind != 0 && at%(20*time.Second) == 0 {
						s.hear(announcement(tc.kind), nil)
					}
				})
				if missed != tc.missed {
					t.Errorf("it is missed after %s, want %s", missed, tc.missed)
				}
				if tc.missed == 0 {
					return
				}
				if want := []Unseen{{0, "lb-3"}}; !slices.Equal(s.unseen, want) {
					t.Errorf("%v are missed, want %v", s.unseen, want)
				}
				s.hear(announcement(announce.Gratuitous), nil)
				if !s.lookOut() || len(s.unseen) > 0 {
					t.Errorf("%v are missed, though seen", s.unseen)
				}
			})
		})
	}
}

// TestWhatIsMissedStaysSoWhileGossipIsLost for a moment, and is told anew after a longer one.
func TestWhatIsMissedStaysSoWhileGossipIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := lookout(t, time.Minute, func(*gossip.Member) {})
		s.looks(4*time.Minute, func(time.Duration) {})
		lose := func(lost bool) {
			s.gossip.running.(*wire).set(func(w *wire) { w.view.Members[0].Alive = !lost })
		}
		for _, tc := range []struct {
			lost  time.Duration
			stays bool
		}{{20 * time.Second, true}, {time.Minute, false}} {
			lose(true)
			s.looks(tc.lost, func(time.Duration) {})
			lose(false)
			s.lookOut()
			if stays := len(s.unseen) > 0; stays != tc.stays {
				t.Errorf("after %s without gossip it is missed: %v, want %v", tc.lost, stays, tc.stays)
			}
		}
	})
}

func TestWhatCouldNotHaveBeenSeenIsNotMissed(t *testing.T) {
	for name, happens := range map[string]func(*session){
		"more is announced than before": func(s *session) { s.pool.Refresh = 10 * time.Second },
		"the process stood still":       func(*session) { pass(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := lookout(t, time.Minute, func(*gossip.Member) {})
				s.looks(2*time.Minute, func(time.Duration) {})
				happens(s)
				if missed := s.looks(50*time.Second, func(time.Duration) {}); missed != 0 {
					t.Errorf("it is missed after %s", missed)
				}
			})
		})
	}
}
