package arppolicy

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/advertise"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

var (
	standby     = election.Decision{}
	unconfirmed = election.Decision{Announce: true}
	confirmed   = election.Decision{Announce: true, Confirmed: true}
)

// monitoredLink is the link of a Monitor. It records what the Monitor sends and reports.
type monitoredLink struct {
	Announcer
	fakeVIPs
	claims chan announce.Claim
	// answers are the hosts that answer every probe, and owner is the result of the address check.
	answers    []ethernet.MAC
	owner      ethernet.MAC
	advertised bool

	mu      sync.Mutex
	actions []string
}

func (l *monitoredLink) record(action string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.actions = append(l.actions, action)
}

// after waits, and returns the actions since its last call.
func (l *monitoredLink) after(d time.Duration) (actions []string) {
	statetest.Advance(d)
	l.mu.Lock()
	defer l.mu.Unlock()
	actions, l.actions = l.actions, nil
	return actions
}

func (l *monitoredLink) Probe(_ context.Context, vips []netip.Addr) (neighbor.Result, error) {
	if len(l.answers) == 0 {
		return neighbor.Result{}, nil
	}
	return neighbor.Result{Answers: map[netip.Addr][]ethernet.MAC{vips[0]: l.answers}}, nil
}

func (l *monitoredLink) Repeat(vips ...netip.Addr) {
	for range vips {
		l.record("repeat")
	}
}

func (l *monitoredLink) PointTo(_ netip.Addr, owner ethernet.MAC) error {
	l.record("point to " + owner.String())
	return nil
}

func (*monitoredLink) Run(ctx context.Context) error      { <-ctx.Done(); return nil }
func (l *monitoredLink) Claims() <-chan announce.Claim    { return l.claims }
func (l *monitoredLink) Advertises(netip.Addr) bool       { return l.advertised }
func (l *monitoredLink) Drop(...netip.Addr)               { l.record("drop") }
func (l *monitoredLink) Defend(netip.Addr) error          { l.record("defend"); return nil }
func (l *monitoredLink) SetDirectors(macs []ethernet.MAC) { l.record(fmt.Sprint("directors ", macs)) }

// monitor runs a Monitor on the link, for a director that made its decision a minute ago. It has a live peer, a dead
// one, and one in another rack.
func (l *monitoredLink) monitor(t *testing.T, decision election.Decision) (*Monitor, advertise.Advertiser) {
	l.claims = make(chan announce.Claim)
	env := statetest.NewEnv(2, &peers.Set{List: []peers.Peer{
		{Node: "lb-2", MAC: deadMAC.String()}, {Node: "lb-3", MAC: liveMAC.String(), Live: true}, {Node: "lb-4", MAC: "02:04:00:00:00:00", OtherRack: true},
	}})
	env.Changed = func(netstate.Key) { l.record("status") }
	m := NewMonitor(env, Config{
		Interface: "eth0", VIPs: l, Owner: func(netip.Addr) ethernet.MAC { return l.owner },
		PeerAnnounced: func(int) { l.record("elector") }, OnClaim: func(netip.Addr) { l.record("claim") },
	})
	m.decide(decision, time.Now().Add(-time.Minute))
	a := m.Advertiser(l, l)
	go func() { _ = a.Run(t.Context()) }()
	return m, a
}

// byBGPAlone puts the VIPs on none of the node's networks.
func byBGPAlone(v *state.View) { v.Pool.BGP = &bgp.Settings{} }

func TestReactionToAClaim(t *testing.T) {
	for name, tc := range map[string]struct {
		decision     election.Decision
		from         ethernet.MAC
		kind         announce.Kind
		answers      []ethernet.MAC
		unprogrammed bool
		change       func(*state.View)
		want         []string
	}{
		"a standby ignores another host": {decision: standby, from: otherMAC, want: []string{"claim"}},
		"a standby reports a peer":       {decision: standby, from: liveMAC, want: []string{"claim", "elector"}},
		"a leader defends its VIP":       {decision: confirmed, from: otherMAC, want: []string{"claim", "status", "defend"}},
		"a router may answer by proxy":   {decision: confirmed, from: otherMAC, change: byBGPAlone, want: []string{"claim"}},
		"a live peer is a conflict":      {decision: confirmed, from: liveMAC, want: []string{"claim", "elector", "status", "defend"}},
		"neighbors are won back from a dead peer": {
			decision: confirmed, from: deadMAC, want: []string{"claim", "elector", "repeat", "status", "defend"},
		},
		"a dead peer's answer has redirected no neighbor": {
			decision: confirmed, from: deadMAC, kind: announce.Answer, want: []string{"claim", "elector", "status", "defend"},
		},
		"a VIP that is not programmed is not repeated": {
			decision: confirmed, from: deadMAC, unprogrammed: true, want: []string{"claim", "elector", "status", "defend"},
		},
		"an unconfirmed leader yields to a peer that answers": {
			decision: unconfirmed, from: liveMAC, answers: []ethernet.MAC{liveMAC}, want: []string{"claim", "elector"},
		},
		"it ignores a delayed frame": {decision: unconfirmed, from: liveMAC, answers: []ethernet.MAC{otherMAC}, want: []string{"claim"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			link := &monitoredLink{answers: tc.answers, advertised: tc.decision.Announce && !tc.unprogrammed}
			m, _ := link.monitor(t, tc.decision)
			if tc.change != nil {
				m.env.Update(tc.change)
			}
			link.claims <- announce.Claim{VIP: vip, MAC: tc.from, Kind: max(tc.kind, announce.Gratuitous), When: time.Now()}
			if diff := cmp.Diff(tc.want, link.after(time.Second)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
		})
	}
}

func TestLastingConflictIsReportedWhenItStartsAndEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		link := &monitoredLink{answers: []ethernet.MAC{deadMAC}, advertised: true}
		m, a := link.monitor(t, confirmed)
		claim := func() {
			link.claims <- announce.Claim{VIP: vip, MAC: deadMAC, Kind: announce.Gratuitous, When: time.Now()}
		}
		update := func() { a.Update(m.env.View()) }
		directors := fmt.Sprint("directors ", []ethernet.MAC{deadMAC, liveMAC})
		for _, step := range []struct {
			name  string
			do    func()
			lasts time.Duration
			want  []string
		}{
			{"the first claim", claim, time.Second / 2, []string{"claim", "elector", "repeat", "status", "defend"}},
			{"another in the same second", claim, time.Second / 2, []string{"claim", "elector", "defend"}},
			{"another in the next second", claim, 0, []string{"claim", "elector", "repeat", "defend"}},
			{"an update during the conflict", update, 2 * ConflictExpiry, []string{directors}},
			{"an update after it", update, 0, []string{directors, "status"}},
		} {
			step.do()
			if diff := cmp.Diff(step.want, link.after(step.lasts)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", step.name, diff)
			}
		}
	})
}

