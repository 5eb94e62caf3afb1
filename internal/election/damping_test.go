package election

import (
	"context"
	"maps"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// probeProcess simulates a TCP connection to the gossip port of another director. The kernel
// accepts it while the process exists, stalled or not, and refuses it afterwards.
func (p *participant) probeProcess(node string) {
	if node == "" || p.probingProcess {
		return
	}
	p.probingProcess = true
	w, start, target := p.w, p.starts, p.w.nodes[node[0]-'a']
	reached := w.network.gossipEnabled && !w.network.blocked && !target.host.down && w.linked(p.node, target)
	result, takes := ProcessProbe{Node: node, Start: w.now, Exists: reached && target.running}, time.Millisecond
	if !reached {
		takes = processProbeTimeout
	}
	w.after(takes, func() {
		p.inProcess(start, func() {
			// A process that stalled past the timeout may see the timeout first.
			result.Exists = result.Exists && w.now.Sub(result.Start) < processProbeTimeout
			p.probingProcess, result.End = false, w.now
			p.tracker.onProcessProbe(w.now, result)
			p.decide()
		})
	})
}

// starve alternates between running the process for up to 10 s and stalling it for up to 8 s, until
// the given time. Its kernel keeps running.
func (n *node) starve(until time.Time) {
	w := n.w
	w.after(time.Duration(w.rand.IntN(10_000))*time.Millisecond, func() {
		if w.now.After(until) {
			return
		}
		n.paused, n.host.pausedAt = true, w.now
		w.after(time.Duration(w.rand.IntN(8_000))*time.Millisecond, func() {
			n.resume()
			n.starve(until)
		})
	})
}

// overload describes ten minutes in which directors or the API server are short of CPU.
type overload struct {
	nodes, stalling int
	// latency is the maximum delay of a request or a response.
	latency time.Duration
	// priority is that of the first node.
	priority int32
	// maxMoves is the limit for one run with damping.
	maxMoves int
}

// run returns the moves of the Lease by reason, and the share of the time in which no process
// answered for the VIPs. Damping is disabled on the first undamped nodes.
func (o overload) run(t *testing.T, seed uint64, undamped int) (moves map[Reason]int, unanswered float64) {
	t.Helper()
	const holds = 10 * time.Minute
	w := newFastWorld(seed, o.nodes, 1, 20*time.Millisecond)
	w.enableGossip()
	w.nodes[0].priority = o.priority
	w.run(4 * duration)
	clear(w.groups[0].moves)
	w.maxLatency = o.latency
	for i, n := range w.nodes {
		n.undamped = i < undamped
		if i < o.stalling {
			n.starve(w.now.Add(holds))
		}
	}
	for range holds / tick {
		w.run(tick)
		if !w.allAnnounced() {
			unanswered += float64(tick) / float64(holds)
		}
	}
	moves = maps.Clone(w.groups[0].moves)
	if w.violation != "" || o.latency < duration/12 && w.overlap() > 0 {
		t.Errorf("seed %d: two directors announced for %s: %s", seed, w.overlap(), w.violation)
	}
	return moves, unanswered
}

func sum(moves map[Reason]int) (total int) {
	for _, count := range moves {
		total += count
	}
	return total
}

func TestOverloadedDirectorsStopPassingTheLeaseAround(t *testing.T) {
	const fast, slow = 20 * time.Millisecond, 1100 * time.Millisecond
	for name, o := range map[string]overload{
		"two directors stall":                        {nodes: 2, stalling: 2, latency: fast, maxMoves: 5},
		"three directors stall":                      {nodes: 3, stalling: 3, latency: fast, maxMoves: 7},
		"two directors stall, and one is preferred":  {nodes: 2, stalling: 2, latency: fast, priority: 1, maxMoves: 5},
		"only the preferred director stalls":         {nodes: 2, stalling: 1, latency: fast, priority: 1, maxMoves: 5},
		"the API server is slow":                     {nodes: 2, latency: slow, maxMoves: 5},
		"both directors and the API server are slow": {nodes: 2, stalling: 2, latency: slow, maxMoves: 5},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for seed := range uint64(3) {
				before, gapBefore := o.run(t, seed, o.nodes)
				after, gapAfter := o.run(t, seed, 0)
				t.Logf("seed %d: %d moves undamped %v, %d damped %v; ARP unanswered %.0f%% and %.0f%% of the time",
					seed, sum(before), before, sum(after), after, 100*gapBefore, 100*gapAfter)
				if sum(before) <= o.maxMoves {
					t.Errorf("seed %d: only %d moves without damping, so the scenario proves nothing", seed, sum(before))
				}
				if sum(after) > o.maxMoves {
					t.Errorf("seed %d: %d moves, want at most %d", seed, sum(after), o.maxMoves)
				}
			}
		})
	}
}

