package bgproutes

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var routerAddress = statetest.Host(1)

// router is a Speaker together with the router that it talks to. The test changes it only while the Advertiser is idle.
type router struct {
	rib
	t         *testing.T
	env       *state.Env
	a         *Advertiser
	store     fakeStore
	neighbors []bgp.Neighbor
	// down means that no session can be established. source is the address that the kernel would connect from.
	down   bool
	source netip.Addr
	seen   observed
}

// observed is what the router and the rest of the director have seen in a period.
type observed struct {
	// Sessions lists how Speakers were started and closed.
	Sessions []string
	// Routes is the number of routes at the end.
	Routes int
	// The remaining fields are notifications.
	Status, VIPStatus, Reevaluated bool
}

func (r *router) SetNeighbors(_ context.Context, neighbors []bgp.Neighbor) error {
	r.neighbors = neighbors
	return nil
}

func (r *router) Sessions(context.Context) (map[netip.Addr]bgp.Session, error) {
	if r.down {
		return nil, nil
	}
	return map[netip.Addr]bgp.Session{routerAddress: {Established: true, Families: bgp.IPv4 | bgp.IPv6}}, nil
}

func (r *router) Close() {
	clear(r.metrics)
	r.seen.Sessions = append(r.seen.Sessions, "close")
}

// withRouter runs a scenario for a fit standby of lb-2 that has the VIP first, and has not been asked to advertise yet.
// The director lb-3 is on another network.
func withRouter(t *testing.T, scenario func(t *testing.T, r *router)) {
	synctest.Test(t, func(t *testing.T) {
		r := &router{
			rib: rib{metrics: map[netip.Prefix]uint32{}}, t: t, store: fakeStore{first: plantest.Plan(first, server)}, source: statetest.Host(11),
			env: statetest.NewEnv(1, &peers.Set{List: []peers.Peer{{Node: "lb-2", Address: statetest.Host(12)}, {Node: "lb-3", Address: netip.MustParseAddr("10.3.0.1")}}}),
		}
		r.env.Reevaluate = func() { r.seen.Reevaluated = true }
		r.env.Changed = func(key netstate.Key) {
			r.seen.Status = r.seen.Status || key == netstate.Key{}
			r.seen.VIPStatus = r.seen.VIPStatus || key == first
		}
		r.env.SetGroup(0, state.Group{Role: state.Role{Holder: "lb-2"}})
		r.env.Update(func(v *state.View) {
			v.Pool.BGP, v.Candidacy, v.Host.Facts.Release = settingsOf(64512), election.Candidacy{Candidate: true}, "6.1"
		})
		r.a = New(r.env, Config{
			Store: r.store, SourceTo: func(netip.Addr) netip.Addr { return r.source }, Passwords: func() map[string][]byte { return nil },
			Sloppy: func() (*netstate.Sloppy, bool) { return nil, true },
			Start: func(_ context.Context, id bgp.Identity, _ func()) (Speaker, error) {
				r.seen.Sessions = append(r.seen.Sessions, fmt.Sprint("start in AS ", id.ASN))
				return r, nil
			},
		})
		go r.a.Run(t.Context())
		scenario(t, r)
	})
}

func settingsOf(asn uint32) *bgp.Settings {
	return &bgp.Settings{ASN: asn, Peers: []bgp.Peer{{Name: "router", Address: routerAddress, ASN: 64500}}}
}

// recheck returns what happens in the second after a call of Recheck.
func (r *router) recheck(vips ...netstate.Key) observed {
	r.seen = observed{}
	r.a.Recheck(vips...)
	statetest.Advance(time.Second)
	r.seen.Routes = len(r.metrics)
	return r.seen
}

func (r *router) expect(when string, want observed, vips ...netstate.Key) {
	r.t.Helper()
	if diff := cmp.Diff(want, r.recheck(vips...)); diff != "" {
		r.t.Errorf("%s (-want +got):\n%s", when, diff)
	}
}

var (
	connected    = observed{Sessions: []string{"start in AS 64512"}, Routes: 1, Status: true, VIPStatus: true, Reevaluated: true}
	disconnected = observed{Sessions: []string{"close"}, Status: true, VIPStatus: true, Reevaluated: true}
)

