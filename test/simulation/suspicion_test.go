package simulation

import (
	"slices"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/hack/simulation"
	"github.com/lvs-operator/lvs-operator/hack/simulation/lan"
)

func TestFalseSuspicion(t *testing.T) {
	runOnPair(t, "5% packet loss moves nothing", func(t *testing.T, p *pool, active, standby *node) {
		p.WantStableRoles(t, func() {
			defer p.LAN.Lose(0.05, active.Host, standby.Host)()
			time.Sleep(90 * time.Second)
		})
	})
	runOnPair(t, "a delay of 20 ms moves nothing", func(t *testing.T, p *pool, _, _ *node) {
		p.WantStableRoles(t, func() {
			p.LAN.SetDelay(20 * time.Millisecond)
			time.Sleep(30 * time.Second)
			p.LAN.SetDelay(0)
			time.Sleep(time.Second)
		})
	})
	runOnPair(t, "the holder announces again if the standby's write fails", failsStandbysWrite)
}

func failsStandbysWrite(t *testing.T, p *pool, active, standby *node) {
	// The standby keeps its watch, but cannot send a request.
	defer standby.Cut(simulation.APIRequests)()
	// The holder misses the standby's announcements, and the standby hears nothing from the holder for a moment.
	defer p.LAN.Drop(func(from, to *lan.Host, traffic lan.Traffic) bool {
		return from == standby.Host && to == active.Host && traffic == lan.ARP
	})()
	transitions := p.Transitions(func() {
		heal := active.Cut(simulation.Outbound)
		time.Sleep(500 * time.Millisecond)
		heal()
		time.Sleep(takeoverBound)
	})
	anticipated := func(t robustness.Transition) bool { return t.Director == standby.Name && t.Reason == "HolderDead" }
	if !slices.ContainsFunc(transitions, anticipated) || p.Holder() != active {
		t.Fatalf("want an announcement without the Lease, got the transitions %v", transitions)
	}
	p.WantOnlyAnnouncer(t, active)
}
