package election

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// The API server answers the standby again at 59 s, after an outage.
func TestGraceAfterOutageDependsOnHolderClaim(t *testing.T) {
	for name, tc := range map[string]struct {
		modify  func(*PeerReport)
		takenAt int
	}{
		"announces":                  {func(*PeerReport) {}, 62_000},
		"stopped announcing":         {func(w *PeerReport) { w.Claim = Claim{} }, 60_500},
		"announces in another epoch": {func(w *PeerReport) { w.Claim.Epoch = 6 }, 60_500},
		"is yielding":                {func(w *PeerReport) { w.Claim.Yielding = true }, 60_500},
		"is silent":                  {func(w *PeerReport) { w.Liveness = liveness.SilentSince(at(60_000)) }, 60_500},
		"is only known by relay":     {func(w *PeerReport) { w.LastSeen = time.Time{} }, 60_500},
	} {
		t.Run(name, func(t *testing.T) {
			holder := liveReport("b", Claim{Epoch: 7})
			tc.modify(&holder)
			v := standby()
			v.Contact = APIContact{Answered: at(60_400), RecoveredAt: at(59_000)}
			v.Network.Probe, v.Network.Silence, v.PeerReports = NetworkProbe{}, Silence{}, []PeerReport{holder}
			for now, want := range map[int]Write{tc.takenAt - 1: None, tc.takenAt: Acquire} {
				v.Now = at(now)
				if d := Decide(v); d.Write != want {
					t.Errorf("at %d ms Decide() = %+v, want %s", now, d, want)
				}
			}
		})
	}
}

// The standby has just booted, and the holder's renewals time out.
func TestColdDirectorLeavesExpiredLeaseToActiveHolder(t *testing.T) {
	for name, tc := range map[string]struct {
		modify  func(*View, *PeerReport)
		takenAt int
	}{
		"the holder announces":          {func(*View, *PeerReport) {}, 33_000},
		"the standby is warm":           {func(v *View, _ *PeerReport) { v.Self.Cold = false }, 3_000},
		"the holder is cold too":        {func(_ *View, w *PeerReport) { w.Cold = true }, 3_000},
		"the holder is silent":          {func(_ *View, w *PeerReport) { w.Liveness = liveness.SilentSince(at(2_900)) }, 3_000},
		"the holder stopped announcing": {func(_ *View, w *PeerReport) { w.Claim = Claim{} }, 3_000},
		"the holder is yielding":        {func(_ *View, w *PeerReport) { w.Claim.Yielding = true }, 3_000},
	} {
		t.Run(name, func(t *testing.T) {
			holder := liveReport("b", Claim{Epoch: 7})
			v := standby()
			v.Self.Cold, v.Preemption.Delay = true, 30*time.Second
			tc.modify(&v, &holder)
			v.Network.Probe, v.Network.Silence, v.PeerReports = NetworkProbe{}, Silence{}, []PeerReport{holder}
			for now, want := range map[int]Write{tc.takenAt - 1: None, tc.takenAt: Acquire} {
				v.Now, v.Contact.Answered = at(now), at(now)
				if d := Decide(v); d.Write != want {
					t.Errorf("at %d ms Decide() = %+v, want %s", now, d, want)
				}
			}
		})
	}
}
