package bgproutes

import (
	"maps"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// fakeStore has the plans of the programmed VIPs, whose servers are all up. An adopted VIP has the zero plan.
type fakeStore map[netstate.Key]plan.Desired

func (s fakeStore) Announceable() []netstate.Key { return slices.Collect(maps.Keys(s)) }

func (s fakeStore) Managed() []netstate.Key { return s.Announceable() }

func (s fakeStore) MayAnnounce(key netstate.Key) bool { return slices.Contains(s.Announceable(), key) }

func (s fakeStore) Plan(key netstate.Key) (plan.Desired, bool) { return s[key], s[key].Key == key }

func (s fakeStore) Outcome(key netstate.Key) (programmer.Outcome, bool) {
	return programmer.Outcome{State: s[key].State}, true
}

var (
	first  = netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}
	second = netstate.Key{Addr: first.Addr.Next()}
	server = netip.MustParseAddr("192.0.2.7")
	both   = [][2]netip.Addr{{first.Addr, second.Addr}}
)

func viewWith(policy bgp.Range) *state.View {
	return &state.View{Pool: state.Pool{BGP: &bgp.Settings{Ranges: []bgp.Range{policy}}}, Groups: []*state.Group{{}}}
}

func TestClassify(t *testing.T) {
	weighted, empty := fakeStore{first: plantest.Plan(first, server)}, fakeStore{first: plantest.Plan(first)}
	withdraw := bgp.Range{Spans: both, Withdraw: true}
	for name, tc := range map[string]struct {
		store    fakeStore
		gateways []netip.Addr
		policy   bgp.Range
		want     class
	}{
		"wrr":     {store: weighted, want: class{family: bgp.IPv4}},
		"adopted": {store: fakeStore{first: {}}, want: class{family: bgp.IPv4, group: spread}},
		"removed": {},
		"gateway": {store: weighted, gateways: []netip.Addr{first.Addr}},
		"only L2": {store: weighted, policy: bgp.Range{Spans: both, NoBGP: true}},
		"in another rack": {
			store: fakeStore{
				first: {Stored: plan.Stored{Key: first, Policies: map[netstate.ServiceKey]*plan.Policy{{Key: first}: {OutOfReach: true}}}},
			},
		},
		"no server":          {store: empty, want: class{family: bgp.IPv4}},
		"withdrawn":          {store: empty, policy: withdraw},
		"one port is served": {store: fakeStore{first: plantest.WithAlt(plantest.Plan(first), server)}, policy: withdraw, want: class{family: bgp.IPv4, policy: 1}},
	} {
		s, view, route := newSelection(tc.store), viewWith(tc.policy), netip.PrefixFrom(first.Addr, 32)
		view.Pool.Gateways = tc.gateways
		s.table.set(route, class{family: bgp.IPv4, group: 5})
		s.update(view, nil)
		if got := s.table.classes[route]; got != tc.want {
			t.Errorf("%s: class = %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestAProxiedPortIsServedByItsEndpoints(t *testing.T) {
	for _, want := range []bool{false, true} {
		desired := plantest.Plan(first, server)
		for key := range desired.State.Services {
			desired.Policies = map[netstate.ServiceKey]*plan.Policy{key: {Proxied: true, NoEndpoints: !want}}
		}
		if got := serves(desired, desired.State); got != want {
			t.Errorf("serves = %t, want %t", got, want)
		}
	}
}

func TestAnAggregateLeavesWithItsLastVIP(t *testing.T) {
	store := fakeStore{first: {}, second: {}}
	s, view := newSelection(store), viewWith(bgp.Range{Spans: both, Length4: 24})
	for _, removed := range []netstate.Key{{}, first, second} {
		delete(store, removed)
		s.update(view, map[netstate.Key]struct{}{removed: {}})
		if got := s.table.classes[netip.MustParsePrefix("192.0.2.0/24")]; got.aggregate != (len(store) > 0) {
			t.Errorf("with %d VIPs, the routes are %v", len(store), s.table.classes)
		}
	}
}

func TestWithdrawalIsDamped(t *testing.T) {
	var a availability
	now := time.Now()
	// The route follows after a number of seconds, or not at all for -1.
	for i, step := range []struct {
		usable         bool
		lasts, follows int
	}{
		{false, 9, 0},
		{true, 9, 0},
		{false, 1, -1},
		{true, 9, 0},
		{false, 9, 2},
		{true, 9, 0},
		{false, 9, 2},
		{true, 9, -1},
		{false, 1, 0},
		{true, 30, 10},
		{false, 9, 2},
		{true, 700, 20},
		{false, 9, 2},
		{true, 9, 0},
	} {
		follows := -1
		for elapsed := range step.lasts {
			now = now.Add(time.Second)
			if a = a.observe(step.usable, now); follows < 0 && a.advertised == step.usable {
				follows = elapsed
			}
		}
		if follows != step.follows {
			t.Errorf("step %d: the route followed after %d s, want %d", i, follows, step.follows)
		}
	}
}

type closingSpeaker struct {
	Speaker
	closed bool
}

func (s *closingSpeaker) Close() { s.closed = true }

func TestSyncClosesTheSessionsOfAPoolWithoutBGP(t *testing.T) {
	speaker := &closingSpeaker{}
	a := New(statetest.NewEnv(1, &peers.Set{}), Config{})
	a.speaker = speaker
	if status, err := a.sync(t.Context(), nil); err != nil || status.Enabled || !speaker.closed {
		t.Errorf("sync = %+v, %v, closed: %t", status, err, speaker.closed)
	}
}
