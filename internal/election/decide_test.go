package election

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"
)

const duration = 3 * time.Second

var testStart = time.Unix(1_700_000_000, 0)

// at returns the time at an offset from the start of a test.
func at(milliseconds int) time.Time {
	return testStart.Add(time.Duration(milliseconds) * time.Millisecond)
}

func TestDecide(t *testing.T) {
	self := Self{Node: "a", Instance: "a1", Candidacy: eligible}
	idle := Self{Node: "a", Instance: "a1"}
	leaving := Self{Node: "a", Instance: "a1", Candidacy: eligible, Terminating: true}
	mine := Lease{Known: true, Exists: true, Holder: "a", Instance: "a1", Epoch: 7, ChangedAt: at(0)}
	earlier := Lease{Known: true, Exists: true, Holder: "a", Instance: "a0", Epoch: 7, ChangedAt: at(0)}
	others := Lease{Known: true, Exists: true, Holder: "b", Instance: "b1", Epoch: 7, ChangedAt: at(0)}
	vacant := Lease{Known: true, Exists: true, Epoch: 7, ChangedAt: at(0)}
	absent := Lease{Known: true, AbsentSince: at(0)}
	unsure := func(l Lease) Lease { l.Stale = true; return l }
	long := func(l Lease) Lease { l.Duration = 10 * time.Second; return l }
	answered := func(ms int) APIContact { return APIContact{Answered: at(ms)} }
	outage := func(ms int) APIContact { return APIContact{Answered: at(0), Failed: at(ms)} }

	cases := map[string]struct {
		now     int
		self    Self
		lease   Lease
		contact APIContact
		own     Own
		want    Decision
	}{
		"a holder announces": {
			now: 500, self: self, lease: mine, own: Own{Renewal: Renewal{SentAt: at(0)}},
			want: Decision{Announce: true, Confirmed: true, Epoch: 7, NextAt: at(1000), Reason: Holding},
		},
		"a holder renews after a third": {
			now: 1000, self: self, lease: mine, own: Own{Renewal: Renewal{SentAt: at(0)}},
			want: Decision{Announce: true, Confirmed: true, Write: Renew, Epoch: 7, NextAt: at(2850), Reason: Holding},
		},
		"a holder renews at once when the duration has changed": {
			now: 500, self: self, lease: mine, own: Own{Renewal: Renewal{SentAt: at(0), Duration: 10 * time.Second}},
			want: Decision{Announce: true, Confirmed: true, Write: Renew, Epoch: 7, NextAt: at(9850), Reason: Holding},
		},
		"the Lease expires by the written duration until then": {
			now: 1850, self: self, lease: mine, own: Own{Renewal: Renewal{SentAt: at(0), Duration: 2 * time.Second}},
			want: Decision{Write: Renew, Epoch: 7, Reason: Stalled},
		},
		"a non-candidate holder keeps the Lease": {
			now: 1000, self: idle, lease: mine, own: Own{Renewal: Renewal{SentAt: at(0)}},
			want: Decision{Announce: true, Confirmed: true, Write: Renew, Epoch: 7, NextAt: at(2850), Reason: Holding},
		},
		"a holder that cannot renew announces past the expiry": {
			now: 60_000, self: self, lease: mine, contact: outage(59_500), own: Own{Announcing: true},
			want: Decision{Announce: true, Write: Renew, Epoch: 7, NextAt: at(62_500), Reason: HoldingUnconfirmed},
		},
		"a holder does not write a stale Lease": {
			now: 2000, self: self, lease: unsure(mine), contact: outage(2000), own: Own{Renewal: Renewal{SentAt: at(0)}},
			want: Decision{Announce: true, Confirmed: true, Epoch: 7, NextAt: at(2850), Reason: Holding},
		},
		"a stalled holder stops announcing": {
			now: 2850, self: self, lease: mine, contact: answered(1000), own: Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}},
			want: Decision{Write: Renew, Epoch: 7, Reason: Stalled},
		},
		"a holder that stalled during an outage stops announcing": {
			now: 60_000, self: self, lease: mine, contact: outage(50_000), own: Own{Announcing: true},
			want: Decision{Write: Renew, Epoch: 7, Reason: Stalled},
		},
		"a standby waits": {
			now: 2999, self: self, lease: others, contact: answered(2999),
			want: Decision{Epoch: 7, NextAt: at(3000), Reason: HeldByOther},
		},
		"a standby takes an expired Lease": {
			now: 3000, self: self, lease: others, contact: answered(0),
			want: Decision{Write: Acquire, Epoch: 8, Reason: Expired},
		},
		"a standby honors the Lease's duration": {
			now: 3000, self: self, lease: long(others), contact: answered(0),
			want: Decision{Epoch: 7, NextAt: at(10_000), Reason: HeldByOther},
		},
		"a non-candidate ignores an expired Lease": {
			now: 60_000, self: idle, lease: others, contact: answered(0),
			want: Decision{Epoch: 7, Reason: HeldByOther},
		},
		"an unconfirmed announcer stops for another holder's expired Lease": {
			now: 3000, self: self, lease: others, contact: answered(2900), own: Own{Announcing: true},
			want: Decision{Write: Acquire, Epoch: 8, Reason: Expired},
		},
		"a standby does not acquire during an outage": {
			now: 60_000, self: self, lease: others, contact: outage(59_000),
			want: Decision{Epoch: 7, Reason: HeldByOther},
		},
		"a standby lets the holder renew after an outage": {
			now: 60_000, self: self, lease: others, contact: APIContact{Answered: at(60_000), RecoveredAt: at(59_000)},
			want: Decision{Epoch: 7, NextAt: at(60_500), Reason: HeldByOther},
		},
		"a vacant Lease is acquired before announcing": {
			now: 0, self: self, lease: vacant, contact: answered(0),
			want: Decision{Write: Acquire, Epoch: 8, Reason: Vacant},
		},
		"a non-candidate ignores a vacant Lease": {
			now: 0, self: idle, lease: vacant, contact: answered(0),
			want: Decision{Epoch: 7, Reason: Vacant},
		},
		"an active director reclaims a manually vacated Lease": {
			now: 0, self: idle, lease: vacant, contact: answered(0), own: Own{Announcing: true},
			want: Decision{Announce: true, Write: Acquire, Epoch: 8, Reason: Reclaiming},
		},
		"an active director reclaims a vacated Lease while requests fail": {
			now: 9000, self: idle, lease: unsure(vacant), contact: outage(8900), own: Own{Announcing: true},
			want: Decision{Announce: true, Epoch: 7, Reason: Reclaiming},
		},
		"a stalled director does not reclaim a vacated Lease": {
			now: 9000, self: idle, lease: vacant, contact: answered(0), own: Own{Announcing: true},
			want: Decision{Epoch: 7, Reason: Vacant},
		},
		"after a restart the node's Lease is taken over at once": {
			now: 0, self: idle, lease: earlier, contact: answered(0), own: Own{Epoch: 7},
			want: Decision{Write: Acquire, Epoch: 8, Reason: Restarted},
		},
		"after a restart the node's Lease is announced during an outage": {
			now: 1000, self: idle, lease: unsure(earlier), contact: outage(1000), own: Own{Epoch: 7},
			want: Decision{Announce: true, Epoch: 7, Reason: HoldingUnconfirmed},
		},
		"after a restart the epoch exceeds the checkpoint's": {
			now: 0, self: self, lease: vacant, contact: answered(0), own: Own{Epoch: 41},
			want: Decision{Write: Acquire, Epoch: 42, Reason: Vacant},
		},
		"after a restart nothing is announced before the first request ends": {
			now: 0, self: self, own: Own{Restored: true, Epoch: 7},
			want: Decision{Epoch: 7, Reason: NotRead},
		},
		"after a restart without the API the checkpoint's group is announced": {
			now: 1000, self: self, contact: APIContact{Failed: at(1000)}, own: Own{Restored: true, Epoch: 7},
			want: Decision{Announce: true, Epoch: 7, NextAt: at(4000), Reason: HoldingUnconfirmed},
		},
		"without a checkpoint and without the API nothing is announced": {
			now: 1000, self: self, contact: APIContact{Failed: at(1000)},
			want: Decision{Reason: NotRead},
		},
		"the holder recreates a deleted Lease at once": {
			now: 100, self: idle, lease: absent, contact: answered(100), own: Own{Announcing: true, Epoch: 7},
			want: Decision{Announce: true, Write: Create, Epoch: 8, Reason: Reclaiming},
		},
		"a restored holder recreates a deleted Lease at once": {
			now: 100, self: idle, lease: absent, contact: answered(100), own: Own{Restored: true, Epoch: 7},
			want: Decision{Write: Create, Epoch: 8, Reason: Reclaiming},
		},
		"a standby waits before it recreates a deleted Lease": {
			now: 2999, self: self, lease: absent, contact: answered(100), own: Own{Epoch: 7},
			want: Decision{Epoch: 7, NextAt: at(3000), Reason: Absent},
		},
		"a candidate recreates a deleted Lease after a duration": {
			now: 3000, self: self, lease: absent, contact: answered(100), own: Own{Epoch: 7},
			want: Decision{Write: Create, Epoch: 8, Reason: Absent},
		},
		"a non-candidate does not recreate a deleted Lease": {
			now: 60_000, self: idle, lease: absent, contact: answered(100),
			want: Decision{Reason: Absent},
		},
		"a terminating holder stops announcing and releases": {
			now: 500, self: leaving, lease: mine, contact: answered(0), own: Own{Announcing: true, Renewal: Renewal{SentAt: at(0)}},
			want: Decision{Write: Release, Epoch: 7, Reason: Leaving},
		},
		"a terminating holder rereads a stale Lease before it releases": {
			now: 500, self: leaving, lease: unsure(mine), contact: answered(0), own: Own{Announcing: true},
			want: Decision{Epoch: 7, Reason: Leaving},
		},
		"a terminating standby does not acquire": {
			now: 60_000, self: leaving, lease: vacant, contact: answered(0),
			want: Decision{Epoch: 7, Reason: Leaving},
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			got := Decide(View{
				Now: at(tc.now), LeaseDuration: duration,
				Self: tc.self, Lease: tc.lease, Contact: tc.contact, Own: tc.own,
			})
			tc.want.At = at(tc.now)
			if tc.lease.Known {
				tc.want.Holder = tc.lease.Holder
			}
			if diff := cmp.Diff(tc.want, got); diff != "" {
				t.Errorf("Decide() (-want +got):\n%s", diff)
			}
		})
	}
}