func TestSessionsFollowThePool(t *testing.T) {
	withRouter(t, func(t *testing.T, r *router) {
		r.expect("at the start", connected)
		r.expect("without a change", observed{Routes: 1})
		r.store[second] = plantest.Plan(second, server)
		r.expect("with a new VIP", observed{Routes: 2, Status: true}, second)
		delete(r.store, second)
		r.err = errors.ErrUnsupported
		r.expect("while the withdrawal fails", observed{Routes: 2, Status: true}, second)
		r.err = nil
		r.expect("after the retry", observed{Routes: 1})

		r.source = statetest.Host(99)
		r.expect("with another source address, which would restart the session", observed{Routes: 1})
		r.down = true
		r.expect("after the session has ended", observed{Routes: 1, Status: true, VIPStatus: true, Reevaluated: true})
		r.recheck()
		if got := r.neighbors[0].Source; got != r.source {
			t.Errorf("the next session has the source %s, want %s", got, r.source)
		}

		r.env.Update(func(v *state.View) { v.Pool.BGP = settingsOf(64513) })
		r.expect("in another AS", observed{Sessions: []string{"close", "start in AS 64513"}, Routes: 1})
		r.env.Update(func(v *state.View) { v.Pool.BGP = nil })
		r.expect("without BGP", disconnected)
		r.env.Update(func(v *state.View) { v.Pool.BGP = &bgp.Settings{ASN: 64512} })
		r.expect("with BGP, but without a peer for this node", connected)
	})
}

func TestWhenADirectorHasNoSession(t *testing.T) {
	role := func(role state.Role) func(*state.Env) {
		return func(env *state.Env) { env.SetGroup(0, state.Group{Role: role}) }
	}
	view := func(change func(*state.View)) func(*state.Env) { return func(env *state.Env) { env.Update(change) } }
	remoteLeader := role(state.Role{Holder: "lb-3"})
	racks := view(func(v *state.View) { v.Pool.BGP = settingsOf(64512); v.Pool.BGP.Racks = true })
	for name, tc := range map[string]struct {
		changes      []func(*state.Env)
		routes       int
		remoteLeader string
	}{
		"the leader is on another network": {changes: []func(*state.Env){remoteLeader}, remoteLeader: "lb-3"},
		"its Lease then becomes vacant":    {changes: []func(*state.Env){remoteLeader, role(state.Role{})}, remoteLeader: "lb-3"},
		"a neighbor then takes over":       {changes: []func(*state.Env){remoteLeader, role(state.Role{Holder: "lb-2"})}, routes: 1},
		"this director then takes over":    {changes: []func(*state.Env){remoteLeader, role(state.Role{Leader: true, Holder: "lb-3"})}, routes: 1},
		"the pool has racks":               {changes: []func(*state.Env){remoteLeader, racks}, routes: 1},
		"the link has no address":          {changes: []func(*state.Env){view(func(v *state.View) { v.Links = []state.Link{{Interface: "eth0"}} })}},
		"the node has not been examined":   {changes: []func(*state.Env){view(func(v *state.View) { v.Host.Facts.Release = "" })}},
	} {
		withRouter(t, func(t *testing.T, r *router) {
			got := r.recheck()
			for _, change := range tc.changes {
				change(r.env)
				got = r.recheck()
			}
			if status := r.a.Status(); got.Routes != tc.routes || status.RemoteLeader != tc.remoteLeader || status.Started != (tc.routes > 0) {
				t.Errorf("%s: %d routes and %+v, want %d and the remote leader %q", name, got.Routes, status, tc.routes, tc.remoteLeader)
			}
		})
	}
}

func TestDrainWaitsOnlyIfRoutersSendTraffic(t *testing.T) {
	for _, established := range []bool{true, false} {
		withRouter(t, func(t *testing.T, r *router) {
			r.down = !established
			r.recheck()
			waited := r.a.Drain(t.Context())
			synctest.Wait()
			if metric := r.metrics[netip.PrefixFrom(first.Addr, 32)]; waited != established || metric < lastResort || r.a.Status().Penalty != "is stopping" {
				t.Errorf("with a session: %t; Drain = %t, the metric is %d, and the director %q", established, waited, metric, r.a.Status().Penalty)
			}
		})
	}
}

