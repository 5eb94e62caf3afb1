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
)

// table is what a kernel holds of a plan, and what one director found.
type table struct {
	have     netstate.Observation
	verdicts map[netip.Addr]health.Status
}

// pass has the director bring the kernel to the plan, as a Worker does.
func (k *table) pass(desired plan.Desired, heard func(plan.Desired) PeerVerdicts) {
	w := &Worker{verdicts: func(p health.Probe) health.Status { return k.verdicts[p.Target.Addr] }, heard: heard}
	want, _, _ := plan.Evaluate(w.agreed(desired), k.have, w.verdicts, plan.Memory{}, time.Unix(1000, 0))
	k.have = netstate.Observation{State: want}
}

// TestTablesAgreeWhateverEachDirectorFinds has an active director tell a standby of
// its servers again and again, while each finds what it finds.
func TestTablesAgreeWhateverEachDirectorFinds(t *testing.T) {
	verdict := rapid.SampledFrom([]health.Status{health.Unknown, health.Up, health.Down})
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 20).Draw(t, "servers")
		var servers []netip.Addr
		for i := range n {
			servers = append(servers, netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)}))
		}
		policy := plan.Policy{
			DrainTimeout: usualDrain, Scale: 1, Quorum: uint64(rapid.IntRange(1, 100*n).Draw(t, "quorum")),
			Sorry: rapid.SampledFrom([]netip.Addr{{}, rs1}).Draw(t, "sorry"),
		}
		d := checked(policy, servers...)
		d.State.Services[webOf(vip1)] = netstate.Service{Scheduler: "mh"}
		fast := rapid.Permutation(servers).Draw(t, "order")[0]
		d.State.Destinations[destinationOf(vip1, fast)] = netstate.Destination{Method: netstate.DR, Weight: rapid.Uint32Range(0, 3).Draw(t, "weight")}
		var active, standby table
		for range rapid.IntRange(1, 5).Draw(t, "turns") {
			for _, k := range []*table{&active, &standby} {
				k.verdicts = map[netip.Addr]health.Status{}
				for _, server := range servers {
					k.verdicts[server] = verdict.Draw(t, "verdict")
				}
			}
			active.pass(d, nil)
			said := map[gossip.Service]gossip.HealthReport{}
			for _, v := range HealthReportsIn(d, active.have.State) {
				said[v.Service] = v
			}
			standby.pass(d, func(d plan.Desired) PeerVerdicts {
				return PeerVerdicts{Statuses: Understand(d, func(s gossip.Service) (gossip.HealthReport, bool) { v, ok := said[s]; return v, ok })}
			})
			if diff := cmp.Diff(active.have.Destinations, standby.have.Destinations, addr); diff != "" {
				t.Fatalf("the tables (-active +standby):\n%s", diff)
			}
		}
	})
}

func TestWhatIsSaidOfOtherServersIsNotUnderstood(t *testing.T) {
	said := HealthReportsIn(scheduledBy("mh", vip1, rs1, rs2), scheduledBy("mh", vip1, rs1).State)
	if len(said) != 1 || said[0].Down != "\x02" {
		t.Fatalf("it says %+v, want that the second is down", said)
	}
	hear := func(gossip.Service) (gossip.HealthReport, bool) { return said[0], true }
	want := map[netstate.DestinationKey]health.Status{destinationOf(vip1, rs1): health.Up, destinationOf(vip1, rs2): health.Down}
	if got := Understand(scheduledBy("mh", vip1, rs2, rs1), hear); !maps.Equal(want, got) {
		t.Errorf("%v is understood, want %v", got, want)
	}
	for name, d := range map[string]plan.Desired{
		"a server less":      scheduledBy("mh", vip1, rs1),
		"another server":     scheduledBy("mh", vip1, rs1, netip.MustParseAddr("192.168.11.139")),
		"another scheduler":  scheduledBy("wrr", vip1, rs1, rs2),
		"no server and plan": {},
	} {
		if got := Understand(d, hear); len(got) != 0 {
			t.Errorf("%s: %v is understood", name, got)
		}
	}
	if got := HealthReportsIn(scheduledBy("wrr", vip1, rs1), scheduledBy("wrr", vip1, rs1).State); got != nil {
		t.Errorf("%+v is said of a table that nobody has to share", got)
	}
	if got := HealthReportsIn(scheduledBy("mh", vip1, rs1), netstate.New()); got != nil {
		t.Errorf("%+v is said of a service that is not there", got)
	}
}

// TestTheHashOfServersIsTheSameInEveryVersion holds because directors are updated one
// after the other.
func TestTheHashOfServersIsTheSameInEveryVersion(t *testing.T) {
	if got := rosters(scheduledBy("mh", vip1, rs2, rs1))[webOf(vip1)].hash(); got != 0xf0be7b5b6aeed486 {
		t.Errorf("hash() = %#x", got)
	}
}
