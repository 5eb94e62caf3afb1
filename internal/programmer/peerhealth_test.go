package programmer

import (
	"maps"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// table is one director's kernel state and check results.
type table struct {
	have     netstate.Observation
	statuses map[netip.Addr]health.Status
}

// reconcile applies the plan as a Worker does.
func (k *table) reconcile(desired plan.Desired, peer PeerStatuses) {
	own := func(p health.Probe) health.Status { return k.statuses[p.Target.Addr] }
	known := plan.Health{Status: own}
	peer.addTo(&known, desired)
	want, _, _ := plan.Evaluate(desired, k.have, known, plan.Memory{}, time.Unix(1000, 0))
	k.have = netstate.Observation{State: want}
}

func TestStandbyMatchesActiveTableDespiteDifferentResults(t *testing.T) {
	status := rapid.SampledFrom([]health.Status{health.Unknown, health.Up, health.Down})
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 20).Draw(t, "servers")
		var servers []netip.Addr
		for i := range n {
			servers = append(servers, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}))
		}
		policy := plan.Policy{
			DrainTimeout: defaultDrain, Scale: 1, Quorum: uint64(rapid.IntRange(1, 100*n).Draw(t, "quorum")),
			Sorry: rapid.SampledFrom([]netip.Addr{{}, rs1}).Draw(t, "sorry"),
		}
		d := checked(policy, servers...)
		d.State.Services[plantest.Web(vip1)] = netstate.Service{Scheduler: "mh"}
		fast := rapid.Permutation(servers).Draw(t, "order")[0]
		d.State.Destinations[plantest.Destination(vip1, fast)] = netstate.Destination{Method: netstate.DR, Weight: rapid.Uint32Range(0, 3).Draw(t, "weight")}
		var active, standby table
		for range rapid.IntRange(1, 5).Draw(t, "turns") {
			for _, k := range []*table{&active, &standby} {
				k.statuses = map[netip.Addr]health.Status{}
				for _, server := range servers {
					k.statuses[server] = status.Draw(t, "status")
				}
			}
			active.reconcile(d, PeerStatuses{})
			reports := map[gossip.Service]gossip.HealthReport{}
			for _, v := range HealthReportsIn(d, active.have.State, plan.Memory{}) {
				reports[v.Service] = v
			}
			standby.reconcile(d, PeerStatuses{Statuses: PeerHealth(d, func(s gossip.Service) (gossip.HealthReport, bool) { v, ok := reports[s]; return v, ok })})
			if diff := cmp.Diff(active.have.Destinations, standby.have.Destinations, addr); diff != "" {
				t.Fatalf("the tables (-active +standby):\n%s", diff)
			}
		}
	})
}

func TestStandbyKeepsAnUncheckedServerAtTheActiveDirectorsWeight(t *testing.T) {
	d := checked(plan.Policy{DrainTimeout: defaultDrain, Scale: 1, Quorum: 1}, rs1, rs2)
	d.State.Services[plantest.Web(vip1)] = netstate.Service{Scheduler: "mh"}
	d.State.Destinations[plantest.Destination(vip1, rs1)] = netstate.Destination{Method: netstate.DR}
	var active, standby table
	active.reconcile(d, PeerStatuses{})
	report := HealthReportsIn(d, active.have.State, plan.Memory{})[0]
	standby.reconcile(d, PeerStatuses{Statuses: PeerHealth(d, func(gossip.Service) (gossip.HealthReport, bool) { return report, true })})
	want := netstate.Destination{Method: netstate.DR, LastWeight: 100}
	for name, k := range map[string]table{"active": active, "standby": standby} {
		if got := k.have.Destinations[plantest.Destination(vip1, rs2)]; got != want {
			t.Errorf("%s has %+v, want %+v", name, got, want)
		}
	}
}

func TestPeerHealthIgnoresReportsForOtherServers(t *testing.T) {
	reports := HealthReportsIn(plantest.ScheduledBy("mh", vip1, rs1, rs2), plantest.ScheduledBy("mh", vip1, rs1).State, plan.Memory{})
	if len(reports) != 1 || reports[0].Down != "\x02" {
		t.Fatalf("reports = %+v, want the second server down", reports)
	}
	reportOf := func(gossip.Service) (gossip.HealthReport, bool) { return reports[0], true }
	want := map[netstate.DestinationKey]health.Status{plantest.Destination(vip1, rs1): health.Up, plantest.Destination(vip1, rs2): health.Down}
	if got := PeerHealth(plantest.ScheduledBy("mh", vip1, rs2, rs1), reportOf); !maps.Equal(want, got) {
		t.Errorf("PeerHealth = %v, want %v", got, want)
	}
	for name, d := range map[string]plan.Desired{
		"one server fewer":  plantest.ScheduledBy("mh", vip1, rs1),
		"another server":    plantest.ScheduledBy("mh", vip1, rs1, netip.MustParseAddr("192.168.11.139")),
		"another scheduler": plantest.ScheduledBy("wrr", vip1, rs1, rs2),
		"an empty plan":     {},
	} {
		if got := PeerHealth(d, reportOf); len(got) != 0 {
			t.Errorf("%s: PeerHealth = %v, want none", name, got)
		}
	}
	if got := HealthReportsIn(plantest.ScheduledBy("wrr", vip1, rs1), plantest.ScheduledBy("wrr", vip1, rs1).State, plan.Memory{}); got != nil {
		t.Errorf("reports for wrr = %+v, want none", got)
	}
	if got := HealthReportsIn(plantest.ScheduledBy("mh", vip1, rs1), netstate.New(), plan.Memory{}); got != nil {
		t.Errorf("reports for a missing service = %+v, want none", got)
	}
}

// Directors of different versions run together during an upgrade.
func TestServerListHashIsStable(t *testing.T) {
	if got := listsOf(plantest.ScheduledBy("mh", vip1), plantest.Plan(vip1, rs2, rs1).State.Destinations)[plantest.Web(vip1)].hash(); got != 0xf0be7b5b6aeed486 {
		t.Errorf("hash() = %#x", got)
	}
}
