package handoff

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
)

// relaying is the Relay of a standby of lb-2, with one VIP of each family.
type relaying struct {
	*Relay
	guard *fakeKernel
	set   peers.Set
}

var (
	relayed4, relayed6   = statetest.VIP(0, 1), netip.MustParseAddr("2001:db8::200")
	previous4, previous6 = statetest.Host(12), netip.MustParseAddr("2001:db8::12")
)

func newRelaying() *relaying {
	r := &relaying{guard: &fakeKernel{}}
	r.set.List = []peers.Peer{{Node: "lb-2", Address: previous4, IPv6Address: previous6, MAC: "02:00:00:00:00:0c"}}
	r.Relay = newStandby(r.guard, fakeWorker{})
	r.env.Peers = func() peers.Set { return r.set }
	r.env.Update(func(v *state.View) { v.Host.Sloppy = &netstate.Sloppy{} })
	r.UpdateVIP(relayed6)
	return r
}

// hear makes gossip receive a message from a process of lb-2.
func (r *relaying) hear(started int64) {
	time.Sleep(time.Millisecond)
	r.set.Gossip.Members = []gossip.Member{{Node: "lb-2", LastSeen: time.Now(), Started: started}}
}

func (r *relaying) takeOver(ago time.Duration) {
	r.setRole(state.Role{Leader: true, Holder: "lb-1", Previous: "lb-2", Since: time.Now().Add(-ago)})
}

type busyWorker struct{}

func (busyWorker) Busy() bool { return true }

func TestWhatTheGuardRelays(t *testing.T) {
	relayOf := func(moving bool, vips ...netip.Addr) guard.Relay {
		relay := guard.Relay{
			Interface: "eth0", Directors: []net.HardwareAddr{{2, 0, 0, 0, 0, 12}}, To: map[netip.Addr]netip.Addr{}, Moving: map[netip.Addr]bool{},
		}
		for _, vip := range vips {
			relay.To[vip] = map[bool]netip.Addr{true: previous4, false: previous6}[vip.Is4()]
			if moving {
				relay.Moving[vip] = true
			}
		}
		return relay
	}
	both, third := relayOf(true, relayed4, relayed6), relayed4.Next()
	view := func(change func(*state.View)) func(*relaying) {
		return func(r *relaying) { r.UpdateVIP(third); r.env.Update(change) }
	}
	for name, tc := range map[string]struct {
		event func(*relaying)
		want  guard.Relay
	}{
		"a standby":                     {event: func(*relaying) {}, want: both},
		"a new leader":                  {event: func(r *relaying) { r.takeOver(0) }, want: both},
		"a settled leader":              {event: func(r *relaying) { r.takeOver(SyncDelay) }, want: relayOf(false, relayed4, relayed6)},
		"a new VIP":                     {event: func(r *relaying) { r.UpdateVIP(third) }, want: relayOf(true, relayed4, relayed6, third)},
		"a new VIP on a busy standby":   {event: func(r *relaying) { r.worker = busyWorker{}; r.UpdateVIP(third) }, want: both},
		"a new VIP on a busy leader":    {event: func(r *relaying) { r.worker = busyWorker{}; r.takeOver(0); r.UpdateVIP(third) }, want: relayOf(true, relayed4, relayed6, third)},
		"an event without a VIP":        {event: func(r *relaying) { r.UpdateVIP(netip.Addr{}) }, want: both},
		"a peer without IPv6":           {event: func(r *relaying) { r.set.List[0].IPv6Address = netip.Addr{} }, want: relayOf(true, relayed4)},
		"a peer without a MAC address":  {event: func(r *relaying) { r.set.List[0].MAC = "" }},
		"a peer in another rack":        {event: func(r *relaying) { r.set.List[0].OtherRack = true }},
		"a peer that is down":           {event: func(r *relaying) { r.MarkDown("lb-2") }},
		"a silent peer":                 {event: func(r *relaying) { r.hear(1); r.Suspend("lb-2") }},
		"a peer that was only paused":   {event: func(r *relaying) { r.hear(1); r.Suspend("lb-2"); r.hear(1) }, want: both},
		"a peer with a new process":     {event: func(r *relaying) { r.hear(1); r.Suspend("lb-2"); r.hear(2) }},
		"an unprepared node":            {event: view(func(v *state.View) { v.Host.Err = state.ErrPending }), want: both},
		"an outdated guard":             {event: view(func(v *state.View) { v.Host.Guarded = false }), want: both},
		"a missing link":                {event: view(func(v *state.View) { v.Links = nil }), want: both},
		"an unknown previous director":  {event: view(func(v *state.View) { v.Groups = []*state.Group{{}} }), want: both},
		"an end before the sloppy mode": {event: func(r *relaying) { r.MarkDown("lb-2"); r.env.Update(func(v *state.View) { v.Host.Sloppy = nil }) }, want: both},
		"a removed VIP": {event: func(r *relaying) {
			r.env.IsVIP = func(vip netip.Addr) bool { return vip == relayed4 }
			r.UpdateVIP(relayed6)
		}, want: relayOf(true, relayed4)},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRelaying()
			r.Sync(t.Context())
			tc.event(r)
			r.Sync(t.Context())
			if diff := cmp.Diff(tc.want, r.guard.relay, cmpopts.EquateComparable(netip.Addr{})); diff != "" {
				t.Errorf("%s (-want +got):\n%s", name, diff)
			}
			if relayed := r.Groups()[0]; relayed != (len(tc.want.To) > 0) {
				t.Errorf("%s: the status shows a relay: %t", name, relayed)
			}
		})
	}
}

