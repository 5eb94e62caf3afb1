package election

import "time"

// This is a simulated node: what happens to a director in all groups alike.

// node is a director's node: its process comes and goes, the checkpoint stays.
type node struct {
	w      *world
	name   string
	starts int
	// pod counts the pods: who has crashed is started again in its own, or in another.
	pod int
	// setting is the LeaseDuration that its process knows.
	setting  time.Duration
	running  bool
	paused   bool
	cut      bool
	deaf     bool
	leaving  bool
	unfit    bool
	cordoned bool
	excluded bool
	priority int32
	// undamped makes it behave like a version without Damping, which does not gossip excluded either.
	undamped bool
	// impaired is what the process finds, told what peers know of it.
	impaired, told bool
	// died is when it last crashed: for a while peers take it for alive.
	died time.Time
	// candidate is what the process is told to be.
	candidate bool
	// held back while paused, in order.
	inbox []func()
	// parts are those in the groups, in the order of these.
	parts []*part
	place place
}

func (n *node) start() {
	n.starts++
	if n.starts == 1 || n.leaving || n.w.rand.IntN(2) == 0 {
		n.pod++
	}
	n.running, n.paused, n.leaving, n.unfit, n.inbox = true, false, false, false, nil
	n.place.begin()
	for _, p := range n.parts {
		p.start()
	}
	if n.w.medium.gossips {
		n.tell(n.starts)
	}
}

func (n *node) crash() {
	if n.running {
		n.running, n.died = false, n.w.now
		n.goodbye()
	}
}

// impair makes the kernel refuse some VIPs, or all be well again. Peers learn of
// it some time later.
func (n *node) impair(impaired bool) {
	n.impaired = impaired
	n.w.after(time.Duration(n.w.rand.Float64()*float64(telling)), func() { n.told = n.impaired })
}

// telling is how long it takes at most until peers know how a director is.
const telling = 2 * time.Second

// fade is how long a dead process is taken for alive.
const fade = 5 * time.Second

// peers is what the API tells a director of the others.
func (n *node) peers() []Peer {
	var peers []Peer
	for _, m := range n.w.nodes {
		if m != n && (m.running && !m.leaving || n.w.now.Sub(m.died) < fade) {
			peers = append(peers, Peer{
				Node: m.name, Candidate: m.candidate && !m.unfit, Impaired: m.told, Cordoned: m.cordoned, Priority: m.priority,
				Excluded: m.excluded,
			})
		}
	}
	return peers
}

// live runs do if the process that asked for it still runs: now, or when its
// pause ends.
func (n *node) live(start int, do func()) {
	switch {
	case !n.running || n.starts != start:
	case n.paused:
		n.inbox = append(n.inbox, func() { n.live(start, do) })
	default:
		do()
	}
}

func (n *node) resume() {
	n.paused = false
	n.place.woke = n.w.now
	inbox := n.inbox
	n.inbox = nil
	// What is ready when a process wakes comes in any order.
	n.w.rand.Shuffle(len(inbox), func(i, j int) { inbox[i], inbox[j] = inbox[j], inbox[i] })
	for _, do := range inbox {
		do()
	}
}

// settings are the LeaseDurations that the simulated pool may be given.
var settings = []time.Duration{duration, 2 * duration, 20 * duration}

// configure changes the pool's LeaseDuration. Each director learns of it some time
// later, one that does not reach the API server when it does again.
func (w *world) configure(setting time.Duration) {
	w.setting = setting
	for _, n := range w.nodes {
		w.after(time.Duration(w.rand.Float64()*float64(telling)), n.learn)
	}
}

func (n *node) learn() {
	if n.cut {
		n.w.after(tick, n.learn)
		return
	}
	n.setting = n.w.setting
}
