package announce

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

const (
	// queueFullDelay is the pause after ethernet.ErrQueueFull. Polling the socket would take longer:
	// it becomes writable only when half of its queue has been sent.
	queueFullDelay = time.Millisecond
	// untilEvent is a delay that only an event ends.
	untilEvent = time.Duration(math.MaxInt64)
)

// Run opens the sockets in the network namespace of the calling thread, and sends and receives until
// ctx ends. It then closes them, which also leaves the multicast groups. It returns an error only if
// it was called before.
func (a *Announcer) Run(ctx context.Context) error {
	if a.started.Swap(true) {
		return fmt.Errorf("announcing on %s: Run was already called", a.cfg.Interface)
	}
	a.setRunning(true)
	defer a.setRunning(false)
	sockets := newSocketManager(a.network, a, a.wake)
	defer func() { a.report(sockets.close()) }()
	pacer := &pacer{spacing: a.cfg.Spacing}
	directed := a.newDirectedQueue()
	timer := time.NewTimer(untilEvent)
	defer timer.Stop()
	for ctx.Err() == nil {
		// Nothing is sent while the fence is stale. The channel is taken before that check, so that a decision in
		// between still wakes this loop.
		resumed := a.cfg.Fence.nextResume()
		a.report(sockets.sync(a.takeSocketSpec(), a.cfg.Now()))
		delay := a.sendNext(ctx, pacer, directed)
		if delay == 0 {
			continue
		}
		if !sockets.retryAt.IsZero() {
			delay = min(delay, sockets.retryAt.Sub(a.cfg.Now()))
		}
		timer.Reset(delay)
		select {
		case <-ctx.Done():
		case <-a.wake:
		case <-resumed:
		case <-timer.C:
		}
	}
	return nil
}

func (a *Announcer) setRunning(running bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.running = running
	a.setUrgent(false)
}

// setUrgent holds or releases Config.Urgent. The caller holds mu.
func (a *Announcer) setUrgent(urgent bool) {
	urgent = urgent && a.running && a.link.ready()
	switch {
	case urgent && a.release == nil:
		a.release = a.cfg.Urgent.Hold()
	case !urgent && a.release != nil:
		a.release()
		a.release = nil
	}
}

func (a *Announcer) report(err error) {
	if err != nil {
		a.cfg.Report(fmt.Errorf("announcing on %s: %w", a.cfg.Interface, err))
	}
}

// takeSocketSpec returns the sockets that are needed, or nil if they have not changed.
func (a *Announcer) takeSocketSpec() *socketSpec {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.socketsOutdated {
		return nil
	}
	a.socketsOutdated = false
	return a.vips.socketSpec(a.link.state.Index)
}

// sendNext sends at most one announcement, and returns the delay until it must be called again.
// Gratuitous announcements take precedence over directed ones. The first announcement of a VIP is
// not paced, because its clients send to the previous director until then.
func (a *Announcer) sendNext(ctx context.Context, pacer *pacer, directed *directedQueue) time.Duration {
	now := a.cfg.Now()
	delay, first, ok := a.nextDue(now)
	if !ok {
		return delay
	}
	if delay != 0 && !directed.pending() {
		return delay
	}
	if !first {
		if pause := pacer.delay(now); pause > 0 {
			return pause
		}
		pacer.take(now)
	}
	if delay != 0 {
		a.sendDirected(directed.next(ctx, now))
		return 0
	}
	if err := a.sendScheduled(now, directed); errors.Is(err, ethernet.ErrQueueFull) {
		return queueFullDelay
	}
	return 0
}

// mayAnnounce reports whether the fence and the link allow announcements. The caller holds mu.
func (a *Announcer) mayAnnounce() bool {
	return a.link.checkFence(a.handleStaleFrame) && a.link.ready()
}

