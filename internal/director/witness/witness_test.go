package witness

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
)

var worker = netip.MustParseAddr("192.0.2.31")

func TestPeerOutweighsSilence(t *testing.T) {
	replies := map[rune]Reply{'A': Answers, 'S': Silent, '?': Inconclusive}
	// The worker is silent here. Each letter is its reply to the peer for a second, or "-" without a check.
	for name, tc := range map[string]struct{ peer, want string }{
		"it answers the peer":             {"AAAAA", "00011"},
		"the peer notices its death late": {"AASSS", "00000"},
		"it dies later":                   {"AAAASS", "000100"},
		"it has never answered the peer":  {"?????", "00000"},
		"the peer no longer checks it":    {"A------------", "0001111111100"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var states [2]gossip.State
			var pair [2]*Tracker
			for i := range pair {
				pair[i] = New(Config{
					Publish: func(change func(*gossip.State)) { change(&states[i]) },
					Peers: func() gossip.View {
						return gossip.View{Members: []gossip.Member{{Liveness: statetest.Alive, State: states[1-i]}}}
					},
				})
			}
			got := ""
			for _, letter := range tc.peer {
				if reply, checked := replies[letter]; checked {
					pair[1].Observe(worker, reply)
				}
				pair[0].Sync()
				pair[1].Sync()
				got += map[bool]string{false: "0", true: "1"}[pair[0].Observe(worker, Silent)]
				time.Sleep(time.Second)
			}
			if got != tc.want {
				t.Errorf("%s: %s gives %s, want %s", name, tc.peer, got, tc.want)
			}
		})
	}
}

func TestRenewalOutweighsSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var renewals, reads atomic.Int64
		tracker := New(Config{
			Peers: func() gossip.View { return gossip.View{} },
			RenewedAt: func(context.Context, netip.Addr) (time.Time, error) {
				reads.Add(1)
				return time.Now().Truncate(time.Hour).Add(time.Hour + time.Duration(renewals.Load())), nil
			},
		})
		go tracker.Run(t.Context())
		after := func(seconds int, reply Reply) (alive bool) {
			for range seconds {
				alive = tracker.Observe(worker, reply)
				time.Sleep(time.Second)
			}
			return alive
		}
		if after(20, Answers); reads.Load() > 0 {
			t.Error("the Lease of a node that answers was read")
		}
		if after(5, Silent) {
			t.Error("a renewal from before the silence counts, by a clock that is ahead")
		}
		renewals.Add(1)
		if !after(4, Silent) {
			t.Error("a renewal does not count")
		}
		if after(15, Silent) {
			t.Error("a renewal counts forever")
		}
	})
}