// Each request rewrites the rules of all VIPs.
func TestRelayIsProgrammedOnlyWhenItChangesOrARetryIsDue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, requests := newRelaying(), 0
		r.guard.onSet = func() { requests++ }
		for _, step := range []struct {
			name string
			do   func()
			want int
		}{
			{"a rejected request", func() { r.guard.err = errors.ErrUnsupported }, 1},
			{"before the retry", func() { r.guard.err = nil }, 0},
			{"the retry", func() { time.Sleep(RetryInterval) }, 1},
			{"a standby's idle minute", func() { time.Sleep(time.Minute) }, 0},
			{"another one", func() { time.Sleep(time.Minute) }, 0},
			{"a recreated guard", r.Reset, 1},
		} {
			requests = 0
			step.do()
			if r.Sync(t.Context()); requests != step.want {
				t.Errorf("%s: %d requests, want %d", step.name, requests, step.want)
			}
		}
	})
}

func TestWhenIPVSAdoptsUnknownConnections(t *testing.T) {
	withBGP := func(r *Relay) { r.env.Update(func(v *state.View) { v.Pool.BGP = &bgp.Settings{} }) }
	mixed := fakeWorker{StatelessTCP: true, OtherTCP: true}
	for name, tc := range map[string]struct {
		services fakeWorker
		change   func(*Relay)
		want     *netstate.Sloppy
	}{
		"no stateless service":      {services: fakeWorker{OtherTCP: true}, want: &netstate.Sloppy{}},
		"only stateless services":   {services: fakeWorker{StatelessTCP: true, StatelessSCTP: true}, want: &netstate.Sloppy{TCP: true, SCTP: true}},
		"a limit on TCP":            {services: fakeWorker{StatelessTCP: true, StatelessSCTP: true, LimitedTCP: true}, want: &netstate.Sloppy{SCTP: true}},
		"a limit on SCTP":           {services: fakeWorker{StatelessTCP: true, StatelessSCTP: true, LimitedSCTP: true}, want: &netstate.Sloppy{TCP: true}},
		"both kinds, and a relay":   {services: mixed, want: &netstate.Sloppy{}},
		"the relay is about to end": {services: mixed, change: func(r *Relay) { r.MarkDown("lb-2") }, want: &netstate.Sloppy{TCP: true}},
		"no previous director":      {services: mixed, change: func(r *Relay) { r.setRole(state.Role{}) }, want: &netstate.Sloppy{TCP: true}},
		"the guard is being updated": {
			services: mixed, change: func(r *Relay) { r.env.Update(func(v *state.View) { v.Host.Guarded = false }) }, want: &netstate.Sloppy{},
		},
		"SCTP with BGP":         {services: fakeWorker{StatelessSCTP: true}, change: withBGP, want: &netstate.Sloppy{SCTP: true, ICMP: true}},
		"the plans are unknown": {services: mixed, change: func(r *Relay) { r.planned = func() bool { return false } }},
	} {
		r := newStandby(&fakeKernel{}, tc.services)
		r.Sync(t.Context())
		if tc.change != nil {
			tc.change(r)
		}
		got, applied := r.Sloppy()
		if diff := cmp.Diff(tc.want, got); diff != "" || applied != (tc.want == nil) {
			t.Errorf("%s: applied = %t before the kernel has it; mode (-want +got):\n%s", name, applied, diff)
		}
		r.env.Update(func(v *state.View) { v.Host.Sloppy = &netstate.Sloppy{ICMP: true} })
		if _, applied := r.Sloppy(); applied != (tc.want == nil) {
			t.Errorf("%s: applied = %t while the kernel has another mode", name, applied)
		}
	}
}
