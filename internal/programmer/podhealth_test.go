package programmer

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

func podAddr(node, pod int) netip.Addr {
	return netip.AddrFrom4([4]byte{10, 244, byte(node), byte(pod + 1)})
}

func nodeDestination(node int) netstate.DestinationKey {
	return plantest.Destination(vip1, netip.AddrFrom4([4]byte{240, 0, 0, byte(node + 1)}))
}

// podsOnNodes returns an mh plan of checked pods that are reached through their nodes. Each
// argument lists the weights of one node's pods.
func podsOnNodes(nodes ...[]uint32) plan.Desired {
	d := plantest.ScheduledBy("mh", vip1)
	d.Delivered = map[netstate.DestinationKey]plan.Delivered{}
	for node, weights := range nodes {
		sum := netstate.Destination{Method: netstate.DR}
		for pod, weight := range weights {
			key := plantest.Destination(vip1, podAddr(node, pod))
			d.Delivered[key] = plan.Delivered{By: nodeDestination(node).Addr, Destination: netstate.Destination{Method: netstate.DR, Weight: weight}}
			d.Checks[key] = []plan.Check{{Probe: health.Probe{Target: health.Target{Type: health.TCP, Addr: key.Addr, Port: 80}}}}
			sum.Weight += weight
		}
		d.State.Destinations[nodeDestination(node)] = sum
	}
	return d
}

// podDirector is a director's IPVS table, with the results of its own checks.
type podDirector struct {
	results map[netip.Addr]health.Status
	table   netstate.State
	memory  plan.Memory
}

// sync programs the plan using the active director's reports, and returns its own.
func (p *podDirector) sync(d plan.Desired, reports []gossip.HealthReport) []gossip.HealthReport {
	own := func(probe health.Probe) health.Status { return p.results[probe.Target.Addr] }
	peer := PeerStatuses{Statuses: PeerHealth(d, func(gossip.Service) (gossip.HealthReport, bool) {
		if len(reports) == 0 {
			return gossip.HealthReport{}, false
		}
		return reports[0], true
	})}
	known := plan.Health{Status: own}
	peer.addTo(&known, d)
	p.table, p.memory, _ = plan.Evaluate(d, netstate.Observation{State: p.table}, known, p.memory, time.Unix(1000, 0))
	return HealthReportsIn(d, p.table, p.memory)
}

func TestStandbyMatchesActiveTableForDeliveredPods(t *testing.T) {
	result := rapid.SampledFrom([]health.Status{health.Unknown, health.Up, health.Down})
	rapid.Check(t, func(t *rapid.T) {
		d := podsOnNodes(rapid.SliceOfN(rapid.SliceOfN(rapid.Uint32Range(0, 3), 1, 4), 1, 4).Draw(t, "weights")...)
		var active, standby podDirector
		for range rapid.IntRange(1, 4).Draw(t, "rounds") {
			for _, p := range []*podDirector{&active, &standby} {
				p.results = map[netip.Addr]health.Status{}
				for _, pod := range listsOf(d, d.Delivered)[plantest.Web(vip1)] {
					p.results[pod.Addr] = result.Draw(t, "result")
				}
			}
			standby.sync(d, active.sync(d, nil))
			if diff := cmp.Diff(active.table.Destinations, standby.table.Destinations, addr); diff != "" {
				t.Fatalf("the tables (-active +standby):\n%s", diff)
			}
		}
	})
}

func TestStandbyFollowsNodesWithoutUsablePodHealth(t *testing.T) {
	for name, change := range map[string]func(*gossip.HealthReport){
		"the active director lists no pods":  func(v *gossip.HealthReport) { v.Pods, v.PodsDown = 0, "" },
		"the active director has other pods": func(v *gossip.HealthReport) { v.Pods++ },
	} {
		d := podsOnNodes([]uint32{1, 1}, []uint32{1, 1}, []uint32{1, 1})
		results := func(all ...health.Status) map[netip.Addr]health.Status {
			byPod := map[netip.Addr]health.Status{}
			for i, result := range all {
				byPod[podAddr(i/2, i%2)] = result
			}
			return byPod
		}
		const up, down = health.Up, health.Down
		active := podDirector{results: results(down, down, up, up, up, down)}
		standby := podDirector{results: results(up, up, down, down, up, down)}
		reports := active.sync(d, nil)
		change(&reports[0])
		standby.sync(d, reports)
		if diff := cmp.Diff(active.table.Destinations, standby.table.Destinations, addr); diff != "" {
			t.Errorf("%s: the tables (-active +standby):\n%s", name, diff)
		}
	}
}

func TestWorkerReportsWhichPodsAreDown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.setHealth(podAddr(0, 0), health.Down)
		b.setHealth(podAddr(0, 1), health.Up)
		b.Program(podsOnNodes([]uint32{1, 1}))
		synctest.Wait()
		if got := b.Store.HealthReports(); len(got) != 1 || got[0].Down != "" || got[0].PodsDown != "\x01" {
			t.Errorf("the worker reports %+v, want the node up and its first pod down", got)
		}
	})
}