func TestMissingSessionImpairsOnlyAPoolWithGateways(t *testing.T) {
	gateways := []netip.Addr{statetest.Host(254)}
	for name, tc := range map[string]struct {
		gateways   []netip.Addr
		down, want bool
	}{
		"gateways and no session": {gateways: gateways, down: true, want: true},
		"gateways and a session":  {gateways: gateways},
		"no gateway":              {down: true},
	} {
		withRouter(t, func(t *testing.T, r *router) {
			r.down = tc.down
			r.env.Update(func(v *state.View) { v.Pool.Gateways = tc.gateways })
			if r.recheck(); r.a.Status().LacksSession != tc.want {
				t.Errorf("%s: LacksSession = %t, want %t", name, !tc.want, tc.want)
			}
		})
	}
}

func TestPeerWithoutAnAddressIsTheDefaultGatewayOfTheLink(t *testing.T) {
	withRouter(t, func(t *testing.T, r *router) {
		r.env.Update(func(v *state.View) {
			v.Pool.BGP = &bgp.Settings{Peers: []bgp.Peer{{Name: "router"}}}
			v.Host.Facts.DefaultRoutes = []routetable.Reach{
				{Link: "eth1", Gateway: netip.MustParseAddr("10.0.0.1")},
				{Link: "eth0", Gateway: netip.MustParseAddr("fe80::1")},
				{Link: "eth0", Gateway: routerAddress},
				{Link: "eth0", Gateway: routerAddress.Next()},
			}
		})
		if r.recheck(); len(r.neighbors) != 1 || r.neighbors[0].Address != routerAddress {
			t.Errorf("neighbors = %+v, want only %s", r.neighbors, routerAddress)
		}
	})
}

func TestDampedRouteIsReportedUntilItReturns(t *testing.T) {
	withRouter(t, func(t *testing.T, r *router) {
		r.env.Update(func(v *state.View) { v.Pool.BGP = settingsOf(64512); v.Pool.BGP.Withdraw = true })
		r.recheck()
		for range 2 {
			r.store[first] = plantest.Plan(first, server)
			r.recheck(first)
			r.store[first] = plantest.Plan(first)
			r.expect("just after the last server has failed", observed{Routes: 1}, first)
			statetest.Advance(withdrawDelay)
			r.expect("after the delay", observed{Status: true})
		}
		r.store[first] = plantest.Plan(first, server)
		r.expect("after the second recovery", observed{Status: true, VIPStatus: true}, first)
		if !r.a.Status().Damped[first.Addr] {
			t.Error("the status does not explain the missing route")
		}
		statetest.Advance(minHold)
		r.expect("after the hold time", observed{Routes: 1, Status: true, VIPStatus: true})
	})
}

func TestStatusReportsTheRoutePolicy(t *testing.T) {
	for name, tc := range map[string]struct {
		settings bgp.Settings
		want     bool
	}{
		"no policy":   {},
		"withdrawals": {settings: bgp.Settings{Withdraw: true}, want: true},
		"racks":       {settings: bgp.Settings{Racks: true}, want: true},
		"ranges":      {settings: bgp.Settings{Ranges: []bgp.Range{{}}}, want: true},
	} {
		withRouter(t, func(t *testing.T, r *router) {
			r.env.Update(func(v *state.View) { v.Pool.BGP = &tc.settings })
			r.recheck()
			if status := r.a.Status(); status.HasPolicy != tc.want {
				t.Errorf("%s: HasPolicy = %t, want %t", name, status.HasPolicy, tc.want)
			}
		})
	}
}

func TestWhichVIPsAPeerCarries(t *testing.T) {
	status := Status{Peers: []PeerStatus{{Name: "router", Session: bgp.Session{Families: bgp.IPv4}}}}
	others := bgp.Export{Peers: []string{"other"}}
	for name, tc := range map[string]struct {
		vip    netip.Addr
		policy bgp.Range
		want   bool
	}{
		"a host route":                {vip: first.Addr, want: true},
		"a family without a session":  {vip: netip.MustParseAddr("2001:db8::1")},
		"host routes for other peers": {vip: first.Addr, policy: bgp.Range{Hosts: others}},
		"only an aggregate":           {vip: first.Addr, policy: bgp.Range{Hosts: others, Length4: 24}, want: true},
		"both for other peers":        {vip: first.Addr, policy: bgp.Range{Hosts: others, Length4: 24, Aggregates: others}},
	} {
		if got := status.Carries(tc.vip, &tc.policy); got != tc.want {
			t.Errorf("%s: Carries = %t, want %t", name, got, tc.want)
		}
	}
}
