package election

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func powerOff(_ *world, n *node, _ *group)      { n.crashNode() }
func unplug(_ *world, n *node, _ *group)        { n.host.unplugged = true }
func plugIn(_ *world, n *node, _ *group)        { n.host.unplugged = false }
func blockGossip(w *world, _ *node, _ *group)   { w.network.blocked = true }
func unblockGossip(w *world, _ *node, _ *group) { w.network.blocked = false }
func dropGossip(w *world, _ *node, _ *group)    { w.network.loss = 0.3 }
func deliverGossip(w *world, _ *node, _ *group) { w.network.loss = 0 }
func startOutage(w *world, _ *node, _ *group)   { w.setOutage(true) }
func stopOutage(w *world, _ *node, _ *group)    { w.setOutage(false) }
func cutLink(w *world, n *node, _ *group) {
	w.network.partition(n, w.nodes[w.rand.IntN(len(w.nodes))], false)
}

func cutGossip(w *world, n *node, _ *group) {
	w.network.partition(n, w.nodes[w.rand.IntN(len(w.nodes))], true)
}

func healPartitions(w *world, _ *node, _ *group) { w.network.gossipCuts, w.network.linkCuts = nil, nil }

// setOutage disconnects all directors from the API server, or reconnects them.
func (w *world) setOutage(outage bool) {
	for _, n := range w.nodes {
		n.disconnected = outage
	}
}

// drawGossipWorld draws a world with gossip and the given maximum latency.
func drawGossipWorld(t *rapid.T, maxLatency time.Duration) *world {
	w := newFastWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 5).Draw(t, "nodes"), rapid.SampledFrom([]int{1, 1, 2}).Draw(t, "groups"), maxLatency)
	w.enableGossip()
	return w
}

// randomPhase advances by up to two seconds, so that the next event can occur at any phase.
func (w *world) randomPhase(t *rapid.T) {
	w.run(time.Duration(rapid.IntRange(0, 2000).Draw(t, "phase")) * time.Millisecond)
}

// expectHolders runs for the given time and checks that no group moves.
func (w *world) expectHolders(t *rapid.T, holders []*participant, period time.Duration) {
	t.Helper()
	for end := w.now.Add(period); w.now.Before(end); {
		w.run(tick)
		if got := w.holders(t); !slices.Equal(got, holders) {
			t.Fatalf("the announcer changed at %s: %v", w.now.Sub(testStart), w.state())
		}
	}
}

// awaitAnnounced runs until each group has a lasting announcer on the network, and fails after limit.
func (w *world) awaitAnnounced(t *rapid.T, limit time.Duration) {
	t.Helper()
	for end := w.now.Add(limit); !w.allAnnounced(); {
		if !w.now.Before(end) {
			t.Fatalf("a group is not announced after %s at %s: %v", limit, w.now.Sub(testStart), w.state())
		}
		w.run(tick / 5)
	}
}

func (w *world) allAnnounced() bool {
	return !slices.ContainsFunc(w.groups, func(g *group) bool {
		return !slices.ContainsFunc(g.announcers(), func(p *participant) bool { return !p.host.unplugged && !p.decision.Anticipated })
	})
}

// takeoverLimit bounds the replacement of a dead node with gossip: 10 ms for its last message,
// silentAfter, a decision, a probe, a decision, a write of twice 20 ms, and as much again if a
// renewal was in flight. The best live candidate takes over.
const takeoverLimit = 10*time.Millisecond + silentAfter + tick + probeTime + tick + 4*20*time.Millisecond

