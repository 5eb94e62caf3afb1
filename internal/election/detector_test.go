package election

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// standby returns the view of candidate a. Holder b renewed at 0 ms, claimed epoch 7, was declared
// dead at 500 ms, and did not answer a probe from 600 to 660 ms.
func standby() View {
	return View{
		Now: at(700), LeaseDuration: duration,
		Self:    Self{Node: "a", Instance: "a1", Candidacy: eligible},
		Peers:   []Peer{{Node: "b", Candidacy: eligible}},
		Lease:   Lease{Known: true, Exists: true, Holder: "b", Instance: "b1", Epoch: 7, ChangedAt: at(0)},
		Contact: APIContact{Answered: at(0)},
		Own:     Own{Epoch: 7, Stalls: liveness.Stalls{StartedAt: at(-60_000)}, LeaseSeenAt: at(-60_000)},
		PeerReports: []PeerReport{
			{Peer: Peer{Node: "b", Candidacy: eligible}, Claim: Claim{Epoch: 7, Confirmed: true}, LastSeen: at(50), Liveness: diedAt(at(500))},
		},
		Network: Network{
			Probe:   NetworkProbe{Node: "b", Start: at(600), End: at(660), HostsProbed: 1, HostsReplied: 1},
			Silence: Silence{Node: "b", NodeSince: at(660), VIPSince: at(600)},
		},
	}
}

// liveReport returns the report of a live candidate.
func liveReport(node string, claim Claim) PeerReport {
	return PeerReport{Peer: Peer{Node: node, Candidacy: eligible}, Claim: claim, LastSeen: at(650)}
}

func TestEarlyTakeoverRequiresDeadHolder(t *testing.T) {
	cases := map[string]struct {
		modify func(v *View)
		want   Write
	}{
		"dead and silent": {func(*View) {}, Acquire},
		"during a better candidate's delay": {func(v *View) {
			v.Peers = append(v.Peers, Peer{Node: "c", Candidacy: Candidacy{Candidate: true, Priority: 1}})
		}, None},
		"after a better candidate's delay": {func(v *View) {
			v.Peers = append(v.Peers, Peer{Node: "c", Candidacy: Candidacy{Candidate: true, Priority: 1}})
			v.Now = at(760)
		}, Acquire},
		"never seen": {func(v *View) { v.PeerReports[0].LastSeen = time.Time{} }, None},
		"alive":      {func(v *View) { v.PeerReports[0].Liveness = liveness.Status{} }, None},
		"silent but not dead": {func(v *View) {
			v.PeerReports[0].Liveness = liveness.SilentSince(at(200))
		}, None},
		"renewed while silent, then died":   {func(v *View) { v.PeerReports[0].Liveness.LostAt, v.Lease.ChangedAt = at(200), at(201) }, Acquire},
		"unknown to gossip":                 {func(v *View) { v.PeerReports = nil }, None},
		"seen only in an earlier epoch":     {func(v *View) { v.PeerReports[0].Claim.Epoch = 6 }, None},
		"a renewal was in flight":           {func(v *View) { v.Lease.ChangedAt = at(501) }, Acquire},
		"renewed after being declared dead": {func(v *View) { v.PeerReports[0].Liveness = diedAt(at(-1001)) }, None},
		"its node replies":                  {func(v *View) { v.Network.Probe.NodeReplied = true }, None},
		"the VIP replies":                   {func(v *View) { v.Network.Probe.VIPReplied = true }, None},
		"no reference host replies":         {func(v *View) { v.Network.Probe.HostsReplied = 0 }, None},
		"no reference hosts":                {func(v *View) { v.Network.Probe.HostsProbed, v.Network.Probe.HostsReplied = 0, 0 }, None},
		"no reference hosts and a missed renewal": {func(v *View) {
			v.Network.Probe.HostsProbed, v.Network.Probe.HostsReplied = 0, 0
			v.Now, v.Network.Probe.End = at(1500), at(1400)
		}, Acquire},
		"this process stalled": {func(v *View) { v.Own.Stalls.StalledAt = at(-9000) }, Acquire},
		"it is damped too":     {func(v *View) { v.Own.Stalls.StalledAt, v.Own.Damping.Until = at(-9000), at(9000) }, None},
		"it is damped too, and a renewal is missing": {func(v *View) {
			v.Own.Damping.Until = at(9000)
			v.Own.Stalls.StalledAt, v.Now, v.Network.Probe.End = at(-8000), at(1500), at(1400)
		}, Acquire},
		"it is damped, and stalled long ago": {func(v *View) { v.Own.Stalls.StalledAt, v.Own.Damping.Until = at(-9500), at(9000) }, Acquire},
		"a switch answers for it":            {func(v *View) { v.Network.Probe.Proxied = true }, Acquire},
		"it answers ARP and renewed while silent": {func(v *View) {
			v.Network.Probe.Proxied = true
			v.PeerReports[0].Liveness.LostAt = at(200)
			v.Lease.ChangedAt = at(201)
		}, None},
		"probed before it died":            {func(v *View) { v.Network.Probe.Start, v.Network.Probe.End = at(399), at(499) }, None},
		"another node was probed":          {func(v *View) { v.Network.Probe.Node = "c" }, None},
		"the probe is too old":             {func(v *View) { v.Now = at(1160) }, None},
		"this director is not a candidate": {func(v *View) { v.Self.Candidate = false }, None},
		"this director terminates":         {func(v *View) { v.Self.Terminating = true }, None},
		"the API server does not answer":   {func(v *View) { v.Contact.Failed = at(690) }, None},
		"a peer claims it already":         {func(v *View) { v.PeerReports = append(v.PeerReports, liveReport("c", Claim{Epoch: 8})) }, None},
		"the Lease is stale":               {func(v *View) { v.Lease.Stale = true }, None},
		"this director is isolated":        {func(v *View) { v.Network.Silence.IsolatedSince, v.Network.Probe.HostsReplied = at(100), 0 }, None},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := standby()
			tc.modify(&v)
			d := Decide(v)
			if d.Write != tc.want || d.Announce != (name == "the API server does not answer") {
				t.Errorf("Decide() = %+v, want %s", d, tc.want)
			}
			if d.Write == Acquire && (d.Reason != HolderDead || d.Epoch != 8) {
				t.Errorf("acquires epoch %d for %s", d.Epoch, d.Reason)
			}
		})
	}
}

