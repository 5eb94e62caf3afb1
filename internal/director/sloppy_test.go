package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// planBy delivers one VIP with a scheduler.
func (p *process) planBy(scheduler string, key netstate.Key) {
	p.mu.Lock()
	p.desired[key] = struct{}{}
	p.mu.Unlock()
	p.Plans.Program(plantest.ScheduledBy(scheduler, key, rs1, rs2))
	p.Synced("default")
}

func wantSloppy(t *testing.T, when string, n *fakeNode, want bool) {
	t.Helper()
	prepared, _ := n.fake.Node()
	if got := prepared.Sloppy != nil && prepared.Sloppy.TCP; got != want {
		t.Errorf("%s: sloppy TCP is %t, want %t", when, got, want)
	}
}

func TestSloppyModeFollowsStatelessSchedulers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir())
		p.Join(pool())
		p.planBy("wrr", vip1)
		advance(5 * time.Second)
		wantSloppy(t, "with only wrr", p.node, false)
		p.planBy("mh", vip2)
		advance(time.Second)
		wantSloppy(t, "with mh too, and no previous director", p.node, true)
		p.planBy("wrr", vip2)
		advance(time.Second)
		wantSloppy(t, "after the last mh service is removed", p.node, false)
	})
}

// A pending change of the sloppy mode must not shorten the retry interval.
func TestUnpreparableNodeKeepsRetryInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setIPVS(false)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		p.Join(pool())
		advance(time.Second)
		p.planBy("mh", vip1)
		prepared := n.countPrepares()
		advance(time.Minute)
		if tries := prepared(); tries < 10 || tries > 14 {
			t.Errorf("tried %d times in a minute, want once in %s", tries, uplink.RetryInterval)
		}
	})
}

// handedOver returns lb-2 after it has taken over from lb-1.
func handedOver(t *testing.T, schedulers map[netstate.Key]string) (*process, *fakeNode) {
	t.Helper()
	l := &fakeLeases{}
	n1, n2 := newNode(11), newNode(12)
	one := start(t, "lb-1", n1, l, t.TempDir())
	two := start(t, "lb-2", n2, l, t.TempDir())
	one.Join(pool())
	for key, scheduler := range schedulers {
		one.planBy(scheduler, key)
	}
	advance(5 * time.Second)
	two.Join(pool())
	for key, scheduler := range schedulers {
		two.planBy(scheduler, key)
	}
	knownTo(one, lb2())
	knownTo(two, lb1())
	advance(15 * time.Second)
	one.stop()
	advance(5 * time.Second)
	if l.holder() != "lb-2" {
		t.Fatalf("holder %q, want lb-2", l.holder())
	}
	return two, n2
}

func TestMixedSchedulersPreferRelay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, n2 := handedOver(t, map[netstate.Key]string{vip1: "wrr", vip2: "mh"})
		wantRelay(t, "after a handover", n2, first4)
		wantSloppy(t, "while the previous director is up", n2, false)
		n2.setDown(first4)
		advance(2*handoff.ProbeInterval + 2*evaluateInterval)
		wantRelay(t, "after its node is down", n2)
		wantSloppy(t, "after its node is down", n2, true)
		if n2.gap {
			t.Error("the relay ended before sloppy mode was on, which resets the connections of mh")
		}
	})
}

func TestOnlyMHEnablesSloppyModeImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		two, n2 := handedOver(t, map[netstate.Key]string{vip1: "mh"})
		wantSloppy(t, "after a handover", n2, true)
		two.planBy("wrr", vip2)
		advance(time.Second)
		wantSloppy(t, "with a wrr service and a previous director", n2, false)
	})
}

// IPVS would otherwise schedule, by wrr, connections that the previous director knows.
func TestSloppyModeOfPreviousProcessIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n1, dir := &fakeLeases{}, newNode(11), t.TempDir()
		services := map[netstate.Key]string{vip1: "wrr", vip2: "mh"}
		begin := func(name string, n *fakeNode, dir string, other peers.Peer) *process {
			p := start(t, name, n, l, dir)
			p.Join(pool())
			knownTo(p, other)
			// The node is prepared before there are any plans.
			advance(2 * time.Second)
			for key, scheduler := range services {
				p.planBy(scheduler, key)
			}
			return p
		}
		one := begin("lb-1", n1, dir, lb2())
		advance(10 * time.Second)
		wantSloppy(t, "without a previous director", n1, true)
		// A killed process releases nothing.
		l.setUnavailable(true)
		one.stop()
		l.setUnavailable(false)
		begin("lb-2", newNode(12), t.TempDir(), lb1())
		advance(15 * time.Second)
		begin("lb-1", n1, dir, lb2())
		advance(2 * evaluateInterval)
		wantRelay(t, "after a restart", n1, second4)
		wantSloppy(t, "after a restart", n1, false)
	})
}

func TestCandidacyWaitsForHealthOfMHServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := start(t, "lb-1", newNode(11), &fakeLeases{}, t.TempDir())
		p.Join(pool())
		d := plantest.ScheduledBy("mh", vip1, rs1)
		// No checker exists for this type, and the threshold keeps the status unknown.
		d.Checks[plantest.Destination(vip1, rs1)] = []plan.Check{{Probe: health.Probe{
			Target:   health.Target{Type: "unknown", Addr: rs1, Port: 80},
			Schedule: health.Schedule{Interval: time.Second, Timeout: time.Second, RetryInterval: time.Second, FailureThreshold: 1000, SuccessThreshold: 1},
		}}}
		p.Plans.Program(d)
		p.Synced("default")
		advance(3 * time.Second)
		if _, there := p.node.fake.State().Destinations[plantest.Destination(vip1, rs1)]; !there {
			t.Error("the server is not in the table")
		}
		if got := p.waiting(); got.For != WaitingForHealth {
			t.Errorf("waiting for %d (%s), want %d", got.For, got.Message, WaitingForHealth)
		}
		advance(healthTimeout)
		if got := p.waiting(); got.For != WaitingForNothing {
			t.Errorf("waiting for %d (%s) in the end", got.For, got.Message)
		}
	})
}