// pastTimes draws a time within the last 10 s, or zero.
func pastTimes(now time.Time) *rapid.Generator[time.Time] {
	return rapid.Custom(func(t *rapid.T) time.Time {
		if rapid.Bool().Draw(t, "none") {
			return time.Time{}
		}
		return now.Add(-time.Duration(rapid.IntRange(0, 10_000).Draw(t, "ms")) * time.Millisecond)
	})
}

func views() *rapid.Generator[View] {
	return rapid.Custom(func(t *rapid.T) View {
		now := at(60_000)
		pastTime := pastTimes(now)
		nodes := rapid.SampledFrom([]string{"", "a", "b"})
		v := View{
			Now: now, LeaseDuration: duration,
			Self: Self{
				Node: "a", Instance: "1",
				Candidacy: Candidacy{Candidate: rapid.Bool().Draw(t, "candidate")}, Terminating: rapid.Bool().Draw(t, "terminating"),
			},
			Contact:         APIContact{Answered: pastTime.Draw(t, "answered"), Failed: pastTime.Draw(t, "failed"), RecoveredAt: pastTime.Draw(t, "recoveredAt")},
			PeerAnnouncedAt: pastTime.Draw(t, "peerAnnouncedAt"),
			Peers: rapid.SliceOfNDistinct(rapid.Custom(func(t *rapid.T) Peer {
				return Peer{
					Node: rapid.SampledFrom([]string{"b", "c", "d"}).Draw(t, "peer"),
					Candidacy: Candidacy{
						Candidate: rapid.Bool().Draw(t, "candidate"), Cordoned: rapid.Bool().Draw(t, "cordoned"),
						Impaired: rapid.Bool().Draw(t, "impaired"), Priority: rapid.Int32Range(0, 2).Draw(t, "priority"),
					},
				}
			}), 0, 3, func(p Peer) string { return p.Node }).Draw(t, "peers"),
			Own: Own{
				Announcing: rapid.Bool().Draw(t, "announcing"), Restored: rapid.Bool().Draw(t, "restored"),
				Epoch: rapid.Int64Range(0, 9).Draw(t, "own epoch"), Renewal: Renewal{SentAt: pastTime.Draw(t, "renewSent"), Duration: rapid.SampledFrom([]time.Duration{0, duration, 2 * time.Second, time.Minute}).Draw(t, "duration")},
				CandidateSince: pastTime.Draw(t, "candidateSince"), Moves: MoveLimiter{ReclaimedAt: pastTime.Draw(t, "reclaimedAt")},
				Handover: HandoverProgress{PendingAt: pastTime.Draw(t, "pendingAt"), Reason: Cordoned},
			},
			Lease: Lease{Known: rapid.Bool().Draw(t, "known"), Stale: rapid.Bool().Draw(t, "stale")},
		}
		if v.Lease.Known && rapid.Bool().Draw(t, "exists") {
			v.Lease.Exists = true
			v.Lease.Holder = nodes.Draw(t, "holder")
			v.Lease.Instance = rapid.SampledFrom([]string{"", "1", "2"}).Draw(t, "instance")
			v.Lease.Epoch = rapid.Int64Range(0, 9).Draw(t, "epoch")
			v.Lease.ChangedAt = pastTime.Draw(t, "changedAt")
		}
		v.Self.Unfit, v.Self.Cordoned = rapid.Bool().Draw(t, "unfit"), rapid.Bool().Draw(t, "is cordoned")
		v.Self.Impaired, v.Own.Moves.ImpairedSince = rapid.Bool().Draw(t, "is impaired"), pastTime.Draw(t, "impairedSince")
		v.Self.Priority = rapid.Int32Range(0, 2).Draw(t, "own priority")
		v.Preemption.Never = rapid.Bool().Draw(t, "never")
		if begun := pastTime.Draw(t, "startedAt"); !begun.IsZero() && !v.Lease.heldBy(v.Self) {
			v.Own.Handover = HandoverProgress{StartedAt: begun, ReleasedAt: begun, Tried: []string{"b"}, Reason: Unfit}
			if v.Lease.Exists && v.Lease.Holder != "" {
				v.Own.Handover.TakenAt = pastTime.Draw(t, "takenAt")
			}
		}
		if v.Lease.Exists {
			v.Lease.Successor, v.Lease.RequestedBy = nodes.Draw(t, "successor"), nodes.Draw(t, "requestedBy")
		}
		if v.Lease.Known && !v.Lease.Exists {
			v.Lease.AbsentSince = pastTime.Draw(t, "absentSince")
		}
		return v
	})
}

