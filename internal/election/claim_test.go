package election

import (
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

func TestNewEpochExceedsPeerEpochs(t *testing.T) {
	v := standby()
	v.Own.PeerEpoch = 11
	if d := Decide(v); d.Write != Acquire || d.Epoch != 12 {
		t.Errorf("Decide() = %+v, want to acquire epoch 12", d)
	}
}

func TestCompetingClaims(t *testing.T) {
	lost := func(v *View) { v.Now, v.Contact.Failed, v.Own.Renewal.SentAt = at(10_000), at(9_900), at(0) }
	cases := map[string]struct {
		modify    func(v *View)
		peer      Claim
		announces bool
	}{
		"a holder ignores a provisional claim":              {func(*View) {}, Claim{Epoch: 9}, true},
		"a holder stops for the next holder":                {func(*View) {}, Claim{Epoch: 8, Confirmed: true}, false},
		"a holder ignores an earlier holder":                {func(*View) {}, Claim{Epoch: 6, Confirmed: true}, true},
		"without the API a later claim is better":           {lost, Claim{Epoch: 8}, false},
		"without the API an earlier claim is worse":         {lost, Claim{Epoch: 6}, true},
		"without the API a peer without a claim is ignored": {lost, Claim{}, true},
		"a yielding peer is ignored":                        {lost, Claim{Epoch: 8, Yielding: true}, true},
		"a provisional claim is worse than a Lease":         {func(v *View) { lost(v); v.Own.Provisional.Epoch = 9 }, Claim{Epoch: 7, Confirmed: true}, false},
		"a provisional claim beats an earlier one":          {func(v *View) { lost(v); v.Own.Provisional.Epoch = 9 }, Claim{Epoch: 8}, true},
		"a claim to an outdated Lease is ignored":           {func(v *View) { lost(v); v.Own.Provisional.Epoch = 9 }, Claim{Epoch: 6, Confirmed: true}, true},
		"a restarted process defers to a later claim":       {func(v *View) { lost(v); v.Lease.Instance = "a0" }, Claim{Epoch: 8}, false},
		"a restarted process with the API defers too":       {func(v *View) { v.Lease.Instance = "a0" }, Claim{Epoch: 8}, false},
		"a process restored from the checkpoint defers too": {func(v *View) { lost(v); v.Lease, v.Own.Restored = Lease{}, true }, Claim{Epoch: 8}, false},
		"a vacated Lease is left to the later claim":        {func(v *View) { v.Lease.Holder, v.Lease.Instance = "", "" }, Claim{Epoch: 8}, false},
		"a deleted Lease is left to the later claim":        {func(v *View) { v.Lease = Lease{Known: true, AbsentSince: at(0)} }, Claim{Epoch: 8}, false},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := holder()
			tc.modify(&v)
			v.PeerReports[0] = liveReport("b", tc.peer)
			d := Decide(v)
			if d.Announce != tc.announces || !tc.announces && d.Write != None {
				t.Errorf("Decide() = %+v, want Announce %t", d, tc.announces)
			}
			v.PeerReports[0].Liveness = diedAt(at(9000))
			if d := Decide(v); !d.Announce && v.Lease.Instance != "a0" {
				t.Errorf("Decide() = %+v, want a dead peer's claim to be ignored", d)
			}
		})
	}
}

func TestSuccessorClaimEndsHandover(t *testing.T) {
	v := holder()
	v.Lease.Holder, v.Lease.Instance = "", ""
	v.Own.Handover = HandoverProgress{StartedAt: at(600), ReleasedAt: at(600), Tried: []string{"b"}, Reason: Cordoned}
	for name, tc := range map[string]struct {
		report    PeerReport
		announces bool
	}{
		"new claim": {liveReport("b", Claim{Epoch: 8, Confirmed: true}), false},
		"no claim":  {liveReport("b", Claim{}), true},
		"old claim": {liveReport("b", Claim{Epoch: 6}), true},
	} {
		t.Run(name, func(t *testing.T) {
			v.PeerReports = []PeerReport{tc.report}
			if d := Decide(v); d.Announce != tc.announces {
				t.Errorf("Decide() = %+v, want Announce %t", d, tc.announces)
			}
		})
	}
}

