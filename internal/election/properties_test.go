package election

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

func (w *world) anyNode(t *rapid.T) *node {
	return w.nodes[rapid.IntRange(0, len(w.nodes)-1).Draw(t, "node")]
}

func (w *world) anyGroup(t *rapid.T) *group {
	return w.groups[rapid.IntRange(0, len(w.groups)-1).Draw(t, "group")]
}

func drawWorld(t *rapid.T) *world {
	return newWorld(rapid.Uint64().Draw(t, "seed"), rapid.IntRange(2, 5).Draw(t, "nodes"), drawGroupCount(t))
}

func drawGroupCount(t *rapid.T) int { return rapid.SampledFrom([]int{1, 1, 2, 3, 4}).Draw(t, "groups") }

// drawPriorities gives each director a random priority.
func (w *world) drawPriorities(t *rapid.T) {
	for _, n := range w.nodes {
		n.priority = int32(rapid.IntRange(0, 2).Draw(t, "priority"))
	}
}

// Processes crash, stall, restart and terminate, links fail and nodes are cordoned, but every
// request is answered in time. Two directors then overlap only in a handover, for at most
// HandoverLimit, even if announcements are lost.
func TestNoOverlapWhileAPIServerAnswers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.drawPriorities(t)
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "start": startProcess, "pause": stallProcess, "leave": terminate, "candidate": toggleCandidate,
			"deafen": toggleAnnouncementLoss, "break": toggleUnfit, "cordon": toggleCordon, "impair": toggleImpaired, "configure": changeDuration,
		})
		if w.violation != "" {
			t.Fatal(w.violation)
		}
		if w.overlap() > 0 {
			t.Fatalf("two directors announced for %s", w.overlap())
		}
		// It takes one response to see the successor's acquisition.
		if limit := HandoverLimit + duration/6 + tick; w.handover() > limit {
			t.Fatalf("two directors announced for %s in a handover, want at most %s", w.handover(), limit)
		}
	})
}

// The old holder stops as soon as it receives the successor's announcement.
func TestHandoverEndsWithSuccessorAnnouncement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.drawPriorities(t)
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "start": startProcess, "leave": terminate, "candidate": toggleCandidate, "break": toggleUnfit, "cordon": toggleCordon,
			"impair": toggleImpaired, "configure": changeDuration,
		})
		if limit := tick + 10*time.Millisecond; w.handover() > limit {
			t.Fatalf("two directors announced for %s in a handover, want at most %s", w.handover(), limit)
		}
	})
}

// A user also deletes or vacates the Lease.
func TestManualEditOverlapsForAtMostOneDuration(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "start": startProcess, "pause": stallProcess, "leave": terminate, "candidate": toggleCandidate,
			"delete": deleteLease, "vacate": vacateLease,
		})
		if w.overlap() > duration {
			t.Fatalf("two directors announced for %s", w.overlap())
		}
	})
}

// Under any network fault, each epoch belongs to one process, and only that process announces it as
// confirmed.
func TestEpochsHaveOneHolder(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.maxLatency = 900 * time.Millisecond // Some responses are late, and some writes succeed after their timeout.
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "start": startProcess, "pause": stallProcess, "leave": terminate,
			"cut": disconnectAPI, "join": reconnectAPI, "lose": dropRequests, "deliver": deliverRequests, "vacate": vacateLease,
			"deafen": toggleAnnouncementLoss, "break": toggleUnfit, "cordon": toggleCordon, "impair": toggleImpaired, "configure": changeDuration,
		})
		if w.violation != "" {
			t.Fatal(w.violation)
		}
	})
}

