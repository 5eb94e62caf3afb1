// Package staleflows corrects the entries that connection sync creates for a real server that this kernel lacks.
//
// A sync message can arrive seconds after its server was removed, or before this director has added it. The kernel
// then creates an entry without a destination. It forwards like any other, but no removal of the server ends it, and
// its packets keep it alive. So a Corrector reads the same messages as the kernel. It binds such an entry when the
// server arrives, and deletes it when the active director lacks the server too. Start with tracker.track and tracker.resolve.
package staleflows

import (
	"cmp"
	"context"
	"net/netip"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

const (
	// stepInterval is how often pending corrections are reconsidered.
	stepInterval = 100 * time.Millisecond
	// maxQueued messages wait for the Corrector. That covers a burst of 40,000 records.
	maxQueued = 1024
)

// Role is a director's part in deciding whether a server is gone.
type Role int

// The roles for one VIP.
const (
	Standby Role = iota
	Active
	// Remote is a standby in a rack without the active director, which connection sync does not reach.
	Remote
)

// Director is the director whose kernel is corrected.
type Director interface {
	syncwire.Services
	// VIPs returns the addresses that Services knows.
	VIPs() []netstate.Key
	// Programmed reports whether Services has come to reflect all plans.
	Programmed() bool
	Role(vip netip.Addr) Role
	// HasPeers reports whether the pool has other directors.
	HasPeers() bool
	// AwaitAnnouncements returns when no announcement of a VIP is waiting for CPU time.
	AwaitAnnouncements(context.Context)
	// SharesIPVS reports whether kube-proxy has entries for the VIPs too. Only marks tell them apart.
	SharesIPVS() bool
	// DrainRemaining returns how much longer a destination may drain, or false if it is not draining.
	DrainRemaining(netstate.DestinationKey) (time.Duration, bool)
	// DrainTimeout returns how long another director may drain a server that the kernel lacks. It is 0 for a server
	// that has only failed its health check.
	DrainTimeout(service netstate.ServiceKey, server netip.Addr) time.Duration
	// ResumeDrain adds a tunneled server that the kernel lacks, at weight 0 and until a time at the latest.
	ResumeDrain(service netstate.ServiceKey, server netip.Addr, until time.Time)
	// EntriesLost reports that this standby has deleted entries of a VIP that the active director still has.
	EntriesLost(vip netip.Addr)
}

// Corrector corrects one kernel. Its methods are safe for concurrent use, and only Run blocks.
type Corrector struct {
	director Director
	channel  syncwire.Channel
	warn     func(error)
	queue    chan syncwire.Message
	// overflow is notified when the queue has lost a message.
	overflow wakeup.Signal
	demoted  wakeup.Signal
	// added has the new VIPs, and removals the destinations that have left the kernel.
	added    *wakeup.Set[netip.Addr]
	removals *wakeup.Set[syncwire.Target]

	// destinations has those of each VIP at the last call of UpdateVIP. It has a lock of its own, so that
	// programming never waits for a correction.
	destinationsMu sync.Mutex
	destinations   map[netip.Addr]map[netstate.DestinationKey]netstate.Destination

	mu      sync.Mutex
	tracker *tracker
}

// New returns a Corrector. It calls warn for an error that it can continue after.
func New(director Director, channel syncwire.Channel, warn func(error)) *Corrector {
	c := &Corrector{
		director: director, channel: channel, warn: warn, tracker: newTracker(director),
		queue: make(chan syncwire.Message, maxQueued), added: wakeup.NewSet[netip.Addr](), removals: wakeup.NewSet[syncwire.Target](),
		overflow: wakeup.NewSignal(), demoted: wakeup.NewSignal(), destinations: map[netip.Addr]map[netstate.DestinationKey]netstate.Destination{},
	}
	for _, key := range director.VIPs() {
		c.UpdateVIP(key.Addr)
	}
	return c
}

// Handle takes a message of another director.
func (c *Corrector) Handle(m syncwire.Message) {
	select {
	case c.queue <- m:
	default:
		c.overflow.Notify()
	}
}

// UpdateVIP reports that the kernel's state of a VIP may have changed.
func (c *Corrector) UpdateVIP(vip netip.Addr) {
	c.destinationsMu.Lock()
	defer c.destinationsMu.Unlock()
	state, known := c.director.State(vip)
	before, wasKnown := c.destinations[vip]
	if !known {
		delete(c.destinations, vip)
		return
	}
	c.destinations[vip] = state.Destinations
	if !wasKnown {
		c.added.Add(vip)
	}
	for key := range before {
		if _, stays := state.Destinations[key]; !stays {
			port := key.Service.Port
			c.removals.Add(syncwire.Target{
				Protocol: key.Service.Protocol, VIP: netip.AddrPortFrom(vip, port), Server: netip.AddrPortFrom(key.Addr, cmp.Or(key.Port, port)),
			})
		}
	}
}

// Demoted reports that the director is no longer active for some VIPs. No record has described the templates that its
// kernel has scheduled, so the Corrector reads them from the table.
func (c *Corrector) Demoted() {
	for _, key := range c.director.VIPs() {
		state, _ := c.director.State(key.Addr)
		for _, service := range state.Services {
			if service.Persistence > 0 {
				c.demoted.Notify()
				return
			}
		}
	}
}

// Kept returns the forwarding method of a server that the kernel lacks, but whose entries stay for now.
func (c *Corrector) Kept(target syncwire.Target) (syncwire.Flags, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s, kept := c.tracker.kept(target, time.Now())
	return s.method, kept
}

// Run corrects the kernel until ctx ends or a correction cannot be sent.
func (c *Corrector) Run(ctx context.Context) error {
	var sweeping sync.WaitGroup
	defer sweeping.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	swept := make(chan sweepResult, 1)
	// An idle Corrector has no timer.
	step := time.After(0)
	for {
		var out output
		select {
		case <-ctx.Done():
			return nil
		case m := <-c.queue:
			out = c.update(func(t *tracker) { t.receive(m, time.Now()) })
		case <-c.overflow:
			out = c.update(func(t *tracker) { t.sweeps.everything = true })
		case <-c.demoted:
			out = c.update(func(t *tracker) { t.sweeps.templates = true })
		case <-c.added.Signal:
			out = c.update(func(t *tracker) { t.sweeps.programmed(c.added.Take()) })
		case <-c.removals.Signal:
			out = c.update(func(t *tracker) { t.removed(c.removals.Take(), time.Now()) })
		case result := <-swept:
			if result.err != nil && ctx.Err() == nil {
				return result.err
			}
			out = c.update(func(t *tracker) { t.finishSweep(result, time.Now()) })
		case <-step:
			step = nil
			out = c.update(func(t *tracker) { t.step(time.Now()) })
		}
		if err := c.send(out); err != nil {
			return err
		}
		if out.sweep != nil {
			sweeping.Go(func() { swept <- out.sweep.run(ctx, c.director, c.channel, c.warn) })
		}
		if out.pending && step == nil {
			step = time.After(stepInterval)
		}
	}
}

func (c *Corrector) update(change func(*tracker)) output {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c.tracker)
	return c.tracker.take()
}

// send ignores a failure to reach the peers, because queries are repeated.
func (c *Corrector) send(out output) error {
	for kind, targets := range out.notes {
		for _, batch := range syncwire.Batches(targets) {
			if err := c.channel.SendToPeers(syncwire.Message{Note: syncwire.Note{Kind: kind, Targets: batch}}); err != nil {
				c.warn(err)
			}
		}
	}
	return c.channel.SendToKernel(out.corrections)
}