// stallUntilReplaced stalls the holder until another director has taken over.
func (w *world) stallUntilReplaced(t *rapid.T) {
	t.Helper()
	n := w.holders(t)[0].node
	n.paused, n.host.pausedAt = true, w.now
	w.awaitAnnounced(t, duration+dampingDelay+time.Second)
	n.resume()
	w.run(liveness.StallMemory + time.Second)
}

// dampedPair returns two directors whose standby has lost the Lease twice.
func dampedPair(t *rapid.T) (w *world, holder, standby *participant) {
	t.Helper()
	w = newFastWorld(rapid.Uint64().Draw(t, "seed"), 2, 1, 20*time.Millisecond)
	w.enableGossip()
	standby = w.settle(t)[0]
	for range 3 {
		if standby.decision.Damped {
			t.Fatal("the director is damped before it has lost the Lease twice")
		}
		w.stallUntilReplaced(t)
	}
	holder = w.holders(t)[0]
	if holder == standby || !standby.decision.Damped {
		t.Fatalf("the standby is not damped: %v", w.state())
	}
	w.randomPhase(t)
	return w, holder, standby
}

func TestDampedDirectorReplacesDeadHolderPromptly(t *testing.T) {
	// The next decision, the next probe, and a write.
	const reaction = tick + processProbeInterval + 2*21*time.Millisecond + tick/5
	for name, tc := range map[string]struct {
		stalled bool
		dies    func(*node)
		limit   time.Duration
	}{
		"its node dies":                            {false, (*node).crashNode, takeoverLimit},
		"its process dies":                         {false, (*node).crash, duration + reaction},
		"its node dies after the Lease expired":    {true, (*node).crashNode, takeoverLimit},
		"its process dies after the Lease expired": {true, (*node).crash, reaction},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) {
				w, holder, standby := dampedPair(t)
				if tc.stalled {
					holder.paused, holder.host.pausedAt = true, w.now
					w.run(duration + time.Duration(rapid.IntRange(0, 10_000).Draw(t, "stalled"))*time.Millisecond)
					if standby.announces() {
						t.Fatalf("the damped director replaced a stalled holder: %v", w.state())
					}
				}
				tc.dies(holder.node)
				w.awaitAnnounced(t, tc.limit)
			})
		})
	}
}

func TestDampingIsBounded(t *testing.T) {
	for name, tc := range map[string]struct {
		before func(*world)
		limit  time.Duration
	}{
		"the holder hangs":           {func(*world) {}, duration + dampingDelay},
		"the gossip port is blocked": {func(w *world) { w.network.blocked = true }, duration},
		"the damping period is over": {func(w *world) { w.run(dampingPeriod) }, duration},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			rapid.Check(t, func(t *rapid.T) {
				w, holder, _ := dampedPair(t)
				tc.before(w)
				holder.paused, holder.host.pausedAt = true, w.now
				w.awaitAnnounced(t, tc.limit+3*tick)
			})
		})
	}
}

func TestDampedDirectorAcceptsHandover(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, holder, standby := dampedPair(t)
		holder.cordoned = true
		w.run(300 * time.Millisecond)
		if w.holders(t)[0] != standby {
			t.Fatalf("no handover: %v", w.state())
		}
	})
}

func TestDampedElectorProbesHolderProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newServer()
		a, b := candidates(t, s)
		var exists atomic.Bool
		exists.Store(true)
		a.processExists.Store(new(func(_ context.Context, node string) bool { return node == "b" && exists.Load() }))
		for _, d := range []*director{a, b, a} {
			d.client.set(true, false)
			time.Sleep(2 * duration)
			d.client.set(false, false)
			time.Sleep(duration)
		}
		b.stop()
		time.Sleep(3 * duration)
		if got := a.decision(); !got.Damped || s.holder() != "b/b1/4" {
			t.Fatalf("the Lease is %s while the holder's process exists: %+v", s.holder(), got)
		}
		exists.Store(false)
		time.Sleep(3 * tick)
		if got := a.decision(); !got.Confirmed {
			t.Errorf("decision = %+v, want a takeover once the holder's process is gone", got)
		}
	})
}
