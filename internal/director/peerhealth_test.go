package director

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// withUnknownHealth adds checks that never produce a result.
func withUnknownHealth(d plan.Desired) plan.Desired {
	for key := range d.State.Destinations {
		d.Checks[key] = []plan.Check{{Probe: health.Probe{
			Target:   health.Target{Type: "unknown", Addr: key.Addr, Port: 80},
			Schedule: health.Schedule{Interval: time.Second, Timeout: time.Second, RetryInterval: time.Second, FailureThreshold: 1000, SuccessThreshold: 1},
		}}}
	}
	return d
}

// reportLeader makes lb-2 claim group 0 and report the servers in the bitmap down as down.
func (w *fakeGossip) reportLeader(p *process, d plan.Desired, down string) {
	report := programmer.HealthReportsIn(d, d.State, plan.Memory{})[0]
	report.Down = down
	now := p.current().env.Clock.Now()
	w.set(func(w *fakeGossip) {
		w.view = gossip.View{Members: []gossip.Member{{
			Node: "lb-2", Liveness: statetest.Alive, LastSeen: now,
			State: gossip.State{Candidacy: liveness.Candidacy{Candidate: true}, Claims: []gossip.Claim{{Epoch: 1, Confirmed: true}}},
		}}}
		w.received = map[string]map[gossip.Service]gossip.ReceivedReport{"lb-2": {report.Service: {HealthReport: report, At: now}}}
	})
	w.cfg.Changed()
}

// wantTable checks which servers of vip1 receive new connections.
func wantTable(t *testing.T, when string, n *fakeNode, want ...netip.Addr) {
	t.Helper()
	var got []netip.Addr
	for _, server := range []netip.Addr{rs1, rs2} {
		if n.fake.State().Destinations[plantest.Destination(vip1, server)].Weight > 0 {
			got = append(got, server)
		}
	}
	if diff := cmp.Diff(want, got, addr); diff != "" {
		t.Errorf("%s: servers with weight (-want +got):\n%s", when, diff)
	}
}

func TestStandbyFollowsLeaderHealthUntilTakeover(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, w := &fakeLeases{}, &fakeGossip{}
		other := start(t, "lb-2", newNode(12), l, t.TempDir())
		other.Join(pool())
		other.SetPeers(peers.Rank{}, nil)
		other.planBy("mh", vip1)
		advance(5 * time.Second)

		p := startGossipingMember(t, w, l, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.SetPeers(peers.Rank{}, []peers.Peer{lb2()})
		d := plantest.ScheduledBy("mh", vip1, rs1, rs2)
		// rs2 is down locally, and up for the leader.
		d.Unready = map[netstate.DestinationKey]string{plantest.Destination(vip1, rs2): "its pod is not ready"}
		p.Plans.Program(d)
		p.Synced("default")
		advance(5 * time.Second)
		if p.leads(0) {
			t.Fatal("it is active")
		}
		wantTable(t, "on its own", p.node, rs1)
		if len(w.reports) != 0 {
			t.Errorf("a standby published %v", w.reports)
		}
		w.reportLeader(p, d, "\x01")
		advance(time.Second)
		wantTable(t, "with the leader's report", p.node, rs2)
		advance(gossip.ReportTTL - 2*time.Second)
		wantTable(t, "with the leader's last report", p.node, rs2)
		advance(3 * time.Second)
		wantTable(t, "after the report expired", p.node, rs1)
		w.reportLeader(p, d, "\x03")
		advance(time.Second)
		wantTable(t, "with all servers down for the leader", p.node)

		w.reportLeader(p, d, "\x01")
		other.stop()
		advance(time.Second)
		if !p.leads(0) {
			t.Fatalf("it has not taken over: %+v", p.Status())
		}
		wantTable(t, "after the takeover", p.node, rs1)
		if len(w.reports) != 1 || w.reports[0].Down != "\x02" {
			t.Errorf("published %+v, want rs2 down", w.reports)
		}
	})
}

func TestSuccessorWithoutResultsUsesPredecessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, w := &fakeLeases{}, &fakeGossip{}
		other := start(t, "lb-2", newNode(12), l, t.TempDir())
		other.Join(pool())
		other.SetPeers(peers.Rank{}, nil)
		other.planBy("mh", vip1)
		advance(5 * time.Second)
		p := startGossipingMember(t, w, l, t.TempDir())
		p.SetGossipKeys([][]byte{keylist.NewKey()})
		p.SetPeers(peers.Rank{}, []peers.Peer{lb2()})
		d := withUnknownHealth(plantest.ScheduledBy("mh", vip1, rs1, rs2))
		p.Plans.Program(d)
		p.Synced("default")
		advance(healthTimeout + time.Second)
		wantTable(t, "on its own", p.node)
		w.reportLeader(p, d, "\x01")
		advance(time.Second)
		wantTable(t, "with the leader's report", p.node, rs2)
		other.stop()
		advance(time.Second)
		if !p.leads(0) {
			t.Fatalf("it has not taken over: %+v", p.Status())
		}
		wantTable(t, "after the takeover", p.node, rs2)
		// Without a result a server keeps its weight, as it does after a restart.
		advance(gossip.ReportTTL)
		wantTable(t, "after the report expired", p.node, rs2)
	})
}
