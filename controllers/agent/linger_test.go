package agent

import (
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/nodeplan"
)

func TestRemovedServiceLingersWithItsTunnel(t *testing.T) {
	vip := netip.MustParseAddr("192.0.2.1")
	with, without := nodeplan.New(), nodeplan.New()
	with.Services[netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Port: 80}], with.Tunneled[vip] = netstate.Backends{}, struct{}{}
	var tracker lingerTracker
	applied, start := without, time.Now()
	for _, step := range []struct {
		at, wantWait time.Duration
		next         nodeplan.Plan
		want         int
	}{
		{0, 0, with, 1},
		{time.Hour, maxDirectorLag, without, 1},
		{time.Hour + maxDirectorLag - time.Second, time.Second, without, 1},
		{time.Hour + maxDirectorLag, 0, without, 0},
	} {
		hop, tunneled, wait := tracker.buildTable(applied, step.next, start.Add(step.at))
		applied = step.next
		if len(hop.Delivered) != step.want || len(tunneled) != step.want || wait != step.wantWait {
			t.Errorf("at %v: update() = %v, %v, %v, want %d services and a wait of %v", step.at, hop.Delivered, tunneled, wait, step.want, step.wantWait)
		}
	}
}

func TestRangeLingersUntilAnotherServiceTakesOneOfItsPorts(t *testing.T) {
	plan := func(first, last uint16) nodeplan.Plan {
		p, key := nodeplan.New(), netstate.ServiceKey{Port: first}
		p.Services[key] = (netstate.Backends{})
		if first != last {
			p.Ports[key] = []netstate.PortRange{{First: first, Last: last}}
		}
		return p
	}
	var tracker lingerTracker
	applied := nodeplan.New()
	for i, step := range []struct {
		next             nodeplan.Plan
		services, ranges int
	}{{plan(100, 200), 1, 1}, {plan(80, 80), 2, 1}, {plan(80, 80), 2, 1}, {plan(200, 200), 2, 0}, {plan(1, 199), 2, 1}, {plan(150, 300), 1, 1}} {
		hop, _, _ := tracker.buildTable(applied, step.next, time.Time{})
		applied = step.next
		if len(hop.Delivered) != step.services || len(hop.Ports) != step.ranges {
			t.Errorf("step %d: got %v with %v, want %d services and %d ranges", i, hop.Delivered, hop.Ports, step.services, step.ranges)
		}
	}
}
