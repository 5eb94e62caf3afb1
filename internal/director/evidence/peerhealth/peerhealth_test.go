package peerhealth

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/bgp"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

func TestLeaderOf(t *testing.T) {
	member := func(node string, claims ...gossip.Claim) gossip.Member {
		return gossip.Member{Node: node, LastSeen: time.Unix(1000, 0), State: gossip.State{Claims: claims}}
	}
	newest := member("lb-5", gossip.Claim{Group: 1, Epoch: 9})
	left, relayed, unreached, dead := newest, newest, newest, newest
	left.Liveness.State = liveness.Left
	relayed.Relayed = true
	unreached.LastSeen = time.Time{}
	dead.Liveness.State = liveness.Dead
	one := member("lb-1", gossip.Claim{Group: 0, Epoch: 9}, gossip.Claim{Group: 1, Epoch: 3})
	for name, tc := range map[string]struct {
		members []gossip.Member
		want    string
	}{
		"no members":              {nil, ""},
		"one claim":               {[]gossip.Member{one}, "lb-1"},
		"claim of another group":  {[]gossip.Member{member("lb-1", gossip.Claim{Group: 0, Epoch: 9})}, ""},
		"later epoch wins":        {[]gossip.Member{one, member("lb-2", gossip.Claim{Group: 1, Epoch: 4})}, "lb-2"},
		"confirmed claim wins":    {[]gossip.Member{one, member("lb-2", gossip.Claim{Group: 1, Epoch: 3, Confirmed: true})}, "lb-2"},
		"dead member counts":      {[]gossip.Member{one, dead}, "lb-5"},
		"departed member ignored": {[]gossip.Member{one, left}, "lb-1"},
		"relayed claim ignored":   {[]gossip.Member{one, relayed}, "lb-1"},
		"unreached peer ignored":  {[]gossip.Member{one, unreached}, "lb-1"},
	} {
		if got := leaderOf(gossip.View{Members: tc.members}, 1); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

type fakeGossip struct {
	published []gossip.HealthReport
	received  map[string]map[gossip.Service]gossip.ReceivedReport
}

func (g *fakeGossip) PublishHealth(reports []gossip.HealthReport) { g.published = reports }

func (g *fakeGossip) HealthReports(node string) map[gossip.Service]gossip.ReceivedReport {
	return g.received[node]
}

type fakeWorker struct {
	reports  []gossip.HealthReport
	enqueued []netstate.Key
}

func (w *fakeWorker) HealthReports() []gossip.HealthReport { return slices.Clone(w.reports) }
func (w *fakeWorker) HealthChanged(key netstate.Key)       { w.enqueued = append(w.enqueued, key) }

func destination(group int, server byte) netstate.DestinationKey {
	service := netstate.ServiceKey{Key: netstate.Key{Addr: statetest.VIP(group, 2)}, Protocol: netstate.TCP, Port: 80}
	return netstate.DestinationKey{Service: service, Addr: statetest.Host(server), Port: 80}
}

// planOf returns the plan of a group's VIP: one mh service with two servers.
func planOf(group int) plan.Desired {
	service := destination(group, 1).Service
	d := plan.Desired{Stored: plan.Stored{Key: service.Key, State: netstate.New()}}
	d.State.Services[service] = netstate.Service{Scheduler: "mh"}
	for _, server := range []byte{1, 2} {
		d.State.Destinations[destination(group, server)] = netstate.Destination{Method: netstate.DR, Weight: 1}
	}
	return d
}

func TestDirectorPublishesOwnGroupsAndFollowsOthers(t *testing.T) {
	env := statetest.NewEnv(2, &peers.Set{Gossip: gossip.View{Members: []gossip.Member{{
		Node: "lb-2", Liveness: statetest.Alive, LastSeen: time.Now(),
		State: gossip.State{Claims: []gossip.Claim{{Group: 0, Epoch: 1}, {Group: 1, Epoch: 1}}},
	}}}})
	env.SetGroup(0, state.Group{Role: state.Role{Leader: true}})
	g, w := &fakeGossip{received: map[string]map[gossip.Service]gossip.ReceivedReport{"lb-2": {}}}, &fakeWorker{}
	for group := range 2 {
		r := programmer.HealthReportsIn(planOf(group), planOf(group).State, plan.Memory{})[0]
		w.reports = append(w.reports, r)
		r.Down = string(rune(group + 1))
		g.received["lb-2"][r.Service] = gossip.ReceivedReport{HealthReport: r, At: env.Clock.Now()}
	}
	e := New(env, g, w, w.HealthReports)
	e.Sync()
	e.Sync()
	if !slices.Equal(g.published, w.reports[:1]) || !slices.Equal(w.enqueued, []netstate.Key{planOf(1).Key}) {
		t.Errorf("published %+v and enqueued %v, want group 0 and group 1 respectively", g.published, w.enqueued)
	}
	if got := e.For(planOf(0)); len(got.Statuses) != 0 {
		t.Errorf("results for the own group = %+v, want none", got)
	}
	want := map[netstate.DestinationKey]health.Status{destination(1, 1): health.Up, destination(1, 2): health.Down}
	if got := e.For(planOf(1)); !maps.Equal(want, got.Statuses) || got.OwnFirst {
		t.Errorf("results for the other group = %+v, want %v", got, want)
	}
}

// A leader that is lost with its rack cannot report the servers of that rack as down.
func TestReportIsStaleWhileItsLeaderIsSilent(t *testing.T) {
	set := &peers.Set{Gossip: gossip.View{Members: []gossip.Member{{
		Node: "lb-2", Liveness: statetest.Alive, LastSeen: time.Unix(1000, 0), State: gossip.State{Claims: []gossip.Claim{{Group: 0, Epoch: 1}}},
	}}}}
	env, leader := statetest.NewEnv(2, set), &set.Gossip.Members[0]
	r := programmer.HealthReportsIn(planOf(0), planOf(0).State, plan.Memory{})[0]
	g := &fakeGossip{received: map[string]map[gossip.Service]gossip.ReceivedReport{"lb-2": {r.Service: {HealthReport: r, At: env.Clock.Now()}}}}
	w := &fakeWorker{}
	e := New(env, g, w, w.HealthReports)
	expect := func(when string, stale bool, reconciles int) {
		t.Helper()
		e.Sync()
		if got := e.For(planOf(0)); got.Stale != stale || len(got.Statuses) != 2 || len(w.enqueued) != reconciles {
			t.Errorf("%s: %+v after %d reconciles, want both servers and Stale %t after %d", when, got, len(w.enqueued), stale, reconciles)
		}
	}
	expect("the leader sends", false, 1)
	leader.Liveness.State = liveness.Silent
	expect("the leader of an L2 pool is silent", false, 1)
	env.Update(func(v *state.View) { v.Pool.BGP = &bgp.Settings{} })
	expect("the leader is silent", true, 2)
	leader.Liveness.State = liveness.Alive
	expect("this process stalled", true, 2)
	leader.LastSeen = leader.LastSeen.Add(time.Second)
	expect("the leader sends again", false, 3)
}