func TestProbeTarget(t *testing.T) {
	cases := map[string]struct {
		modify func(v *View)
		want   string
	}{
		"at once":                  {func(v *View) { v.Network.Probe = NetworkProbe{} }, "b"},
		"not right after a probe":  {func(*View) {}, ""},
		"again after the interval": {func(v *View) { v.Now = at(860) }, "b"},
		"less often after a while": {func(v *View) { v.Now, v.Network.Probe.Start, v.Network.Probe.End = at(2900), at(2500), at(2560) }, ""},
		"not without gossip":       {func(v *View) { v.Network.Probe, v.PeerReports, v.Contact.Failed = NetworkProbe{}, nil, at(1) }, ""},
		"if it is silent": {func(v *View) {
			v.Network.Probe, v.PeerReports[0].Liveness = NetworkProbe{}, liveness.SilentSince(at(200))
		}, "b"},
		"not if it renewed while silent": {func(v *View) {
			v.Network.Probe, v.PeerReports[0].Liveness = NetworkProbe{}, liveness.SilentSince(at(200))
			v.Now, v.Lease.ChangedAt = at(1300), at(1201)
		}, ""},
		"without the API server, if it is silent": {func(v *View) {
			v.Network.Probe, v.Contact.Failed = NetworkProbe{}, at(1)
			v.PeerReports[0].Liveness = liveness.SilentSince(at(200))
		}, "b"},
		"without the API server, not while it gossips": {func(v *View) {
			v.Network.Probe, v.Contact.Failed, v.PeerReports[0].Liveness = NetworkProbe{}, at(1), liveness.Status{}
		}, ""},
		"not if it is alive":         {func(v *View) { v.Network.Probe, v.PeerReports[0].Liveness = NetworkProbe{}, liveness.Status{} }, ""},
		"without the API server too": {func(v *View) { v.Network.Probe, v.Contact.Failed = NetworkProbe{}, at(1) }, "b"},
		"without the API server, if it was never seen": {
			func(v *View) {
				v.Network.Probe, v.Contact.Failed, v.PeerReports[0] = NetworkProbe{}, at(1), PeerReport{Peer: Peer{Node: "b"}}
			}, "b",
		},
		"without the API server, not while a peer claims": {
			func(v *View) {
				v.Network.Probe, v.Contact.Failed = NetworkProbe{}, at(1)
				v.PeerReports = append(v.PeerReports, liveReport("c", Claim{Epoch: 7}))
			}, "",
		},
		"without the API server or a known holder": {
			func(v *View) {
				v.Network.Probe, v.Contact, v.Lease, v.PeerReports[0] = NetworkProbe{}, APIContact{Failed: at(1)}, Lease{}, PeerReport{}
			}, "a",
		},
	}
	for name, tc := range cases {
		t.Run(name, func(t *testing.T) {
			v := standby()
			tc.modify(&v)
			if got := Decide(v).Probe; got != tc.want {
				t.Errorf("Probe = %q, want %q", got, tc.want)
			}
		})
	}
}

// holder returns the view of director a, which holds epoch 7 and considers b dead.
func holder() View {
	v := standby()
	v.Lease.Holder, v.Lease.Instance = "a", "a1"
	v.Own.Announcing, v.Own.ClaimedEpoch, v.Own.Renewal.SentAt = true, 7, at(0)
	v.PeerReports[0].Claim = Claim{}
	return v
}

func TestProvisionalTakeoverWithoutReferenceWaitsForGossipOrTheLease(t *testing.T) {
	v := standby()
	v.Network.Probe.HostsProbed, v.Network.Probe.HostsReplied = 0, 0
	f := failureDetector{now: at(700), self: "a", lease: v.Lease, reports: v.PeerReports, network: v.Network, duration: duration}
	if got := f.provisionalTakeoverAt(); !got.Equal(at(660)) {
		t.Errorf("dead by gossip: takeover at %s, want the end of the probe", got)
	}
	f.reports[0].Liveness.Cause = liveness.NetworkProbe
	if got := f.provisionalTakeoverAt(); !got.Equal(at(3000)) {
		t.Errorf("dead by a probe only: takeover at %s, want the Lease's expiry", got)
	}
}
