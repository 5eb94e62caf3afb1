package election

import "time"

// node is a simulated director across all groups. Its checkpoint survives restarts of its process.
type node struct {
	w      *world
	name   string
	starts int
	// pod counts the node's pods. A crashed process restarts in the same pod or in a new one.
	pod int
	// setting is the LeaseDuration that the process has seen.
	setting            time.Duration
	running            bool
	paused             bool
	disconnected       bool
	dropsAnnouncements bool
	terminating        bool
	unfit              bool
	cordoned           bool
	excluded           bool
	priority           int32
	// undamped disables Damping, as a control.
	undamped bool
	// impaired is the actual state, and reportedImpaired the state that peers see.
	impaired, reportedImpaired bool
	// died is when the process last crashed. The API server lists it as live for staleFor after
	// that.
	died      time.Time
	candidate bool
	// peersUnknown keeps the process from gossip too, which needs their addresses and keys.
	peersUnknown bool
	// inbox holds the events that arrive during a stall.
	inbox []func()
	// parts has one entry for each group.
	parts []*participant
	host  host
}

func (n *node) start() {
	if n.starts == 0 || n.terminating || n.w.rand.IntN(2) == 0 {
		n.pod++
	}
	n.startInSamePod()
}

func (n *node) startInSamePod() {
	n.starts++
	n.running, n.paused, n.terminating, n.unfit, n.inbox = true, false, false, false, nil
	n.host.reset()
	for _, p := range n.parts {
		p.start()
	}
	if n.w.network.gossipEnabled {
		n.sendGossip(n.starts)
		n.learnReferences(n.starts)
	}
}

func (n *node) crash() {
	if n.running {
		n.running, n.died = false, n.w.now
		n.sendLeave()
	}
}

// impair sets whether the kernel rejects some VIPs. Peers see the change after a delay.
func (n *node) impair(impaired bool) {
	n.impaired = impaired
	n.w.after(time.Duration(n.w.rand.Float64()*float64(maxPropagation)), func() { n.reportedImpaired = n.impaired })
}

// maxPropagation is the longest delay until a change reaches the directors through the API server.
const maxPropagation = 2 * time.Second

// staleFor is the default for how long the API server lists a dead process as live.
const staleFor = 5 * time.Second

// peers returns the other directors as the API server lists them.
func (n *node) peers() []Peer {
	var peers []Peer
	for _, m := range n.w.nodes {
		if m != n && (m.running && !m.terminating || n.w.now.Sub(m.died) < n.w.staleFor) {
			peers = append(peers, Peer{
				Node: m.name, Candidacy: Candidacy{
					Candidate: m.candidate && !m.unfit, Impaired: m.reportedImpaired, Cordoned: m.cordoned, Priority: m.priority, Excluded: m.excluded,
				},
			})
		}
	}
	return peers
}

// inProcess runs do in the process with the given start count: now, after its stall, or never if it
// has exited.
func (n *node) inProcess(start int, do func()) {
	switch {
	case !n.running || n.starts != start:
	case n.paused:
		n.inbox = append(n.inbox, func() { n.inProcess(start, do) })
	default:
		do()
	}
}

func (n *node) resume() {
	n.paused = false
	n.host.resumedAt = n.w.now
	inbox := n.inbox
	n.inbox = nil
	// A process that resumes handles its pending events in any order.
	n.w.rand.Shuffle(len(inbox), func(i, j int) { inbox[i], inbox[j] = inbox[j], inbox[i] })
	for _, do := range inbox {
		do()
	}
}

// settings are the LeaseDurations that the tests use.
var settings = []time.Duration{duration, 2 * duration, 20 * duration}

// configure changes the pool's LeaseDuration. Each director sees the change after a delay, once it
// reaches the API server.
func (w *world) configure(setting time.Duration) {
	w.setting = setting
	for _, n := range w.nodes {
		w.after(time.Duration(w.rand.Float64()*float64(maxPropagation)), n.syncSetting)
	}
}

func (n *node) syncSetting() {
	if n.disconnected {
		n.w.after(tick, n.syncSetting)
		return
	}
	n.setting = n.w.setting
}
