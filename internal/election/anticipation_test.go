package election

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// loseHolder lets a standby probe an overdue holder, and returns its decision at the start of the silence.
func loseHolder(t *testing.T, peers ...Peer) (*tracker, Decision) {
	t.Helper()
	at := func(ms int) time.Time { return testStart.Add(time.Duration(ms) * time.Millisecond) }
	k := &tracker{self: Self{Node: "standby", Candidacy: eligible}, duration: duration, peers: peers}
	k.onRead(at(0), at(0), version("1", "holder", "h1", "1", 0))
	report := PeerReport{Peer: Peer{Node: "holder"}, Claim: Claim{Epoch: 1, Confirmed: true}, LastSeen: at(0)}
	report.Liveness.State = liveness.Overdue
	k.onGossip(at(75), []PeerReport{report})
	if d := k.decide(at(75)); d.Probe != "holder" {
		t.Fatalf("an overdue holder is not probed: %+v", d)
	}
	k.onNetworkProbe(at(175), NetworkProbe{Node: "holder", Start: at(75), End: at(175), HostsProbed: 1, HostsReplied: 1})
	if d := k.decide(at(175)); d.Announce || d.Write != None {
		t.Fatalf("the probe alone caused a takeover: %+v", d)
	}
	report.Liveness = liveness.SilentSince(at(175))
	k.onGossip(at(175), []PeerReport{report})
	return k, k.decide(at(175))
}

func TestFirstStandbyAnnouncesUntilItsWriteLoses(t *testing.T) {
	k, d := loseHolder(t)
	if !d.Announce || d.Confirmed || d.Write != Acquire || k.claim != (Claim{}) {
		t.Fatalf("want an announcement and a write without a claim, got %+v and %+v", d, k.claim)
	}
	k.beginWrite(d.At, d)
	k.onConflict(d.At)
	if d := k.decide(d.At); !d.Announce {
		t.Errorf("it stops after a conflict, which the holder's last renewal may have caused: %+v", d)
	}
	k.onRead(d.At, d.At, version("2", "other", "o1", "2", 1))
	if d := k.decide(d.At); d.Announce {
		t.Errorf("it announces although another standby has won: %+v", d)
	}
}

func TestSecondStandbyWaitsForItsWrite(t *testing.T) {
	k, first := loseHolder(t, Peer{Node: "preferred", Candidacy: Candidacy{Candidate: true, Priority: 1}})
	if d := k.decide(first.At.Add(rankDelay)); first.Announce || d.Announce || d.Write != Acquire {
		t.Errorf("want only a write, got %+v and then %+v", first, d)
	}
}

func TestEvidenceNamesTheSteps(t *testing.T) {
	k, d := loseHolder(t)
	const want = "[node=holder nodeReplied=false arpSuppressed=false references=1 referencesReplied=1 silence=75ms probe=100ms decision=0s]"
	if got := k.evidence(d.At).LogValue().String(); got != want {
		t.Errorf("evidence = %s, want %s", got, want)
	}
}
