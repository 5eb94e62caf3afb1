package election

import (
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// crashLimit bounds the replacement of a dead node without the API server, while its Lease may be
// valid. Unlike takeoverLimit it includes half a second for gossip to declare the death, and the
// rank delays of nodes that died earlier, but no write. claimLimit applies if the Lease has expired
// and no node died earlier.
const (
	claimLimit = 10*time.Millisecond + silentAfter + tick + probeTime + tick + tick
	crashLimit = 500*time.Millisecond + tick + probeTime + tick + 4*rankDelay + tick
)

// outageDetection bounds the time to notice an outage: half a duration until the next read, and a
// third until that times out.
const outageDetection = duration/2 + duration/3 + 200*time.Millisecond

// endOutage restores the API server. It checks that no group is unannounced for longer than gap,
// and that each ends up with one confirmed holder.
func (w *world) endOutage(t *rapid.T, gap time.Duration) {
	t.Helper()
	w.setOutage(false)
	uncovered := streak{}
	for end := w.now.Add(4 * duration); w.now.Before(end); {
		w.run(tick / 5)
		uncovered.observe(w.now, !w.allAnnounced())
	}
	if uncovered.longest > gap {
		t.Fatalf("a group was not announced for %s, want at most %s: %v", uncovered.longest, gap, w.state())
	}
	for _, p := range w.holders(t) {
		if !p.decision.Confirmed {
			t.Fatalf("%s announces %s unconfirmed in the end: %v", p.name, p.group.name, w.state())
		}
	}
	if w.violation != "" {
		t.Fatal(w.violation)
	}
}

// The replacement takes at most crashLimit, also after repeated failures, and keeps the group when
// the API server is back. A director that finds no other host waits one more duration.
func TestDeadNodeIsReplacedDuringOutage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		w.network.noGateway = rapid.Bool().Draw(t, "no gateway")
		w.settle(t)
		w.setOutage(true)
		w.run(outageDetection)
		expired := rapid.Bool().Draw(t, "its Lease has expired")
		if expired {
			w.run(duration)
		}
		for i := range rapid.IntRange(1, len(w.nodes)-1).Draw(t, "deaths") {
			w.randomPhase(t)
			w.holders(t)[0].crashNode()
			limit := crashLimit
			if expired && i == 0 {
				limit = claimLimit
			}
			if w.network.noGateway {
				limit += duration
			}
			w.awaitAnnounced(t, limit)
			w.run(time.Second)
		}
		before := w.holders(t)
		w.expectHolders(t, before, time.Duration(rapid.IntRange(0, 20_000).Draw(t, "outage"))*time.Millisecond)
		w.endOutage(t, 0)
		if got := w.holders(t); !slices.Equal(got, before) {
			t.Fatalf("the announcer changed: %v", w.state())
		}
	})
}

// A holder terminates during an outage. Regardless of rank there is no gap, and the overlap is no
// longer than in any handover.
func TestTerminatingHolderIsReplacedDuringOutage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		w.network.noGateway = rapid.Bool().Draw(t, "no gateway")
		before := w.settle(t)[0].node
		w.setOutage(true)
		w.run(time.Duration(rapid.IntRange(0, int(2*duration/time.Millisecond)).Draw(t, "outage")) * time.Millisecond)
		before.terminating = true
		w.after(10*time.Second, before.crash)
		uncovered, twice := streak{}, streak{}
		for end := w.now.Add(10*time.Second + 2*duration); w.now.Before(end); {
			w.run(tick / 5)
			uncovered.observe(w.now, !w.allAnnounced())
			twice.observe(w.now, slices.ContainsFunc(w.groups, func(g *group) bool { return len(g.announcers()) > 1 }))
		}
		if uncovered.longest > 0 || twice.longest > HandoverLimit {
			t.Fatalf("a group was unannounced for %s, or announced twice for %s: %v", uncovered.longest, twice.longest, w.state())
		}
		for _, p := range w.holders(t) {
			if p.node == before {
				t.Fatalf("%s announces %s and has left: %v", p.name, p.group.name, w.state())
			}
		}
		w.endOutage(t, 0)
	})
}

// Such a peer would claim the group provisionally and then yield it again, in a loop.
func TestNoHandoverToPeerWithoutAPIServer(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := newFastWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 4).Draw(t, "nodes"), 1, 20*time.Millisecond)
		w.enableGossip()
		before := w.settle(t)
		holder := before[0].node
		for _, n := range w.nodes {
			n.disconnected = n != holder
		}
		w.run(outageDetection + time.Second)
		holder.cordoned = rapid.Bool().Draw(t, "cordoned")
		if !holder.cordoned {
			holder.impair(true)
		}
		w.expectHolders(t, before, 45*time.Second)
		// This happens when the API server instance behind the holder's watch stops.
		for _, p := range holder.parts {
			p.tracker.onFailure(w.now, w.now)
			p.decide()
		}
		w.expectHolders(t, before, 45*time.Second)
	})
}

// The takeover then also includes the time to detect the outage.
func TestHolderAndAPIServerFailTogether(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		holder := w.settle(t)[0].node
		w.randomPhase(t)
		for _, apply := range rapid.Permutation([]func(){func() { w.setOutage(true) }, holder.crashNode}).Draw(t, "order") {
			apply()
			w.run(time.Duration(rapid.IntRange(0, 500).Draw(t, "between")) * time.Millisecond)
		}
		w.awaitAnnounced(t, outageDetection+crashLimit)
		w.run(time.Second)
		before := w.holders(t)
		for i, p := range before {
			// The API server's last write may have been an acquisition that no director has seen.
			if taker := recordOf(p.group.lease).holder; taker != holder.name {
				before[i] = p.group.parts[slices.IndexFunc(p.group.parts, func(q *participant) bool { return q.name == taker })]
			}
		}
		w.endOutage(t, 0)
		if got := w.holders(t); !slices.Equal(got, before) {
			t.Fatalf("the announcer changed: %v", w.state())
		}
	})
}