// After any history, exactly one live director announces each group.
func TestConverges(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "start": startProcess, "pause": stallProcess, "leave": terminate, "candidate": toggleCandidate,
			"cut": disconnectAPI, "join": reconnectAPI, "lose": dropRequests, "deliver": deliverRequests,
			"delete": deleteLease, "vacate": vacateLease, "deafen": toggleAnnouncementLoss, "break": toggleUnfit, "cordon": toggleCordon, "impair": toggleImpaired,
		})
		w.heal()
		// After the outage a Lease stays valid for one more duration, followed by a read and an
		// acquisition.
		w.run(4 * duration)
		gone := w.holders(t)[0].node
		for _, p := range w.holders(t) {
			if !p.decision.Confirmed {
				t.Fatalf("%s announces %s unconfirmed in the end: %+v", p.name, p.group.name, w.state())
			}
		}
		gone.crash()
		// The expiry, and an acquisition of two round trips of at most 600 ms.
		w.run(duration + 2*time.Second + 5*rankDelay)
		w.holders(t)
	})
}

// holders returns the announcer of each group, and fails unless there is exactly one.
func (w *world) holders(t *rapid.T) []*participant {
	t.Helper()
	holders := make([]*participant, 0, len(w.groups))
	for _, g := range w.groups {
		active := g.announcers()
		if len(active) != 1 {
			t.Fatalf("%d directors announce %s at %s: %s", len(active), g.name, w.now.Sub(testStart), strings.Join(w.state(), "\n"))
		}
		holders = append(holders, active[0])
	}
	return holders
}

// state describes all directors, for failure messages.
func (w *world) state() []string {
	var states []string
	for _, g := range w.groups {
		for _, p := range g.parts {
			states = append(states, fmt.Sprintf("%s: %s (priority %d, impaired %t, running %t, cut %t): %t for %s, and %s; Lease %d of %q",
				g.name, p.name, p.priority, p.impaired, p.running, p.disconnected, p.decision.Announce, p.decision.Reason, p.decision.Write, p.tracker.cache.lease.Epoch, p.tracker.cache.lease.Holder))
		}
	}
	return states
}

// The holder keeps announcing through an outage and through restarts of its process.
func TestLoneHolderNeverStops(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Uint64().Draw(t, "seed"), 1, drawGroupCount(t))
		holder := w.nodes[0]
		w.run(3 * duration)
		w.holders(t)
		holder.disconnected = true
		for range rapid.IntRange(1, 10).Draw(t, "stretches") {
			if rapid.Bool().Draw(t, "restart") {
				holder.crash()
				w.run(time.Duration(rapid.IntRange(0, 20_000).Draw(t, "down")) * time.Millisecond)
				holder.start()
				// It detects the outage when a request times out, after a third of the duration.
				w.run(duration/3 + tick)
			}
			end := w.now.Add(time.Duration(rapid.IntRange(0, 60_000).Draw(t, "up")) * time.Millisecond)
			for w.now.Before(end) {
				w.run(tick / 2)
				w.holders(t)
			}
		}
		holder.disconnected = false
		for range 200 {
			w.run(tick)
			w.holders(t)
		}
		for _, p := range w.holders(t) {
			if !p.decision.Confirmed {
				t.Fatalf("its claim is not confirmed: %+v", p.decision)
			}
		}
	})
}

// A holder that reaches the API server keeps its group regardless of its peers' faults and of
// delays. It also survives a deletion of its Lease, if its peers see that no sooner.
func TestLiveHolderKeepsGroup(t *testing.T) {
	cases := map[string][]fault{
		"others come and go":   {crashProcess, startProcess, stallProcess, toggleCandidate, disconnectAPI, reconnectAPI, changeDuration},
		"the Lease is deleted": {crashProcess, startProcess, toggleCandidate, deleteLease},
	}
	for name, faults := range cases {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) { expectHolderStays(t, faults) })
		})
	}
}

func expectHolderStays(t *rapid.T, faults []fault) {
	w := drawWorld(t)
	w.run(3 * duration)
	holder := w.holders(t)[0].node
	held := slices.DeleteFunc(slices.Clone(holder.parts), func(p *participant) bool { return !p.announces() })
	others := slices.DeleteFunc(slices.Clone(w.nodes), func(n *node) bool { return n == holder })
	for range rapid.IntRange(0, 15).Draw(t, "faults") {
		apply := faults[rapid.IntRange(0, len(faults)-1).Draw(t, "fault")]
		apply(w, others[rapid.IntRange(0, len(others)-1).Draw(t, "node")], w.anyGroup(t))
		for range rapid.IntRange(0, 60).Draw(t, "wait") {
			w.run(tick)
			for _, p := range held {
				if !p.announces() {
					t.Fatalf("%s stopped announcing %s: %s", p.name, p.group.name, strings.Join(w.state(), "\n"))
				}
			}
		}
	}
}