func TestDecisionPending(t *testing.T) {
	for reason, want := range map[Reason]bool{
		NotRead: true, Restarted: true, Stalled: true, Reclaiming: true,
		HeldByOther: false, Vacant: false, Absent: false, Expired: false, Superseded: false, Leaving: false, Unfit: false, Preempted: false,
	} {
		if got := (Decision{Reason: reason}).Pending(); got != want {
			t.Errorf("Pending() for %s = %t", reason, got)
		}
		if (Decision{Reason: reason, Announce: true}).Pending() {
			t.Errorf("Pending() for %s is true while announcing", reason)
		}
	}
}

func TestDecisionInvariants(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := views().Draw(t, "view")
		d := Decide(v)
		heldByOther := v.Lease.Exists && v.Lease.Holder != "" && v.Lease.Holder != v.Self.Node
		highest := max(v.Lease.Epoch, v.Own.Epoch)
		unimpaired := func(node string) bool { p, known := v.ranking().find(node); return known && !p.Impaired }
		switch {
		case !d.NextAt.IsZero() && !d.NextAt.After(v.Now):
			t.Fatalf("NextAt %s is not after now, so the loop would spin", d.NextAt.Sub(v.Now))
		case d.Announce && heldByOther && (v.Own.Handover.StartedAt.IsZero() || !v.Now.Before(v.Own.Handover.TakenAt.Add(HandoverLimit))):
			t.Fatal("announces another director's group outside a handover")
		case d.Announce && v.Self.Terminating && !v.Lease.heldBy(v.Self) && v.Own.Handover.StartedAt.IsZero():
			t.Fatal("announces while terminating, outside a handover")
		case d.Write == Release && !v.Self.Terminating && d.Successor == "":
			t.Fatal("releases without a successor")
		case (d.Successor != "") != (d.Write == Release && d.HandoverReason != ""):
			t.Fatalf("would %s for %q because of %q", d.Write, d.Successor, d.HandoverReason)
		case d.Write == Request && (v.Preemption.Never || v.Self.Cordoned || !v.Self.Candidate || !heldByOther):
			t.Fatal("requests a group without being entitled to it")
		case d.Write == Request && v.Self.Impaired && unimpaired(v.Lease.Holder):
			t.Fatal("requests a group from an unimpaired holder while impaired")
		case d.HandoverReason == Impaired && (!v.Self.Impaired || !unimpaired(d.Successor)):
			t.Fatalf("hands over to %s for impairment without a gain", d.Successor)
		case d.HandoverReason == Cordoned && !v.Self.Impaired && !unimpaired(d.Successor):
			t.Fatalf("hands over to %s, which is impaired", d.Successor)
		case d.Confirmed && (!d.Announce || !v.Lease.heldBy(v.Self)):
			t.Fatal("confirmed without holding the Lease")
		case d.Write != None && (v.Lease.Stale || !v.Lease.Known):
			t.Fatalf("would %s without having read", d.Write)
		case d.ClearRequest && (d.Write != Renew || v.Lease.RequestedBy == ""):
			t.Fatalf("would %s and clear the request of %q", d.Write, v.Lease.RequestedBy)
		case d.Write == Renew && !v.Lease.heldBy(v.Self), d.Write == Release && !v.Lease.heldBy(v.Self) && v.Own.Handover.StartedAt.IsZero():
			t.Fatalf("would %s a Lease that it does not hold", d.Write)
		case d.Write == Create && v.Lease.Exists, d.Write == Acquire && !v.Lease.Exists:
			t.Fatalf("would %s a Lease with Exists %t", d.Write, v.Lease.Exists)
		case (d.Write == Acquire || d.Write == Create) && d.Epoch != highest+1:
			t.Fatalf("would %s epoch %d after %d", d.Write, d.Epoch, highest)
		case d.Holder != "" && (!v.Lease.Known || !v.Lease.Exists || v.Lease.Holder != d.Holder):
			t.Fatalf("names a holder, %q, that it has not read", d.Holder)
		case d.Reason == "":
			t.Fatal("gives no reason")
		}
	})
}