// The holder is killed and the API server fails, in either order. The process restarts at any time,
// or never. Within a duration, crashLimit and outageDetection one director announces, and it keeps
// the group when the API server is back. Without gossip the restarted process may take over then,
// because it cannot see the other's claim, and the watch event may overtake the response to its
// write.
func TestKilledProcessDuringOutage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		if rapid.Bool().Draw(t, "gossip is blocked") {
			w.network.blocked = true
		}
		killed := w.settle(t)[0].node
		w.randomPhase(t)
		for _, apply := range rapid.Permutation([]func(){func() { w.setOutage(true) }, killed.crash}).Draw(t, "order") {
			apply()
			w.run(time.Duration(rapid.IntRange(0, 1000).Draw(t, "between")) * time.Millisecond)
		}
		if down := rapid.IntRange(0, 8000).Draw(t, "down"); down < 7000 {
			w.after(time.Duration(down)*time.Millisecond, killed.start)
		}
		w.awaitAnnounced(t, duration+crashLimit+outageDetection)
		w.run(10 * time.Second)
		before := w.holders(t)
		w.expectHolders(t, before, 5*time.Second)
		gap := time.Duration(0)
		if w.network.blocked {
			gap = 50 * time.Millisecond
		}
		w.endOutage(t, gap)
		if got := w.holders(t); !slices.Equal(got, before) && !w.network.blocked {
			t.Fatalf("the announcer changed: %v", w.state())
		}
	})
}

// All processes or nodes die, and some restart during an outage. One of them announces after a
// duration plus outageDetection.
func TestColdStartDuringOutage(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		w.settle(t)
		w.setOutage(true)
		w.randomPhase(t)
		for _, n := range w.nodes {
			if rapid.Bool().Draw(t, "whole node") {
				n.crashNode()
			} else {
				n.crash()
			}
		}
		w.randomPhase(t)
		first := w.anyNode(t)
		first.start()
		w.randomPhase(t)
		for _, n := range w.nodes {
			if n != first && rapid.Bool().Draw(t, "comes back") {
				n.start()
			}
		}
		w.run(2*duration + outageDetection)
		w.expectHolders(t, w.holders(t), 5*time.Second)
		w.endOutage(t, 0)
	})
}

// splitBrain starts an outage and partitions the L2 network, so that each side announces. It
// returns the previous holders.
func (w *world) splitBrain(t *rapid.T) []*participant {
	t.Helper()
	holders := w.settle(t)
	w.setOutage(true)
	w.run(outageDetection)
	for _, n := range w.nodes {
		if n == holders[0].node || rapid.Bool().Draw(t, "with the holder") {
			continue
		}
		for _, m := range w.nodes {
			w.network.partition(n, m, false)
			w.network.partition(n, m, true)
		}
	}
	w.run(duration + crashLimit + 5*time.Second)
	for _, n := range w.nodes {
		alone := !slices.ContainsFunc(w.nodes, func(m *node) bool { return m != n && w.linked(n, m) })
		for _, p := range n.parts {
			if alone && !p.announces() {
				t.Fatalf("%s is alone, and does not announce %s: %v", n.name, p.group.name, w.state())
			}
		}
	}
	return holders
}

// When the L2 partition heals but gossip stays blocked, one director remains within 6 s: a probe,
// contestTimeout and another probe. All agree once everything has recovered.
func TestSplitBrainEndsWhenNetworkHeals(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		w.splitBrain(t)
		w.network.linkCuts = nil
		if rapid.Bool().Draw(t, "frames first") {
			w.run(6 * time.Second)
			w.holders(t)
		}
		w.network.gossipCuts = nil
		w.run(time.Second)
		w.holders(t)
		w.endOutage(t, 0)
	})
}

// If the API server recovers first, the Lease's holder renews it, and the other side stops within a
// duration.
func TestSplitBrainEndsWhenAPIServerRecovers(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		holders := w.splitBrain(t)
		w.setOutage(false)
		w.run(duration)
		// Even a group that a standby held is on the other side now.
		for i, p := range w.holders(t) {
			if p != holders[i] {
				t.Fatalf("%s announces %s, not %s: %v", p.name, p.group.name, holders[i].name, w.state())
			}
		}
		w.expectHolders(t, holders, duration)
	})
}

// After apiPartitionTimeout, a director without the API server hands its groups to a candidate that
// reaches it, without a gap.
func TestPartitionedDirectorYieldsToConnectedPeer(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		w := drawGossipWorld(t, 20*time.Millisecond)
		w.settle(t)
		w.setOutage(true)
		w.run(outageDetection)
		if rapid.Bool().Draw(t, "provisionally") && len(w.nodes) > 2 {
			w.holders(t)[0].crashNode()
			w.awaitAnnounced(t, crashLimit)
			w.run(time.Second)
		}
		living := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n.host.down })
		connected := living[rapid.IntRange(0, len(living)-1).Draw(t, "connected node")]
		connected.disconnected = false
		uncovered := streak{}
		for end := w.now.Add(apiPartitionTimeout + 2*duration + time.Second); w.now.Before(end); {
			w.run(tick / 5)
			uncovered.observe(w.now, !w.allAnnounced())
		}
		for _, p := range w.holders(t) {
			if p.node != connected {
				t.Fatalf("%s announces %s without the API server: %v", p.name, p.group.name, w.state())
			}
		}
		if uncovered.longest > 0 {
			t.Fatalf("a group was not announced for %s: %v", uncovered.longest, w.state())
		}
	})
}