// The takeover completes within takeoverLimit, and never precedes the failure. Without reference
// hosts, half a duration must have passed since the last renewal.
func TestDeadNodeIsReplacedBeforeLeaseExpires(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		w.network.noGateway = rapid.Bool().Draw(t, "no gateway")
		dead := w.settle(t)[0].node
		w.randomPhase(t)
		dead.crashNode()
		limit := takeoverLimit
		if w.network.noGateway && len(w.nodes) == 2 {
			limit = max(limit, duration/2) + 200*time.Millisecond
		}
		w.awaitAnnounced(t, limit)
		if w.overlap() > 0 || w.violation != "" || w.network.earlyTakeovers == 0 {
			t.Fatalf("two directors announced for %s, %d early: %s", w.overlap(), w.network.earlyTakeovers, w.violation)
		}
		w.run(2 * duration)
		w.expectHolders(t, w.holders(t), 2*duration)
	})
}

// Gossip is blocked from the start or later, permanently or intermittently. Nothing else fails.
func TestBlockedGossipMovesNothing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, duration/13)
		w.network.noGateway = rapid.Bool().Draw(t, "no gateway")
		w.network.blocked = rapid.Bool().Draw(t, "from the start")
		holders := w.settle(t)
		for range rapid.IntRange(1, 5).Draw(t, "times") {
			w.network.blocked = !w.network.blocked
			w.expectHolders(t, holders, time.Duration(rapid.IntRange(0, 12_000).Draw(t, "period"))*time.Millisecond)
		}
		w.network.blocked = true
		w.expectHolders(t, holders, 30*time.Second)
	})
}

// Processes crash or stall for up to ten seconds, and gossip is lossy, but the nodes reply. Only
// expired Leases may be taken.
func TestNoEarlyTakeoverFromLiveNode(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, duration/13)
		injectFaults(t, w, map[string]fault{
			"pause": stallProcess, "crash": crashProcess, "start": startProcess, "muffle": dropGossip, "clear": deliverGossip, "block": blockGossip, "unblock": unblockGossip,
		})
		if w.network.earlyTakeovers > 0 || w.overlap() > 0 || w.violation != "" {
			t.Fatalf("%d early, two directors announced for %s: %s", w.network.earlyTakeovers, w.overlap(), w.violation)
		}
	})
}

// freezeNode briefly pauses a whole node, as a VM migration does. The node replies to nothing, and
// receives its events late.
func freezeNode(w *world, n *node, _ *group) {
	if n.paused || n.host.down {
		return
	}
	start := n.starts
	n.paused, n.host.pausedAt, n.host.down = true, w.now, true
	w.after(time.Duration(200+w.rand.IntN(800))*time.Millisecond, func() {
		if n.running && n.starts == start && n.paused {
			n.host.down = false
			n.resume()
		}
	})
}

// The API server is available, and the node may or may not be replaced. When it resumes, it
// announces only until the next gossip message arrives.
func TestFrozenNodeYieldsOnResume(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		injectFaults(t, w, map[string]fault{"freeze": freezeNode})
		if limit := gossipInterval + 10*time.Millisecond + tick; w.violation != "" || w.overlap() > limit {
			t.Fatalf("two directors announced for %s, want at most %s: %s", w.overlap(), limit, w.violation)
		}
		w.run(2 * duration)
		w.expectHolders(t, w.holders(t), 2*duration)
	})
}

// While its Lease is valid, the holder ignores a provisional claim when it resumes. A standby that has
// taken over announces only until the next gossip message.
func TestFrozenNodeKeepsValidLeaseDuringOutage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		holder := w.settle(t)[0]
		w.randomPhase(t)
		w.setOutage(true)
		w.run(time.Duration(rapid.IntRange(1000, 1500).Draw(t, "outage")) * time.Millisecond)
		n := holder.node
		n.paused, n.host.pausedAt, n.host.down = true, w.now, true
		w.run(time.Duration(rapid.IntRange(200, 350).Draw(t, "frozen")) * time.Millisecond)
		n.host.down = false
		n.resume()
		noticed := w.now.Add(gossipInterval + 10*time.Millisecond + tick)
		for end := w.now.Add(2 * duration); w.now.Before(end); {
			w.run(tick / 5)
			for _, p := range holder.group.parts {
				if p != holder && p.announces() && w.now.After(noticed) {
					t.Fatalf("%s announces %s too, or instead of %s: %v", p.name, p.group.name, holder.name, w.state())
				}
			}
		}
	})
}

