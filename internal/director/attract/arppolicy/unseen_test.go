package arppolicy

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// newStandby returns a Monitor whose gossip reports that lb-3 leads group 0, and that member.
func newStandby(refresh time.Duration) (*Monitor, *gossip.Member) {
	members := []gossip.Member{
		{Node: "lb-3", Liveness: statetest.Alive, State: gossip.State{MAC: liveMAC.String(), Claims: []gossip.Claim{{Group: 0, Epoch: 3}}}},
	}
	m := newMonitor(&peers.Set{Gossip: gossip.View{Members: members}})
	m.env.Update(func(v *state.View) { v.Pool.Refresh = refresh })
	return m, &members[0]
}

// watch updates the Monitor every second, and returns when it first reported an unseen group, or 0.
// A frame of the given kind, if nonzero, arrives every 20 s.
func (m *Monitor) watch(duration time.Duration, kind announce.Kind) (reported time.Duration) {
	for at := time.Duration(0); at <= duration; at += time.Second {
		m.updateUnseen(m.env.View())
		if len(m.Unseen()) > 0 && reported == 0 {
			reported = at
		}
		if kind != 0 && at%(20*time.Second) == 0 {
			m.handleClaim(announce.Claim{VIP: vip, MAC: liveMAC, Kind: kind}, nil)
		}
		time.Sleep(time.Second)
	}
	return reported
}

func TestMissingAnnouncementsAreReported(t *testing.T) {
	same := func(*gossip.Member) {}
	for name, tc := range map[string]struct {
		refresh time.Duration
		change  func(*gossip.Member)
		kind    announce.Kind
		want    time.Duration
	}{
		"nothing arrives":           {time.Minute, same, 0, 3 * time.Minute},
		"short refresh interval":    {time.Second, same, 0, time.Minute},
		"announcements arrive":      {time.Second, same, announce.Gratuitous, 0},
		"only replies arrive":       {time.Minute, same, announce.Answer, 3 * time.Minute},
		"leader is briefly silent":  {time.Minute, func(m *gossip.Member) { m.Liveness.State = liveness.Silent }, 0, 3 * time.Minute},
		"peer claims nothing":       {time.Minute, func(m *gossip.Member) { m.State.Claims = nil }, 0, 0},
		"peer claims another group": {time.Minute, func(m *gossip.Member) { m.State.Claims[0].Group = 5 }, 0, 0},
		"leader is handing over":    {time.Minute, func(m *gossip.Member) { m.State.Claims[0].Yielding = true }, 0, 0},
		"claim is relayed":          {time.Minute, func(m *gossip.Member) { m.Relayed = true }, 0, 0},
		"leader is impaired":        {time.Minute, func(m *gossip.Member) { m.State.Impaired = true }, 0, 0},
		"leader is dead":            {time.Minute, func(m *gossip.Member) { m.Liveness.State = liveness.Dead }, 0, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, leader := newStandby(tc.refresh)
				tc.change(leader)
				if got := m.watch(4*time.Minute, tc.kind); got != tc.want {
					t.Errorf("reported after %s, want %s", got, tc.want)
				}
				if tc.want == 0 {
					return
				}
				if want := []Unseen{{0, "lb-3"}}; !slices.Equal(m.Unseen(), want) {
					t.Errorf("unseen = %v, want %v", m.Unseen(), want)
				}
				m.handleClaim(announce.Claim{VIP: vip, MAC: liveMAC, Kind: announce.Gratuitous}, nil)
				if !m.updateUnseen(m.env.View()) || len(m.Unseen()) > 0 {
					t.Errorf("unseen = %v after an announcement", m.Unseen())
				}
			})
		})
	}
}

func TestUnseenSurvivesOnlyBriefLossOfGossip(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, leader := newStandby(time.Minute)
		m.watch(4*time.Minute, 0)
		for _, tc := range []struct {
			lost time.Duration
			want bool
		}{{20 * time.Second, true}, {time.Minute, false}} {
			leader.Liveness.State = liveness.Unknown
			m.watch(tc.lost, 0)
			leader.Liveness.State = liveness.Alive
			m.updateUnseen(m.env.View())
			if len(m.Unseen()) > 0 != tc.want {
				t.Errorf("after %s without gossip: unseen = %v", tc.lost, m.Unseen())
			}
		}
	})
}

func TestUnseenTimerRestarts(t *testing.T) {
	for name, event := range map[string]func(*Monitor){
		"shorter refresh interval": func(m *Monitor) { m.env.Update(func(v *state.View) { v.Pool.Refresh = 10 * time.Second }) },
		"process stall":            func(*Monitor) { time.Sleep(time.Hour) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m, _ := newStandby(time.Minute)
				m.watch(2*time.Minute, 0)
				event(m)
				if got := m.watch(50*time.Second, 0); got != 0 {
					t.Errorf("reported after %s", got)
				}
			})
		})
	}
}
