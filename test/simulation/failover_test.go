package simulation

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/simulation"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
)

// TestFailover moves the VIP between two directors in every way that leaves their network intact or that the
// active director notices.
func TestFailover(t *testing.T) {
	runOnPair(t, "at rest only the holder writes the Lease", renewsAtRest)
	runOnPair(t, "the active director's pod is deleted", deletesActivePod)
	runOnPair(t, "the active director's node is cordoned", cordonsActiveNode)
	runOnPair(t, "the active director's node is excluded from load balancers", excludesActiveNode)
	runOnPair(t, "the active director's process is killed", killsActiveProcess)
	runOnPair(t, "both processes are killed at once", killsBothProcesses)
	runOnPair(t, "both pods are replaced in turn", replacesBothPods)
	runOnPair(t, "the active director cannot reach the API server", cutsActiveFromAPI)
	runOnPair(t, "the API server is stopped for a minute", stopsAPIServer)
	runOnPair(t, "the active director's process is paused", pausesActiveProcess)
	runOnPair(t, "the active director's cable is unplugged", unplugsActiveCable)
	runOnPair(t, "a preferred director takes over, loses power and returns", preemptsByPriority)
}

func renewsAtRest(t *testing.T, p *pool, _, _ *node) {
	const period, renewals = 20 * time.Second, 20
	first := len(p.LeaseVersions()) - 1
	p.WantStableRoles(t, func() { time.Sleep(period) })
	versions := p.LeaseVersions()[first:]
	if writes := len(versions) - 1; writes < renewals-1 || writes > renewals+1 {
		t.Errorf("the Lease was written %d times in %s, want once a second", writes, period)
	}
	for i, next := range versions[1:] {
		want := versions[i].DeepCopy()
		want.ResourceVersion, want.Spec.RenewTime = next.ResourceVersion, next.Spec.RenewTime
		if diff := cmp.Diff(want, next); diff != "" {
			t.Errorf("a write of the Lease is not a renewal (-want +got):\n%s", diff)
		}
	}
}

// wantHandover runs an event that must move the VIP to a director at once, and without loss.
func wantHandover(t *testing.T, p *pool, to *node, event func()) {
	t.Helper()
	p.WantNoLoss(t, func() {
		p.WantOneTakeover(t, func() {
			event()
			p.AwaitActive(t, takeoverBound, to)
		}, "Handover")
	})
}

func deletesActivePod(t *testing.T, p *pool, active, standby *node) {
	wantHandover(t, p, standby, active.Replace)
	p.WantNoLoss(t, func() { wantSettledOn(t, p, standby) })
}

func cordonsActiveNode(t *testing.T, p *pool, active, standby *node) {
	wantHandover(t, p, standby, func() { active.Cordon(true) })
}

// excludesActiveNode expects the VIP to stay when the other node is excluded as well.
func excludesActiveNode(t *testing.T, p *pool, first, second *node) {
	exclude := func(r *peers.Rank) { r.Excluded = true }
	wantHandover(t, p, second, func() { first.Rerank(exclude) })
	p.AwaitSettled(t) // An excluded director is still a candidate.
	p.WantStableRoles(t, func() {
		second.Rerank(exclude)
		time.Sleep(5 * time.Second)
	})
}

// killsActiveProcess expects no early takeover, because the node still answers and forwards.
func killsActiveProcess(t *testing.T, p *pool, active, standby *node) {
	p.WantNoLoss(t, func() {
		wantNoActivation(t, p, standby, func() {
			active.Crash()
			p.AwaitSettled(t)
		})
		p.WantOneTakeover(t, func() {
			active.Kill()
			p.AwaitActive(t, leaseDuration+takeoverBound, standby)
		}, "Expired")
	})
	active.Start()
}

