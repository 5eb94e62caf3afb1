//go:build rig

package rig

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestPartitions covers the decisions that two directors make by gossip and by probing the LAN,
// when the Lease alone is not enough.
func TestPartitions(t *testing.T) {
	p := newPair(t)
	for _, node := range p.Directors {
		node.AwaitCondition(t, v1alpha1.ConditionAnnouncementsSeen, v1alpha1.ReasonAnnouncementsSeen)
	}
	p.run(t, "the active director's LAN fails but its management network works", cutsLAN)
	p.run(t, "a firewall blocks gossip for a minute", long(blocksGossip))
	p.run(t, "the directors cannot reach each other", long(cutsPeers))
	p.run(t, "the active director reaches neither its peer nor the API server", long(cutsPeersAndAPI))
	p.run(t, "the active director has neither gossip nor the API server", long(cutsGossipAndAPI))
	p.run(t, "the active director is cut off from everything", long(cutsEverything))
	p.runWithoutAgreement(t, "the active process is killed before and during an API outage", long(killsDuringAPIOutage))
	p.runWithoutAgreement(t, "the active director loses power during an API outage", long(cutsPowerDuringAPIOutage))
	p.runWithoutAgreement(t, "all CPUs are busy for half a minute", long(starvesPair))
}

// blocksGossip expects no change, because the Lease is renewed and the holder answers probes.
func blocksGossip(t *testing.T, p pool) {
	active, _ := p.roles(t)
	p.awaitGossip(t, 1)
	p.wantStableRoles(t, func() {
		p.wantNoLoss(t, func() {
			heal := active.Cut(t, network.Gossip)
			p.awaitGossip(t, 0)
			time.Sleep(time.Minute)
			for _, node := range p.Directors {
				node.Director.AwaitMetric(t, 0, rigtest.GossipMembersSeries, 0)
			}
			heal()
			p.awaitGossip(t, 1)
		})
	})
}

// cutsPeers allows one takeover. The holder looks dead to its peer until its next renewal.
func cutsPeers(t *testing.T, p pool) {
	active, _ := p.roles(t)
	wantAllAlive, before := p.holdSynced(t, webVIP), *p.Lease(t, 0).Spec.LeaseTransitions
	wantLittleLoss(t, func() {
		heal := active.Cut(t, network.Peers)
		p.awaitGossip(t, 0)
		time.Sleep(10 * time.Second)
		if announcer, holder := p.awaitSingleAnnouncer(t), p.Holder(t, 0); announcer != holder {
			t.Errorf("%s announces, but %v holds the Lease", announcer, holder)
		}
		heal()
		p.awaitGossip(t, 1)
		p.AwaitCandidates(t)
	})
	wantAllAlive()
	if moves := *p.Lease(t, 0).Spec.LeaseTransitions - before; moves > 1 {
		t.Errorf("the Lease moved %d times, want at most once", moves)
	}
}

// cutsPeersAndAPI causes a split brain. The former holder cannot learn that it was replaced, so
// both directors announce until the partition heals.
func cutsPeersAndAPI(t *testing.T, p pool) {
	p.cutFromAPIAnd(t, network.Peers, func(successor *rigtest.Node) {
		time.Sleep(5 * time.Second)
		successor.Director.AwaitMetric(t, 0, rigtest.ActiveSeries, 1)
	})
}

// cutsGossipAndAPI lets ARP pass between the directors, so the successor's announcements make the
// former holder stop.
func cutsGossipAndAPI(t *testing.T, p pool) {
	p.cutFromAPIAnd(t, network.Gossip, func(successor *rigtest.Node) {
		if announcer := p.awaitSingleAnnouncer(t); announcer != successor {
			t.Errorf("%s announces, but %s holds the Lease", announcer, successor)
		}
	})
}

// cutFromAPIAnd partitions the active director, and calls check once the standby holds the Lease.
func (p pool) cutFromAPIAnd(t *testing.T, partition network.Partition, check func(successor *rigtest.Node)) {
	t.Helper()
	active, standby := p.roles(t)
	wantAllAlive := p.holdSynced(t, webVIP)
	wantLittleLoss(t, func() {
		heal := active.Cut(t, network.API, partition)
		p.AwaitHolder(t, standby)
		check(standby)
		heal()
		p.awaitRejoined(t, active, standby)
	})
	wantAllAlive()
}

// cutsLAN lets the holder keep renewing its Lease, so it must learn that it was replaced.
func cutsLAN(t *testing.T, p pool) {
	active, standby := p.roles(t)
	heal := p.isolate(t, active, standby, network.LAN)
	p.wantOnlyAnnouncer(t, standby)
	p.wantNoLoss(t, func() {
		heal()
		p.awaitRejoined(t, active, standby)
	})
}

// cutsEverything returns a director that still considers itself active until it learns otherwise.
func cutsEverything(t *testing.T, p pool) {
	active, standby := p.roles(t)
	heal := p.isolate(t, active, standby, network.All)
	wantLittleLoss(t, func() {
		heal()
		p.awaitRejoined(t, active, standby)
	})
}

