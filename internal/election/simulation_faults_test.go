package election

import (
	"slices"
	"time"

	"pgregory.net/rapid"
)

// fault affects a node in all its groups, or the Lease of one group.
type fault func(w *world, n *node, g *group)

func crashProcess(_ *world, n *node, _ *group) { n.crash() }

func startProcess(_ *world, n *node, _ *group) {
	if !n.running {
		n.start()
	}
}

func stallProcess(w *world, n *node, _ *group) {
	start := n.starts
	n.paused, n.host.pausedAt = true, w.now
	w.after(time.Duration(w.rand.IntN(10_000))*time.Millisecond, func() {
		if n.running && n.starts == start && n.paused {
			n.resume()
		}
	})
}

func terminate(_ *world, n *node, _ *group) { n.terminating = true }

func toggleAnnouncementLoss(_ *world, n *node, _ *group) {
	n.dropsAnnouncements = !n.dropsAnnouncements
}

func toggleUnfit(_ *world, n *node, _ *group) { n.unfit = !n.unfit }

func toggleCordon(_ *world, n *node, _ *group) { n.cordoned = !n.cordoned }

func disconnectAPI(_ *world, n *node, _ *group) { n.disconnected = true }

func reconnectAPI(_ *world, n *node, _ *group) { n.disconnected = false }

func toggleImpaired(_ *world, n *node, _ *group) { n.impair(!n.impaired) }

func toggleCandidate(_ *world, n *node, _ *group) { n.candidate = !n.candidate }

func deleteLease(_ *world, _ *node, g *group) { g.remove() }

func vacateLease(_ *world, _ *node, g *group) { g.vacate() }

func dropRequests(w *world, _ *node, _ *group) { w.loss = 0.3 }

func deliverRequests(w *world, _ *node, _ *group) { w.loss = 0 }

// injectFaults runs a random sequence of faults.
func injectFaults(t *rapid.T, w *world, faults map[string]fault) {
	names := make([]string, 0, len(faults))
	for name := range faults {
		names = append(names, name)
	}
	// Draws must be reproducible, and map order is not.
	slices.Sort(names)
	for range rapid.IntRange(0, 25).Draw(t, "faults") {
		w.run(time.Duration(rapid.IntRange(0, 5000).Draw(t, "wait")) * time.Millisecond)
		name := rapid.SampledFrom(names).Draw(t, "fault")
		faults[name](w, w.anyNode(t), w.anyGroup(t))
	}
	w.run(2 * time.Second)
}