// killsBothProcesses lasts until the client has had to resolve the VIP from the kernel.
func killsBothProcesses(t *testing.T, p *pool, active, standby *node) {
	p.WantNoLoss(t, func() {
		active.Kill()
		standby.Kill()
		time.Sleep(10 * time.Second)
		active.Start()
		standby.Start()
		p.AwaitSettled(t)
	})
}

func replacesBothPods(t *testing.T, p *pool, _, _ *node) {
	p.WantNoLoss(t, func() {
		for _, n := range p.Directors {
			n.Replace()
			simulation.Eventually(t, electionBound, n.Name+" is ready", n.Ready)
			time.Sleep(10 * time.Second) // The DaemonSet's minReadySeconds.
		}
		p.AwaitSettled(t)
	})
}

// cutsActiveFromAPI expects the standby to take the Lease when it expires, and the former holder to stop
// announcing when it learns of that.
func cutsActiveFromAPI(t *testing.T, p *pool, active, standby *node) {
	p.WantNoLoss(t, func() {
		heal := active.Cut(simulation.API)
		p.AwaitActive(t, leaseDuration+takeoverBound, standby)
		time.Sleep(takeoverBound)
		p.WantOnlyAnnouncer(t, standby)
		heal()
		wantSettledOn(t, p, standby)
	})
}

func stopsAPIServer(t *testing.T, p *pool, active, _ *node) {
	p.WantNoLoss(t, func() {
		p.WantStableRoles(t, func() {
			startAPI := p.StopAPI()
			time.Sleep(time.Minute)
			p.WantOnlyAnnouncer(t, active)
			startAPI()
			time.Sleep(2 * leaseDuration)
		})
	})
}

// pausesActiveProcess resumes the former holder after the takeover. It must not attract the clients back, also not by
// answering a request that has waited in its socket.
func pausesActiveProcess(t *testing.T, p *pool, active, standby *node) {
	p.WantNoLoss(t, func() {
		resume := active.Pause()
		asker := p.Workers[0]
		asker.Resolve(simulation.VIP)
		p.AwaitActive(t, leaseDuration+takeoverBound, standby)
		time.Sleep(takeoverBound)
		resume()
		for range 200 {
			p.WantNeighborEntries(t, standby)
			if got := asker.Neighbor(simulation.VIP); got != standby.Host {
				t.Fatalf("the neighbor entry of %s points to %v, want %s", asker, got, standby)
			}
			time.Sleep(50 * time.Millisecond)
		}
		wantSettledOn(t, p, standby)
	})
}

// unplugsActiveCable expects a takeover that does not wait for the Lease to expire.
func unplugsActiveCable(t *testing.T, p *pool, active, standby *node) {
	var heal func()
	outage := p.Outage(func() {
		p.WantOneTakeover(t, func() {
			heal = active.Cut(simulation.Cable)
			p.AwaitActive(t, takeoverBound, standby)
		}, "Handover", "HolderDead")
	})
	// The handover can be over before the client's next request.
	if outage > takeoverBound {
		t.Errorf("requests failed for %s, want at most %s", outage, takeoverBound)
	}
	p.WantNoLoss(t, func() {
		heal()
		wantSettledOn(t, p, standby)
	})
}

func prefer(r *peers.Rank) { r.Priority = 100 }

func preemptsByPriority(t *testing.T, p *pool, other, preferred *node) {
	// The director must first become a candidate, and receive the connections.
	const preemptionBound = 20 * time.Second
	p.WantNoLoss(t, func() {
		preferred.Rerank(prefer)
		p.AwaitActive(t, preemptionBound, preferred)
	})
	var boot func()
	p.WantShortOutage(t, takeoverBound, func() {
		p.WantOneTakeover(t, func() {
			boot = preferred.PowerOff()
			p.AwaitActive(t, takeoverBound, other)
		}, "HolderDead")
	})
	p.WantNoLoss(t, func() {
		boot()
		preferred.Start()
		p.AwaitActive(t, preemptionBound, preferred)
	})
}