func TestDecisionInvariantsWithGossip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := views().Draw(t, "view")
		pastTime := pastTimes(v.Now)
		for _, node := range []string{"b", "c"} {
			w := PeerReport{
				Peer:         Peer{Node: node, Candidacy: Candidacy{Candidate: rapid.Bool().Draw(t, "candidate")}},
				APIReachable: rapid.Bool().Draw(t, "reachable"),
			}
			w.LastSeen = pastTime.Draw(t, "last seen")
			if !w.LastSeen.IsZero() {
				w.Liveness = diedAt(pastTime.Draw(t, "dead"))
				w.Claim = Claim{rapid.Int64Range(0, 9).Draw(t, "claim"), rapid.Bool().Draw(t, "confirmed"), rapid.Bool().Draw(t, "yielding")}
			}
			v.PeerReports = append(v.PeerReports, w)
		}
		if begun := pastTime.Draw(t, "probe start"); !begun.IsZero() {
			v.Network.Probe = NetworkProbe{
				Node: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "probed node"), Start: begun, End: begun.Add(60 * time.Millisecond),
				NodeReplied: rapid.Bool().Draw(t, "node replied"), VIPReplied: rapid.Bool().Draw(t, "vip"), HostsProbed: 1, HostsReplied: rapid.IntRange(0, 1).Draw(t, "hosts replied"),
			}
			v.Network.Silence = Silence{Node: v.Network.Probe.Node, NodeSince: pastTime.Draw(t, "since"), VIPSince: pastTime.Draw(t, "vip since"), IsolatedSince: pastTime.Draw(t, "isolated")}
		}
		v.Own.Stalls.StartedAt, v.Own.LeaseSeenAt, v.Own.Provisional.ContestedSince = pastTime.Draw(t, "started"), pastTime.Draw(t, "seen"), pastTime.Draw(t, "contested")
		if v.Own.Announcing && !v.Lease.heldBy(v.Self) && v.Own.Handover.StartedAt.IsZero() && rapid.Bool().Draw(t, "provisional") {
			v.Own.Provisional.Epoch = rapid.Int64Range(1, 12).Draw(t, "provisional epoch")
			v.Own.Epoch = max(v.Own.Epoch, v.Own.Provisional.Epoch)
		}
		d := Decide(v)
		c := v.claim(d)
		better := v.PeerReports.any(func(w PeerReport) bool {
			return w.claims() && w.Claim.Confirmed && w.Claim.Epoch > max(v.Lease.Epoch, v.Own.Epoch)
		})
		switch {
		case !d.NextAt.IsZero() && !d.NextAt.After(v.Now):
			t.Fatalf("NextAt %s is not after now, so the loop would spin", d.NextAt.Sub(v.Now))
		case d.Announce != (c.Epoch > 0) && c.Epoch+v.Own.Epoch+v.Own.ClaimedEpoch+v.Lease.Epoch > 0 && v.Own.ClaimedEpoch > 0:
			t.Fatalf("announces: %t, and claims %+v", d.Announce, c)
		case c.Confirmed != d.Confirmed:
			t.Fatalf("confirmed: %t, and claims %+v", d.Confirmed, c)
		case d.Reason == Provisional && v.Own.Provisional.Epoch == 0 && (!v.Contact.unreachable() || !v.Self.Candidate || v.PeerReports.any(PeerReport.claims)):
			t.Fatal("begins a provisional claim without need")
		case d.Reason == Provisional && v.Own.Provisional.Epoch == 0 && c.Epoch <= max(v.Lease.Epoch, v.Own.Epoch):
			t.Fatalf("begins a provisional claim of epoch %d", c.Epoch)
		case d.Confirmed && better:
			t.Fatal("confirmed although a peer holds a later epoch")
		case d.Write == Acquire && d.Reason == HolderDead && (v.Network.Probe.NodeReplied || v.Network.Probe.VIPReplied || v.Network.Probe.HostsReplied == 0):
			t.Fatal("takes over early although the probe does not confirm the failure")
		case d.Write != None && (v.Lease.Stale || !v.Lease.Known):
			t.Fatalf("would %s without having read", d.Write)
		case d.Write == Renew && !v.Lease.heldBy(v.Self):
			t.Fatal("would renew a Lease that it does not hold")
		case d.Probe != "" && v.Self.Terminating:
			t.Fatal("probes while terminating")
		case d.Reason == "":
			t.Fatal("gives no reason")
		}
	})
}

func TestRestartedProcessWaitsForGossip(t *testing.T) {
	unheard := PeerReport{Peer: Peer{Node: "b"}}
	cases := map[string]struct {
		report PeerReport
		now    int
		want   bool
	}{
		"waits for an unseen peer":        {unheard, 499, false},
		"waits at most half a second":     {unheard, 500, true},
		"does not wait once all are seen": {liveReport("b", Claim{}), 10, true},
		"defers to a later claim":         {liveReport("b", Claim{Epoch: 8}), 10, false},
		"ignores an earlier claim":        {liveReport("b", Claim{Epoch: 6}), 10, true},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := View{
				Now: at(tc.now), LeaseDuration: duration, Self: Self{Node: "a", Instance: "a2", Candidacy: eligible},
				Contact: APIContact{Failed: at(5)}, Own: Own{Stalls: liveness.Stalls{StartedAt: at(0)}, Restored: true, Epoch: 7},
				PeerReports: []PeerReport{tc.report},
			}
			if d := Decide(v); d.Announce != tc.want {
				t.Errorf("Decide() = %+v, want it to announce: %t", d, tc.want)
			}
			v.Contact = APIContact{Answered: at(5)}
			v.Lease = Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7, ChangedAt: at(5)}
			if d := Decide(v); (d.Write == Acquire) != tc.want {
				t.Errorf("Decide() = %+v, want it to take its Lease: %t", d, tc.want)
			}
		})
	}
}