// settle runs a new world until its groups are balanced, and returns the holders.
func (w *world) settle(t *rapid.T) []*participant {
	t.Helper()
	w.run(3 * duration)
	for end := w.now.Add(duration + preemptionDelay + 3*time.Second); !w.isEven() && w.now.Before(end); {
		w.run(tick)
	}
	return w.holders(t)
}

// isEven reports whether the groups are balanced. It is always true if priorities differ.
func (w *world) isEven() bool {
	held := map[*node]int{}
	for _, n := range w.nodes {
		held[n] = 0
		if n.priority != w.nodes[0].priority {
			return true
		}
	}
	for _, g := range w.groups {
		for _, p := range g.announcers() {
			held[p.node]++
		}
	}
	counts := slices.Sorted(maps.Values(held))
	return counts[len(counts)-1]-counts[0] <= 1
}

// The holder renews every third of the duration. The watches make reads unnecessary.
func TestOnlyHolderWritesInSteadyState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.drawPriorities(t)
		w.run(4*duration + preemptionDelay + 3*time.Second)
		for _, g := range w.groups {
			clear(g.writes)
			clear(g.reads)
		}
		const minute = 60
		w.run(minute * time.Second)
		for _, p := range w.holders(t) {
			g := p.group
			if len(g.reads) > 0 || len(g.writes) != 1 || float64(g.writes[p.name]) > 1.2*minute {
				t.Fatalf("in a minute, of %s: writes %v, reads %v: %v", g.name, g.writes, g.reads, w.state())
			}
		}
	})
}

// The test bounds the time that a handover takes when a director terminates.
func TestReleasedLeaseIsTakenAtOnce(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(rapid.Uint64().Draw(t, "seed"), 2, drawGroupCount(t))
		w.maxLatency = 10 * time.Millisecond
		before := w.settle(t)[0].node
		w.run(time.Duration(rapid.IntRange(0, 1000).Draw(t, "phase")) * time.Millisecond)
		before.terminating = true
		// A decision, a release, an event and an acquisition, possibly after a renewal in flight
		// and a read.
		w.run(tick + 150*time.Millisecond)
		for _, p := range w.holders(t) {
			if p.node == before {
				t.Fatalf("%s still announces %s: %v", p.name, p.group.name, w.state())
			}
		}
	})
}

// Some director announces at every moment, for any handover reason, even if the successor has just
// died unnoticed.
func TestHandoverHasNoGap(t *testing.T) {
	reasons := map[string]fault{
		"leave": terminate, "unfit": toggleUnfit, "cordon": toggleCordon,
		"impaired": func(w *world, n *node, _ *group) {
			n.impair(true)
			w.run(impairedGrace - tick)
		},
		"priority": func(w *world, n *node, _ *group) {
			for _, m := range w.nodes {
				m.priority = 1
			}
			n.priority = 0
		},
	}
	for name, apply := range reasons {
		t.Run(name, func(t *testing.T) {
			rapid.Check(t, func(t *rapid.T) {
				w := drawWorld(t)
				holders := w.settle(t)
				before := holders[0].node
				w.run(time.Duration(rapid.IntRange(0, 1000).Draw(t, "phase")) * time.Millisecond)
				var dead *node
				if len(w.nodes) > 2 && rapid.Bool().Draw(t, "a peer is dead") {
					dead = w.nodes[slices.IndexFunc(w.nodes, func(n *node) bool { return n != before })]
					dead.crash()
				}
				apply(w, before, w.groups[0])
				for range 800 {
					w.run(5 * time.Millisecond)
					for _, p := range holders {
						// The dead director's own Leases must expire first.
						if p.node != dead && len(p.group.announcers()) == 0 {
							t.Fatalf("no director announces %s at %s: %v", p.group.name, w.now.Sub(testStart), w.state())
						}
					}
				}
				w.run(2 * duration)
				for _, p := range w.holders(t) {
					if p.node == before {
						t.Fatalf("%s announces %s in the end: %v", p.name, p.group.name, w.state())
					}
				}
			})
		})
	}
}

