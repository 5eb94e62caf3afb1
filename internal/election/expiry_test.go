package election

import (
	"testing"
	"time"
)

// TestWhoIsHeardToAnnounceIsLeftItsLeaseWhenTheAPIServerIsBack is at a standby that the
// API server answers again, at 59,000, after it was away for a minute.
func TestWhoIsHeardToAnnounceIsLeftItsLeaseWhenTheAPIServerIsBack(t *testing.T) {
	for name, tc := range map[string]struct {
		differs func(*PeerReport)
		takenAt int
	}{
		"announces":                  {func(*PeerReport) {}, 62_000},
		"announces no more":          {func(w *PeerReport) { w.Claim = Claim{} }, 60_500},
		"announces by another epoch": {func(w *PeerReport) { w.Claim.Epoch = 6 }, 60_500},
		"wants to be relieved":       {func(w *PeerReport) { w.Claim.Yielding = true }, 60_500},
		"has fallen silent":          {func(w *PeerReport) { w.SilentAt = at(60_000) }, 60_500},
		"is only told of by others":  {func(w *PeerReport) { w.HeardAt = time.Time{} }, 60_500},
	} {
		t.Run(name, func(t *testing.T) {
			holder := heard("b", Claim{Epoch: 7})
			tc.differs(&holder)
			v := standby()
			v.Contact = Contact{Answered: at(60_400), BackAt: at(59_000)}
			v.SegmentProbe, v.Own.Silence, v.PeerReports = SegmentProbe{}, Silence{}, []PeerReport{holder}
			for now, want := range map[int]Write{tc.takenAt - 1: None, tc.takenAt: Acquire} {
				v.Now = at(now)
				if d := Decide(v); d.Write != want {
					t.Errorf("after %d ms it decides %+v, want %s", now, d, want)
				}
			}
		})
	}
}

// TestAColdDirectorLeavesAnExpiredLeaseToAHolderThatServes is at a standby that has just booted,
// beside a holder whose renewals time out.
func TestAColdDirectorLeavesAnExpiredLeaseToAHolderThatServes(t *testing.T) {
	for name, tc := range map[string]struct {
		differs func(*View, *PeerReport)
		takenAt int
	}{
		"the holder serves":               {func(*View, *PeerReport) {}, 33_000},
		"it has become warm":              {func(v *View, _ *PeerReport) { v.Self.Cold = false }, 3_000},
		"the holder is cold too":          {func(_ *View, w *PeerReport) { w.Cold = true }, 3_000},
		"the holder has fallen silent":    {func(_ *View, w *PeerReport) { w.SilentAt = at(2_900) }, 3_000},
		"the holder announces no more":    {func(_ *View, w *PeerReport) { w.Claim = Claim{} }, 3_000},
		"the holder wants to be relieved": {func(_ *View, w *PeerReport) { w.Claim.Yielding = true }, 3_000},
	} {
		t.Run(name, func(t *testing.T) {
			holder := heard("b", Claim{Epoch: 7})
			v := standby()
			v.Self.Cold, v.Preemption.Delay = true, 30*time.Second
			tc.differs(&v, &holder)
			v.SegmentProbe, v.Own.Silence, v.PeerReports = SegmentProbe{}, Silence{}, []PeerReport{holder}
			for now, want := range map[int]Write{tc.takenAt - 1: None, tc.takenAt: Acquire} {
				v.Now, v.Contact.Answered = at(now), at(now)
				if d := Decide(v); d.Write != want {
					t.Errorf("after %d ms it decides %+v, want %s", now, d, want)
				}
			}
		})
	}
}