// isolate takes the active director off the LAN, and expects an early takeover that keeps open connections.
func (p pool) isolate(t *testing.T, active, standby *rigtest.Node, partition network.Partition) (heal func()) {
	t.Helper()
	wantAllAlive, earlier := p.holdSynced(t, webVIP), standby.DirectorStatus(t).LastTransition
	wantShortOutage(t, takeoverBound, func() {
		heal = active.Cut(t, partition)
		p.AwaitHolder(t, standby)
	})
	wantAllAlive()
	awaitActivation(t, standby, earlier, "HolderDead", "Handover")
	return heal
}

// awaitRejoined waits until a director whose partition has healed could take over again. The
// successor must stay active.
func (p pool) awaitRejoined(t *testing.T, returned, successor *rigtest.Node) {
	t.Helper()
	if announcer := p.awaitSingleAnnouncer(t); announcer != successor {
		t.Errorf("%s announces after the partition healed, want %s", announcer, successor)
	}
	p.awaitGossip(t, 1)
	p.AwaitCandidates(t)
	returned.AwaitRealServers(t, webVIP, 2)
	p.stillHolds(t, successor)
}

// restoreAPI starts the API server while a director announces, and expects that director to get the
// Lease. The returned function fails the test if the Lease or the director's role changed since.
func (p pool) restoreAPI(t *testing.T, announcer *rigtest.Node, startAPI func()) (wantUnchanged func()) {
	t.Helper()
	transitions := announcer.Transitions(t)
	if len(transitions) == 0 {
		t.Fatalf("%s announces but counts no transitions", announcer)
	}
	startAPI()
	p.awaitShownActive(t, announcer)
	p.wantAgreement(t)
	term := p.term(t, 0)
	return func() {
		t.Helper()
		if !p.stillHolds(t, announcer) {
			return
		}
		if diff := cmp.Diff([]any{term, transitions}, []any{p.term(t, 0), announcer.Transitions(t)}); diff != "" {
			t.Errorf("the Lease or the transitions of %s changed after the API server returned:\n%s", announcer, diff)
		}
	}
}

// killsDuringAPIOutage expects the node to keep forwarding, and either the restarted process or the
// other director to announce.
func killsDuringAPIOutage(t *testing.T, p pool) {
	active, _ := p.roles(t)
	wantAllAlive := p.holdSynced(t, webVIP)
	wantLittleLoss(t, func() {
		active.Director.Kill(t)
		startAPI := p.StopAPI(t)
		active.Director.Start(t)
		p.awaitSingleAnnouncer(t).Director.Crash(t)
		wantUnchanged := p.restoreAPI(t, p.awaitSingleAnnouncer(t), startAPI)
		p.AwaitCandidates(t)
		time.Sleep(leaseDuration)
		wantUnchanged()
	})
	wantAllAlive()
}

// cutsPowerDuringAPIOutage expects the standby to announce provisionally, since no Lease is valid.
func cutsPowerDuringAPIOutage(t *testing.T, p pool) {
	active, standby := p.roles(t)
	standby.AwaitRealServers(t, webVIP, 2)
	p.awaitGossip(t, 1)
	wantAllAlive, before := p.holdSynced(t, webVIP), standby.Transitions(t)["Provisional"]
	startAPI := p.StopAPI(t)
	time.Sleep(leaseDuration)
	wantShortOutage(t, electionBound, func() {
		active.PowerOff(t)
		standby.Director.AwaitMetric(t, 30*time.Second, rigtest.ActiveSeries, 1)
	})
	if n := standby.Transitions(t)["Provisional"] - before; n != 1 {
		t.Errorf("%s became active provisionally %v times, want once", standby, n)
	}
	wantAllAlive()
	p.wantNoLoss(t, func() {
		wantUnchanged := p.restoreAPI(t, standby, startAPI)
		active.PowerOn(t)
		p.AwaitCandidates(t)
		active.AwaitRealServers(t, webVIP, 2)
		p.awaitGossip(t, 1)
		wantUnchanged()
	})
}

// starvesPair allows the Lease to expire, but no takeover before that. The whole guest can stall, so
// only two early takeovers in a row fail the test.
func starvesPair(t *testing.T, p pool) {
	wantAllAlive := p.holdSynced(t, webVIP)
	early := func() (counts []map[string]float64) {
		for _, node := range p.Directors {
			counts = append(counts, node.Transitions(t, "HolderDead", "Provisional", "Isolated"))
		}
		return counts
	}
	for range 2 {
		before := early()
		if sum := underLoad(t, load.Timeout, func() { burnCPU(t, 30*time.Second) }); sum.Requests == sum.Failed {
			t.Error("no request was answered")
		}
		p.AwaitCandidates(t)
		wantAllAlive()
		diff := cmp.Diff(before, early())
		if diff == "" {
			return
		}
		t.Logf("early transitions (-before +after):\n%s", diff)
	}
	t.Error("roles changed early twice")
}

// burnCPU runs four busy loops per CPU of the guest, at the priority of the directors.
func burnCPU(t *testing.T, duration time.Duration) {
	t.Helper()
	rigtest.Sh(t, "", fmt.Sprintf(`for i in $(seq %d); do sh -c 'while :; do :; done' & pids="$pids $!"; done; sleep %.0f; kill $pids`,
		4*runtime.NumCPU(), duration.Seconds()))
}
