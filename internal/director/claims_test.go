package director

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
)

// answerer answers probes for one VIP.
type answerer struct {
	mu     sync.Mutex
	holder []ethernet.MAC
	err    error
	asked  []netip.Addr
}

func (s *answerer) Probe(_ context.Context, targets []netip.Addr) (neighbor.Probed, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked = append(s.asked, targets...)
	return neighbor.Probed{Answers: map[netip.Addr][]ethernet.MAC{targets[0]: s.holder}}, s.err
}

// A director that serves alone, and cannot renew, must not fall silent on a
// frame that nobody stands for.
func TestAPeersClaimCountsOnlyIfItAnswers(t *testing.T) {
	mac := ethernet.MAC{2, 0, 0, 0, 0, 0x12}
	for name, tc := range map[string]struct {
		network *answerer
		silent  bool
	}{
		"it answers":            {&answerer{holder: []ethernet.MAC{{9}, mac}}, true},
		"nobody answers":        {&answerer{}, false},
		"somebody else answers": {&answerer{holder: []ethernet.MAC{{9}}}, false},
		"the probe is void":     {&answerer{holder: []ethernet.MAC{mac}, err: neighbor.ErrStalled}, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &leases{}
				p := active(t, l, t.TempDir())
				s := p.present()
				p.SetPeers(Rank{}, []Peer{{Node: "lb-2", MAC: mac.String(), Live: true}})
				l.setAway(true)
				pass(10 * time.Second)
				claim := announce.Claim{VIP: vip1.Addr, MAC: mac, When: time.Now()}
				if s.hear(claim, &spoken{}); !p.Active(0) {
					t.Fatal("silent on a frame alone")
				}
				pass(time.Second)
				s.verify(t.Context(), claim, tc.network)
				if pass(time.Second); p.Active(0) == tc.silent {
					t.Errorf("active: %t", p.Active(0))
				}
			})
		})
	}
}

// A director that cannot renew asks the segment about whoever else claims its VIP, but
// not about the kernel of one that is dead. Its successor seems dead too, if a firewall
// leaves nothing but the segment to it: that one goes on announcing.
func TestWhoSeemsDeadIsHeardOutIfItGoesOnAnnouncing(t *testing.T) {
	announced := []time.Duration{0, 50, 150, 400, 1000, 2000} // ms, as directors do
	for name, tc := range map[string]struct {
		mac   ethernet.MAC
		kind  announce.Kind
		at    []time.Duration
		heard bool
	}{
		"it lives, and answers":              {macOf3, announce.Answer, announced[:1], true},
		"it seems dead, and answers":         {macOf2, announce.Answer, announced, false},
		"it seems dead, and announces once":  {macOf2, announce.Gratuitous, announced[:4], false},
		"it seems dead, and goes on so":      {macOf2, announce.Gratuitous, announced[:5], true},
		"it announces now and then":          {macOf2, announce.Gratuitous, []time.Duration{0, 60_000, 120_000}, false},
		"it goes on so the next time it can": {macOf2, announce.Gratuitous, []time.Duration{0, 60_000, 61_000}, true},
	} {
		t.Run(name, func(t *testing.T) {
			start := time.Now()
			s := sessionOfTwo(t, start)
			s.peerClaims = make(chan announce.Claim, len(tc.at))
			s.groups[0].decision = election.Decision{Announce: true, Reason: election.HoldingUnconfirmed}
			for _, at := range tc.at {
				s.hearPeer(announce.Claim{VIP: inGroup(0, 2).Addr, MAC: tc.mac, Kind: tc.kind, When: start.Add(at * time.Millisecond)})
			}
			if heard := len(s.peerClaims) > 0; heard != tc.heard {
				t.Errorf("heard out: %t, want %t", heard, tc.heard)
			}
		})
	}
}

// TestAProbeOfAClaimThatIsVoidIsNoWarning: a director that stood still, or does not speak,
// asks nobody.
func TestAProbeOfAClaimThatIsVoidIsNoWarning(t *testing.T) {
	for err, warns := range map[error]bool{neighbor.ErrStalled: false, neighbor.ErrNotReady: false, errBroken: true} {
		var log bytes.Buffer
		s := sessionOfTwo(t, time.Now())
		s.d.cfg.Log = slog.New(slog.NewTextHandler(&log, nil))
		s.verify(t.Context(), announce.Claim{VIP: inGroup(0, 2).Addr, MAC: macOf3}, &answerer{err: fmt.Errorf("asking: %w", err)})
		if log.Len() > 0 != warns {
			t.Errorf("%v: logged %q", err, log.String())
		}
	}
}

func TestInAHandoverASuccessorIsBelieved(t *testing.T) {
	for name, tc := range map[string]struct {
		decision election.Decision
		want     bool
	}{
		"cannot renew":    {election.Decision{Announce: true, Reason: election.HoldingUnconfirmed}, true},
		"handing over":    {election.Decision{Announce: true, Reason: election.Leaving, Claim: election.Claim{Epoch: 3, Yielding: true}}, false},
		"a standby":       {election.Decision{Reason: election.HeldByOther}, false},
		"holds the Lease": {election.Decision{Announce: true, Confirmed: true, Reason: election.Holding}, false},
	} {
		if got := unsure(tc.decision); got != tc.want {
			t.Errorf("%s: unsure %t, want %t", name, got, tc.want)
		}
	}
}

// However a stranger speaks, and whatever the Lease, it changes no role.
func TestAStrangerChangesNoRole(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &leases{}
		p := active(t, l, t.TempDir())
		l.setAway(true)
		said := &spoken{}
		for range 600 {
			pass(100 * time.Millisecond)
			for _, kind := range []announce.Kind{announce.Gratuitous, announce.Answer, announce.Source} {
				p.present().hear(announce.Claim{VIP: vip1.Addr, MAC: ethernet.MAC{2, 9}, When: time.Now(), Kind: kind}, said)
			}
			if !p.Announces(vip1.Addr) {
				t.Fatal("a stranger silenced the active director")
			}
		}
		if said.defended == 0 || said.announced != 0 {
			t.Errorf("defended %d times, announced anew %d times", said.defended, said.announced)
		}
	})
}