// The status is rewritten only if it differs, so the order must be stable.
func TestConflictsAreSortedAndNameADeadPeer(t *testing.T) {
	m := newMonitor(&peers.Set{})
	m.decide(confirmed, time.Now().Add(-time.Hour))
	var want []Conflict
	for i := range byte(20) {
		claim := announce.Claim{VIP: vip, MAC: ethernet.MAC{2, i}, When: time.Now()}
		m.recordConflict(claim, peers.Peer{Node: "lb-2", Live: true})
		if _, isNew := m.recordConflict(claim, peers.Peer{Node: "lb-2"}); !isNew {
			t.Fatal("the death of the peer does not change the status")
		}
		want = append(want, Conflict{VIP: vip, MAC: claim.MAC, Peer: "lb-2"})
	}
	if got := m.Conflicts(); !slices.Equal(got, want) {
		t.Errorf("conflicts = %v, want %v", got, want)
	}
}

// Without a redirect, neighbors keep sending to this director for a minute. A wrong one sends them to a host that does
// not forward the VIP.
func TestWhereNeighborsAreRedirected(t *testing.T) {
	other, peer := []ethernet.MAC{otherMAC}, []ethernet.MAC{liveMAC}
	elsewhere := func(v *state.View) { v.Placement = &netstate.Placement{Primary: "eth1"} }
	for name, tc := range map[string]struct {
		decision election.Decision
		// disclaimed replaces the withdrawal of vip with a mistaken answer of the kernel for that address.
		disclaimed netip.Addr
		answers    []ethernet.MAC
		owner      ethernet.MAC
		change     func(*state.View)
		gone       bool
		redirects  bool
	}{
		"a leader withdraws, and another host answers":  {decision: confirmed, answers: other, redirects: true},
		"a leader withdraws, and nobody answers":        {decision: confirmed},
		"a leader withdraws before a peer does":         {decision: confirmed, answers: peer},
		"a leader leaves the address to a peer's node":  {decision: confirmed, answers: peer, owner: liveMAC, redirects: true},
		"a leader withdraws a routed VIP":               {decision: confirmed, answers: other, change: byBGPAlone},
		"a standby withdraws":                           {decision: standby, answers: peer},
		"a standby disclaims":                           {disclaimed: vip, answers: peer, redirects: true},
		"a standby disclaims, and two directors answer": {disclaimed: vip, answers: []ethernet.MAC{liveMAC, deadMAC}},
		"a standby disclaims, and another host answers": {disclaimed: vip, answers: other},
		"a standby disclaims a VIP that is gone":        {disclaimed: vip, answers: other, gone: true, redirects: true},
		"a standby disclaims a routed VIP":              {disclaimed: vip, answers: peer, change: byBGPAlone},
		"a standby disclaims a VIP of another link":     {disclaimed: vip, answers: peer, change: elsewhere},
		"a standby disclaims an IPv6 VIP":               {disclaimed: netip.MustParseAddr("2001:db8::1"), answers: peer},
		"a leader disclaims":                            {decision: confirmed, disclaimed: vip, answers: other},
	} {
		synctest.Test(t, func(t *testing.T) {
			link := &monitoredLink{answers: tc.answers, owner: tc.owner}
			m, a := link.monitor(t, tc.decision)
			m.env.IsVIP = func(netip.Addr) bool { return !tc.gone }
			if tc.change != nil {
				m.env.Update(tc.change)
			}
			var want []string
			if tc.disclaimed.IsValid() {
				m.Disclaim([]netstate.Key{{Addr: tc.disclaimed}})
			} else {
				a.Drop(vip)
				want = []string{"drop"}
			}
			if tc.redirects {
				want = append(want, slices.Repeat([]string{"point to " + tc.answers[0].String()}, redirectRounds)...)
			}
			if diff := cmp.Diff(want, link.after(time.Minute)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
		})
	}
}
