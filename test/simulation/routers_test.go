package simulation

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/simulation"
)

// TestRouters covers the partitions in which a director keeps some reference hosts, so that only the router shows
// where the clients are.
func TestRouters(t *testing.T) {
	runOnPair(t, "a standby is cut off with a worker, and the API server fails later", separatesStandby)
	runOnPair(t, "a preferred director is cut off with a worker, and both restart", separatesPreferredDirector)
	runOnPair(t, "the router fails for all directors", stopsRouter)
	runOnPair(t, "the holder and the router fail without gossip and the API server", losesEverythingElse)
	run(t, "a route is obsolete while gossip is blocked", simulation.Options{Gateway: simulation.ObsoleteGateway}, blocksGossipWithObsoleteRoute)
}

// separatesStandby expects the standby to remember that the holder renewed its Lease with a router.
func separatesStandby(t *testing.T, p *pool, _, standby *node) {
	p.WantStableRoles(t, func() {
		heal := p.Separate(standby.Host, p.Workers[0])
		time.Sleep(electionBound)
		startAPI := p.StopAPI()
		time.Sleep(partitionBound)
		startAPI()
		time.Sleep(leaseDuration)
		heal()
		p.AwaitSettled(t)
	})
}

// separatesPreferredDirector restarts the holder, which then has no reason to refuse a request from the other side.
func separatesPreferredDirector(t *testing.T, p *pool, preferred, other *node) {
	preferred.Rerank(prefer)
	var heal func()
	p.WantShortOutage(t, takeoverBound, func() {
		heal = p.Separate(preferred.Host, p.Workers[0])
		p.AwaitActive(t, takeoverBound, other)
	})
	wantNoActivation(t, p, preferred, func() {
		time.Sleep(partitionBound)
		preferred.Crash()
		other.Crash()
		time.Sleep(time.Minute)
	})
	p.WantOnlyAnnouncer(t, other)
	p.WantNoLoss(t, func() {
		heal()
		// It stays impaired for a minute, because it has lost the real servers.
		p.AwaitActive(t, time.Minute+partitionBound, preferred)
	})
}

func stopsRouter(t *testing.T, p *pool, _, _ *node) {
	p.WantStableRoles(t, func() {
		heal := p.Separate(p.Router)
		time.Sleep(time.Minute)
		heal()
	})
}

// losesEverythingElse leaves the standby with renewals that it saw while only gossip was blocked. They do not show
// that it is cut off.
func losesEverythingElse(t *testing.T, p *pool, active, standby *node) {
	healGossip := standby.Cut(simulation.Gossip)
	time.Sleep(partitionBound)
	startAPI := p.StopAPI()
	healRouter := p.Separate(p.Router)
	var boot func()
	p.WantShortOutage(t, electionBound, func() {
		boot = active.PowerOff()
		simulation.Eventually(t, electionBound, "the standby announces", standby.Announces)
	})
	healRouter()
	healGossip()
	startAPI()
	boot()
	active.Start()
	time.Sleep(partitionBound) // The router has missed the first announcements.
}

// blocksGossipWithObsoleteRoute expects no change, because the directors answer each other's probes. The standby
// has a working router.
func blocksGossipWithObsoleteRoute(t *testing.T, p *pool, active, standby *node) {
	standby.Stop()
	standby.SetGateway(simulation.RouterGateway)
	standby.Start()
	p.AwaitSettled(t)
	blocksGossip(t, p, active, standby)
}
