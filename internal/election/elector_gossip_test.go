package election

import (
	"testing"
	"testing/synctest"
	"time"
)

// Gossip reports the holder dead. The Elector requests a probe and does not wait for the expiry.
// Each decision carries the current claim.
func TestElectorTakesOverEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		active, standby := candidates(t, s)
		claim := active.decision().Claim
		if claim != (Claim{Epoch: 1, Confirmed: true}) || standby.decision().Claim != (Claim{}) {
			t.Fatalf("claims %+v and %+v", claim, standby.decision().Claim)
		}
		report := PeerReport{Peer: Peer{Node: "a", Candidacy: eligible}, Claim: claim, LastSeen: time.Now()}
		standby.SetGossip([]PeerReport{report})
		active.stop()
		time.Sleep(500 * time.Millisecond)
		if probe := standby.decision().Probe; probe != "" {
			t.Fatalf("Probe = %q while the holder is alive", probe)
		}
		report.Liveness = diedAt(time.Now())
		standby.SetGossip([]PeerReport{report})
		time.Sleep(10 * time.Millisecond)
		if probe := standby.decision().Probe; probe != "a" {
			t.Fatalf("Probe = %q, want a", probe)
		}
		begun := time.Now()
		time.Sleep(60 * time.Millisecond)
		standby.SetNetworkProbe(NetworkProbe{Node: "a", Start: begun, End: time.Now(), HostsProbed: 1, HostsReplied: 1})
		time.Sleep(20 * time.Millisecond)
		if got := standby.decision(); !got.Confirmed || s.holder() != "b/b1/2" || got.Claim != (Claim{Epoch: 2, Confirmed: true}) {
			t.Fatalf("b should be active: %s, %+v", s.holder(), got)
		}
		if changes := standby.changes(); len(changes) != 1 || changes[0].Reason != HolderDead || changes[0].Gap > 2*time.Second {
			t.Errorf("role changes %+v", changes)
		}
	})
}

// The Elector claims the group during an outage, and writes the Lease afterward.
func TestElectorClaimsProvisionally(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		active, standby := candidates(t, s)
		report := PeerReport{Peer: Peer{Node: "a", Candidacy: eligible}, Claim: active.decision().Claim, LastSeen: time.Now()}
		standby.client.set(true, false)
		active.stop()
		report.Liveness = diedAt(time.Now().Add(time.Second))
		time.Sleep(3 * time.Second)
		standby.SetGossip([]PeerReport{report})
		begun := time.Now()
		time.Sleep(60 * time.Millisecond)
		standby.SetNetworkProbe(NetworkProbe{Node: "a", Start: begun, End: time.Now(), HostsProbed: 1, HostsReplied: 1})
		time.Sleep(10 * time.Millisecond)
		if got := standby.decision(); !got.Announce || got.Reason != Provisional || got.Claim != (Claim{Epoch: 2}) {
			t.Fatalf("b should claim epoch 2: %+v", got)
		}
		time.Sleep(20 * time.Second)
		standby.client.set(false, false)
		time.Sleep(4 * time.Second)
		if got := standby.decision(); !got.Confirmed || s.holder() != "b/b1/3" || len(standby.changes()) != 1 {
			t.Errorf("b should hold the Lease after one role change: %s, %+v, %+v", s.holder(), got, standby.changes())
		}
	})
}