// The best director is an unimpaired one, if there is any, with the highest priority. Once it holds
// the groups, they stay.
func TestBestDirectorEventuallyHolds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.drawPriorities(t)
		injectFaults(t, w, map[string]fault{
			"crash": crashProcess, "start": startProcess, "pause": stallProcess, "leave": terminate, "candidate": toggleCandidate,
			"cut": disconnectAPI, "join": reconnectAPI, "break": toggleUnfit, "cordon": toggleCordon, "impair": toggleImpaired,
		})
		w.heal()
		w.run(4*duration + preemptionDelay + impairedGrace + 3*time.Second)
		if w.misplacedGroup(t) != "" {
			// A group at the move limit must wait.
			w.run(movesWindow)
		}
		if wrong := w.misplacedGroup(t); wrong != "" {
			t.Fatalf("%s: %v", wrong, w.state())
		}
		w.expectSameEpochs(t, 20*time.Second)
	})
}

// misplacedGroup describes a group whose holder is not the best director, or returns "".
func (w *world) misplacedGroup(t *rapid.T) string {
	t.Helper()
	for _, p := range w.holders(t) {
		for _, n := range w.nodes {
			if p.impaired && !n.impaired || p.impaired == n.impaired && n.priority > p.priority {
				return fmt.Sprintf("%s announces %s, not %s", p.name, p.group.name, n.name)
			}
		}
	}
	return ""
}

// expectSameEpochs runs for the given time and checks that no Lease is acquired.
func (w *world) expectSameEpochs(t *rapid.T, period time.Duration) {
	t.Helper()
	epochs := map[*participant]int64{}
	for _, p := range w.holders(t) {
		epochs[p] = p.tracker.cache.lease.Epoch
	}
	w.run(period)
	for _, p := range w.holders(t) {
		if before, same := epochs[p]; !same || p.tracker.cache.lease.Epoch != before {
			t.Fatalf("%s moved although nothing happened: %v", p.group.name, w.state())
		}
	}
}

func TestHolderWithoutAPIServerStopsWhenPeerAnnounces(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		before := w.settle(t)[0].node
		before.disconnected = true
		w.expectReplaced(t, before, 10*time.Second)
	})
}

// expectReplaced runs for the given time. It checks that the node loses all its groups, without a
// gap and with a negligible overlap.
func (w *world) expectReplaced(t *rapid.T, before *node, holds time.Duration) {
	t.Helper()
	for end := w.now.Add(holds); w.now.Before(end); {
		w.run(10 * time.Millisecond)
		for _, g := range w.groups {
			if len(g.announcers()) == 0 {
				t.Fatalf("no director announces %s at %s: %v", g.name, w.now.Sub(testStart), w.state())
			}
		}
	}
	for _, p := range w.holders(t) {
		if p.node == before {
			t.Fatalf("%s announces %s in the end: %v", p.name, p.group.name, w.state())
		}
	}
	if limit := 10 * time.Millisecond; w.overlap() > limit {
		t.Fatalf("two directors announced for %s, want at most %s", w.overlap(), limit)
	}
}

// The holders are unchanged when the API server is back.
func TestOutageMovesNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := drawWorld(t)
		w.maxLatency = 20 * time.Millisecond
		before := w.settle(t)
		w.reconfigure(t)
		for _, n := range w.nodes {
			n.disconnected = true
		}
		outage := time.Duration(rapid.IntRange(0, 90_000).Draw(t, "outage")) * time.Millisecond
		for end := w.now.Add(outage + 4*duration); w.now.Before(end); {
			w.run(tick)
			if got := w.holders(t); !slices.Equal(got, before) {
				t.Fatalf("the announcer changed at %s: %v", w.now.Sub(testStart), w.state())
			}
			if w.now.After(end.Add(-4 * duration)) {
				for _, n := range w.nodes {
					n.disconnected = false
				}
			}
		}
	})
}