// Nodes may crash, but the API server answers and the L2 network is intact.
func TestNoOverlapWithGossip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, duration/13)
		w.drawPriorities(t)
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "die": powerOff, "start": startProcess, "pause": stallProcess, "leave": terminate, "candidate": toggleCandidate,
			"deafen": toggleAnnouncementLoss, "break": toggleUnfit, "cordon": toggleCordon, "impair": toggleImpaired,
			"muffle": dropGossip, "clear": deliverGossip, "block": blockGossip, "unblock": unblockGossip, "configure": changeDuration,
		})
		if w.violation != "" || w.overlap() > 0 {
			t.Fatalf("two directors announced for %s: %s", w.overlap(), w.violation)
		}
		if limit := HandoverLimit + duration/6 + tick; w.handover() > limit {
			t.Fatalf("two directors announced for %s in a handover, want at most %s", w.handover(), limit)
		}
	})
}

func allFaults() map[string]fault {
	return map[string]fault{
		"crash": crashProcess, "die": powerOff, "start": startProcess, "pause": stallProcess, "leave": terminate, "candidate": toggleCandidate,
		"cut": disconnectAPI, "join": reconnectAPI, "cut all": startOutage, "join all": stopOutage, "lose": dropRequests, "deliver": deliverRequests,
		"vacate": vacateLease, "deafen": toggleAnnouncementLoss, "break": toggleUnfit, "cordon": toggleCordon, "impair": toggleImpaired,
		"unplug": unplug, "plug": plugIn, "split": cutLink, "estrange": cutGossip, "reconcile": healPartitions,
		"muffle": dropGossip, "clear": deliverGossip, "block": blockGossip, "unblock": unblockGossip,
	}
}

func TestEpochsHaveOneHolderWithGossip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 900*time.Millisecond)
		faults := allFaults()
		faults["configure"] = changeDuration
		injectFaults(t, w, faults)
		if w.violation != "" {
			t.Fatal(w.violation)
		}
	})
}

// After any history, each group ends up with one confirmed holder.
func TestConvergesWithGossip(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, duration/13)
		injectFaults(t, w, allFaults())
		w.heal()
		w.run(4 * duration)
		for _, p := range w.holders(t) {
			if !p.decision.Confirmed {
				t.Fatalf("%s announces %s unconfirmed in the end: %v", p.name, p.group.name, w.state())
			}
		}
	})
}

// A holder that loses the L2 network but not the API server hands over within 2.5 s: gossip
// declares its peers dead, probes fail for isolationTimeout, and it releases. Other groups stay,
// and nothing moves if a standby is cut off.
func TestHolderCutOffFromL2HandsOver(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		holders := w.settle(t)
		w.randomPhase(t)
		cut := w.anyNode(t)
		cut.host.unplugged = true
		w.awaitAnnounced(t, 2500*time.Millisecond)
		w.run(3 * time.Second)
		for i, p := range w.holders(t) {
			if p.host.unplugged || holders[i].node != cut && p != holders[i] {
				t.Fatalf("%s announces %s: %v", p.name, p.group.name, w.state())
			}
		}
		w.expectHolders(t, w.holders(t), 40*time.Second)
		cut.host.unplugged = false
		w.expectHolders(t, w.holders(t), 10*time.Second)
	})
}

// The preferred node restarts without L2 connectivity. The API server lists it as a candidate.
func TestDirectorCutOffFromL2GetsNoGroup(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		preferred := w.anyNode(t)
		preferred.priority = 100
		w.settle(t)
		preferred.crash()
		preferred.host.down = true
		w.run(5 * duration)
		holders := w.holders(t)
		preferred.host.unplugged = true
		preferred.start()
		w.expectHolders(t, holders, 30*time.Second)
	})
}
