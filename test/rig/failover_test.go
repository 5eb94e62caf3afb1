//go:build rig

package rig

import (
	"fmt"
	"maps"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestFailover moves the VIPs between two directors in every way that leaves their network intact
// or that the active director notices. Idle connections stay open through all scenarios.
func TestFailover(t *testing.T) {
	p := newPair(t)
	p.expireSoon(t)
	wantIdleAlive := p.holdIdle(t)
	run := func(name string, scenario func(*testing.T, pool)) {
		p.run(t, name, func(t *testing.T, p pool) {
			scenario(t, p)
			wantIdleAlive(t)
		})
	}
	run("at rest only the holder writes the Lease", renewsAtRest)
	run("the active director's pod is deleted", deletesActivePod)
	run("the active director's node is cordoned", cordonsActiveNode)
	run("the active director's node is excluded from load balancers", long(excludesActiveNode))
	run("the active director's process is killed", killsActiveProcess)
	run("both processes are killed at once", long(killsBothProcesses))
	run("both pods are replaced in turn", long(replacesBothPods))
	run("the active director cannot reach the API server", cutsActiveFromAPI)
	run("the API server is stopped for a minute", long(stopsAPIServer))
	run("the active director's process is paused", long(pausesActiveProcess))
	run("the active director's cable is unplugged", unplugsActiveCable)
}

// TestPreemption lets a node with a higher priority take over, lose power and return. It needs a
// new pair, because a group that has moved four times does not move for priority for three minutes.
func TestPreemption(t *testing.T) {
	p := newPair(t)
	wantIdleAlive := p.holdIdle(t)
	p.wantAgreement(t)
	preemptsByPriority(t, p)
	p.awaitShownActive(t, p.Holder(t, 0))
	wantIdleAlive(t)
}

func deletesActivePod(t *testing.T, p pool) {
	active, standby := p.roles(t)
	p.wantNoLoss(t, func() {
		active.Director.Replace(t)
		p.AwaitHolder(t, standby)
		p.AwaitCandidates(t)
	})
	p.stillHolds(t, standby)
}

func cordonsActiveNode(t *testing.T, p pool) {
	active, standby := p.roles(t)
	defer active.Cordon(t, false)
	p.wantNoLoss(t, func() {
		active.Cordon(t, true)
		p.AwaitHolder(t, standby)
	})
}

// excludesActiveNode expects the VIPs to move without loss, and to stay when the other node is
// excluded as well.
func excludesActiveNode(t *testing.T, p pool) {
	first, second := p.roles(t)
	// The holder loses its label first. In the other order it would hand over.
	defer first.Unlabel(t, corev1.LabelNodeExcludeBalancers)
	defer second.Unlabel(t, corev1.LabelNodeExcludeBalancers)
	p.awaitSynced(t)
	earlier := second.DirectorStatus(t).LastTransition
	p.wantNoLoss(t, func() {
		first.Label(t, corev1.LabelNodeExcludeBalancers, "")
		p.AwaitHolder(t, second)
	})
	awaitActivation(t, second, earlier, "Handover")
	p.AwaitCandidates(t) // An excluded director is still a candidate.

	second.Label(t, corev1.LabelNodeExcludeBalancers, "")
	time.Sleep(5 * time.Second)
	p.stillHolds(t, second)
}

// killsActiveProcess expects no early takeover, because the node still answers and forwards. An
// emulated kernel can miss the one probe that matters, so only two early takeovers in a row fail.
func killsActiveProcess(t *testing.T, p pool) {
	for range 2 {
		active, standby := p.roles(t)
		before := standby.Transitions(t, "HolderDead")
		p.wantNoLoss(t, func() {
			active.Director.Crash(t)
			p.AwaitCandidates(t)
		})
		if maps.Equal(before, standby.Transitions(t, "HolderDead")) {
			return
		}
		t.Logf("%s took the Lease early, although %s answers probes", standby, active)
	}
	t.Error("the Lease was taken early twice")
}

func killsBothProcesses(t *testing.T, p pool) {
	p.wantNoLoss(t, func() {
		for _, node := range p.Directors {
			node.Director.Kill(t)
		}
		for _, node := range p.Directors {
			node.Director.Start(t)
		}
		p.AwaitCandidates(t)
	})
}

func replacesBothPods(t *testing.T, p pool) {
	p.wantNoLoss(t, func() {
		for _, node := range p.Directors {
			node.Director.Replace(t)
			node.Director.AwaitReady(t)
			time.Sleep(10 * time.Second) // The DaemonSet's minReadySeconds.
		}
		p.AwaitCandidates(t)
	})
}

// cutsActiveFromAPI expects the standby to take the Lease when it expires, and the former holder to
// stop announcing when it learns of that.
func cutsActiveFromAPI(t *testing.T, p pool) {
	active, standby := p.roles(t)
	p.wantNoLoss(t, func() {
		heal := active.Cut(t, network.API)
		p.AwaitHolder(t, standby)
		active.Director.AwaitMetric(t, 40*time.Second, rigtest.ActiveSeries, 0)
		standby.Director.AwaitMetric(t, 10*time.Second, rigtest.ActiveSeries, 1)
		heal()
		p.AwaitCandidates(t)
	})
	p.stillHolds(t, standby)
}

func stopsAPIServer(t *testing.T, p pool) {
	active, _ := p.roles(t)
	open := p.Hold(t, rigtest.HTTP(webVIP), openConnections)
	wantNoFailures(t, underLoad(t, load.Timeout, func() {
		startAPI := p.StopAPI(t)
		// IPVS would expire connections that are silent for the whole minute; see idleTimeout.
		for range 3 {
			time.Sleep(20 * time.Second)
			wantAlive(t, webVIP, open)
		}
		p.wantOnlyAnnouncer(t, active)
		startAPI()
		p.AwaitCandidates(t)
	}))
	wantAlive(t, webVIP, open)
	p.stillHolds(t, active)
}

// pausesActiveProcess resumes the former holder after the takeover. It must not attract the client back.
func pausesActiveProcess(t *testing.T, p pool) {
	const neighbor = "ip neigh show " + webVIP
	active, standby := p.roles(t)
	p.wantNoLoss(t, func() {
		resume := active.Director.Pause(t)
		p.AwaitHolder(t, standby)
		awaitOutput(t, 30*time.Second, network.Client, neighbor, standby.MAC, true)
		resume()
		for range 10 {
			time.Sleep(time.Second)
			awaitOutput(t, 0, network.Client, neighbor, standby.MAC, true)
		}
		p.AwaitCandidates(t)
	})
}

// unplugsActiveCable expects a takeover that does not wait for the Lease to expire.
func unplugsActiveCable(t *testing.T, p pool) {
	active, standby := p.roles(t)
	earlier := standby.DirectorStatus(t).LastTransition
	var heal func()
	wantShortOutage(t, takeoverBound, func() {
		heal = active.Cut(t, network.Cable)
		p.AwaitHolder(t, standby)
	})
	awaitActivation(t, standby, earlier, "Handover", "HolderDead")
	p.wantNoLoss(t, func() {
		heal()
		p.AwaitCandidates(t)
	})
	p.stillHolds(t, standby)
}

func preemptsByPriority(t *testing.T, p pool) {
	const label = "example.com/preferred"
	other, preferred := p.roles(t)
	preferred.Label(t, label, "true")
	p.wantNoLoss(t, func() {
		p.PatchPool(t, fmt.Sprintf(`{"spec":{"election":{"priorities":[{"nodeSelector":{"matchLabels":{%q:"true"}},"priority":100}],"preemption":{"delay":"5s"}}}}`, label))
		p.AwaitHolder(t, preferred)
	})
	p.cutPower(t, preferred, other)
	// The node returns with an empty kernel, and must learn of all connections before it preempts.
	p.PatchPool(t, fmt.Sprintf(`{"spec":{"election":{"preemption":{"delay":%q}}}}`, idleResync))
	p.wantNoLoss(t, func() {
		preferred.PowerOn(t)
		p.AwaitHolder(t, preferred)
		p.AwaitCandidates(t)
	})
}

// cutPower expects a takeover before the Lease expires. Open connections survive, because the
// kernel synchronized them or because mh chooses the same real server again.
func (p pool) cutPower(t *testing.T, active, standby *rigtest.Node) {
	t.Helper()
	for _, vip := range allVIPs {
		standby.AwaitRealServers(t, vip, 2)
	}
	p.awaitGossip(t, 1)
	wantAllAlive, earlier := p.holdSynced(t, allVIPs...), standby.DirectorStatus(t).LastTransition
	var others []func() load.Summary
	for _, vip := range allVIPs[1:] {
		others = append(others, rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vip), Rate: 10}))
	}
	wantShortOutage(t, takeoverBound, func() {
		active.PowerOff(t)
		p.AwaitHolder(t, standby)
	})
	for _, stop := range others {
		wantRecovery(t, stop(), takeoverBound)
	}
	wantAllAlive()
	awaitActivation(t, standby, earlier, "HolderDead")
}
