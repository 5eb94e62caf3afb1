package routes

import (
	"cmp"
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// oneVIP is a Store whose VIP has a plan unless desired is nil.
type oneVIP struct {
	Store
	desired   *plan.Desired
	withdrawn bool
}

func (s oneVIP) MayAnnounce(netstate.Key) bool { return !s.withdrawn }

func (s oneVIP) Plan(netstate.Key) (plan.Desired, bool) {
	return *cmp.Or(s.desired, &plan.Desired{}), s.desired != nil
}

func TestClassify(t *testing.T) {
	key := netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}
	weighted := plantest.Plan(key, key.Addr.Next())
	for name, tc := range map[string]struct {
		store    oneVIP
		gateways []netip.Addr
		want     class
	}{
		"wrr":       {store: oneVIP{desired: &weighted}, want: class{bgp.IPv4, 0}},
		"adopted":   {want: class{bgp.IPv4, spread}},
		"withdrawn": {store: oneVIP{desired: &weighted, withdrawn: true}},
		"gateway":   {store: oneVIP{desired: &weighted}, gateways: []netip.Addr{key.Addr}},
	} {
		a := &Advertiser{cfg: Config{Store: tc.store}, table: newTable()}
		a.table.set(key.Addr, class{bgp.IPv4, 5})
		a.classify(&state.View{Pool: state.Pool{Gateways: tc.gateways}, Groups: []*state.Group{{}}}, key)
		if got := a.table.classes[key.Addr]; got != tc.want {
			t.Errorf("%s: class = %+v, want %+v", name, got, tc.want)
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
