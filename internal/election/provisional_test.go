package election

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// The API server is back and shows that c has acquired the Lease. c may not know that yet.
func TestProvisionalClaimLastsUntilHolderAnnounces(t *testing.T) {
	cases := map[string]struct {
		c         PeerReport
		announces bool
	}{
		"holder gossips no claim": {liveReport("c", Claim{}), true},
		"holder announces":        {liveReport("c", Claim{Epoch: 8, Confirmed: true}), false},
		"holder was never seen":   {PeerReport{Peer: Peer{Node: "c"}}, false},
		"holder is silent":        {PeerReport{Peer: Peer{Node: "c"}, LastSeen: at(650), Liveness: liveness.SilentSince(at(690))}, false},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := standby()
			v.Own.Announcing, v.Own.ClaimedEpoch, v.Own.Provisional.Epoch, v.Own.Provisional.Since = true, 8, 8, at(660)
			v.Lease = Lease{Known: true, Exists: true, Holder: "c", Instance: "c1", Epoch: 8, ChangedAt: at(680)}
			v.Contact, v.Own.LeaseSeenAt = APIContact{Answered: at(680)}, at(680)
			v.PeerReports = append(v.PeerReports, tc.c)
			if d := Decide(v); d.Announce != tc.announces {
				t.Errorf("Decide() = %+v, want Announce %t", d, tc.announces)
			}
		})
	}
}

// The next process resumes the claim from the checkpoint, and does not stop for the Lease of the
// holder that had died.
func TestProvisionalClaimSurvivesRestart(t *testing.T) {
	b := newTestTracker()
	b.own.Restored, b.own.Epoch = true, 9
	for ms := 0; ms <= 1000; ms += 50 {
		b.decide(at(ms))
	}
	b.onFailure(at(1000), at(10))
	if d := b.decide(at(1010)); !d.Announce || b.claim != (Claim{Epoch: 9}) {
		t.Fatalf("decision %+v, and claims %+v", d, b.claim)
	}
	b.onRead(at(1050), at(1020), version("5", "b", "b1", "7", 0))
	if d := b.decide(at(1060)); d.Reason != Provisional || b.claim != (Claim{Epoch: 9}) {
		t.Fatalf("decision %+v, and claims %+v", d, b.claim)
	}
	for ms := 1100; ms <= 2500; ms += 50 {
		b.decide(at(ms))
	}
	if d := b.decide(at(2550)); !d.Announce || d.Write != Acquire || d.Epoch != 10 {
		t.Errorf("decision %+v, want to acquire epoch 10", d)
	}
	b.onEvent(at(2560), version("6", "b", "b1", "7", 2500), false)
	if d := b.decide(at(2570)); d.Announce {
		t.Errorf("decision %+v although the holder is alive", d)
	}
}

func TestIsolatedStandbyClaimsOnlyIfItMayBeTheLastDirector(t *testing.T) {
	for hosts, want := range map[int]bool{1: true, 2: true, 3: false} {
		v := standby()
		v.Now, v.Contact = at(20000), APIContact{Failed: at(19900)}
		v.PeerReports = PeerReports{{Peer: Peer{Node: "b"}}, {Peer: Peer{Node: "c"}}}
		for ms := 1000; ms < 20000; ms += 500 {
			v.Network.record(NetworkProbe{Node: "b", Start: at(ms), End: at(ms + 100), HostsProbed: hosts}, at(0))
		}
		if d := Decide(v); d.Announce != want {
			t.Errorf("with %d silent hosts, Decide() = %+v, want Announce %t", hosts, d, want)
		}
		v.Network.record(NetworkProbe{Node: "b", Start: at(19800), End: at(19900), HostsProbed: hosts, HostsReplied: 1}, at(0))
		if d := Decide(v); d.Announce {
			t.Errorf("just after the network has returned, Decide() = %+v, want no announcement", d)
		}
	}
}