// nextDue returns the delay until the next scheduled announcement, and whether that is the first of
// its VIP. ok is false while nothing may be sent.
func (a *Announcer) nextDue(now time.Time) (delay time.Duration, first, ok bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	ok = a.mayAnnounce()
	a.setUrgent(a.schedule.nextIsFirst())
	due, scheduled := a.schedule.next()
	if !ok || !scheduled {
		return untilEvent, false, ok
	}
	return max(0, due.Sub(now)), a.schedule.nextIsFirst(), true
}

// sendScheduled announces the VIP that is due, and queues its directed copies. It returns ErrSilent if there is none.
func (a *Announcer) sendScheduled(now time.Time, directed *directedQueue) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.mayAnnounce() {
		return ErrSilent
	}
	first := a.schedule.nextIsFirst()
	vip, ok := a.schedule.take(now)
	if !ok {
		return ErrSilent
	}
	// The next scheduled repetition normally retries a failed send. A VIP that was held back starts
	// over instead: in a large takeover it would otherwise wait for the repetitions of all others.
	err := a.sendGratuitous(vip)
	if errors.Is(err, ErrStale) || (first && errors.Is(err, ethernet.ErrQueueFull)) {
		a.schedule.start(vip, now)
	}
	if err != nil {
		return err
	}
	directed.clients.add(vip)
	switch {
	case a.schedule.pastBurst(vip):
		// During the burst, the previous director may still answer, and would look like a conflict.
		a.probeForConflict(vip)
	// A switch that suppresses ARP hides the broadcast from clients on nodes, so each node gets a copy. That can take
	// many seconds in a large cluster, and the API server's VIP goes first because every node uses it.
	case vip == a.cfg.ControlPlane:
		directed.controlPlane.add(vip)
	case a.inSmallFamily(vip):
		directed.smallFamilies.add(vip)
	default:
		directed.nodes(vip).add(vip)
	}
	return nil
}

// sendGratuitous broadcasts a VIP's announcement. The caller holds mu.
func (a *Announcer) sendGratuitous(vip netip.Addr) error {
	err := a.link.send(vip, ethernet.GratuitousFor(a.link.state.MAC, a.link.state.MAC, vip, a.vips.flags[vip])...)
	if err == nil {
		a.stats.Announced++
	}
	return err
}

// probeForConflict sends a request for an advertised VIP, if the node has an address to send it
// from. A host that answers for the VIP but never announces it can be detected in no other way; its
// reply becomes a Claim. The caller holds mu.
func (a *Announcer) probeForConflict(vip netip.Addr) {
	own := slices.DeleteFunc(slices.Clone(a.own), func(p netip.Prefix) bool { return a.vips.holds(p.Addr()) })
	source := ethernet.SourceFor(vip, own)
	if source.IsValid() && a.link.send(vip, ethernet.Request(a.link.state.MAC, source, vip)) == nil {
		a.stats.Asked++
	}
}

// directedTargets returns the recipients of a VIP's directed announcements, if it is still advertised.
func (a *Announcer) directedTargets(vip netip.Addr) []target {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.vips.announces(vip) {
		return nil
	}
	return a.neighbors.targets(vip)
}

// nodeTargets returns the nodes that get a copy of a VIP's initial burst, unless that is withdrawn or too late.
func (a *Announcer) nodeTargets(vip netip.Addr) []target {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.vips.announces(vip) || a.schedule.age(vip, a.cfg.Now()) > nodeCopyTimeout {
		return nil
	}
	return a.neighbors.nodeTargets(vip)
}

// sendDirected announces a VIP to one neighbor, if it is still advertised.
func (a *Announcer) sendDirected(vip netip.Addr, to target) {
	a.mu.Lock()
	defer a.mu.Unlock()
	var frame []byte
	if mac := a.link.state.MAC; to.addr.IsValid() {
		frame = ethernet.Directed(mac, vip, to.addr, to.mac)
	} else {
		frame = ethernet.GratuitousTo(to.mac, mac, vip, a.vips.flags[vip])
	}
	if a.vips.announces(vip) && a.mayAnnounce() && a.link.send(vip, frame) == nil {
		a.stats.Directed++
	}
}
