// Package webhook composes a director's optional notifications: the moves of floating addresses, and the current
// state. They do not depend on the API server. Start with Reporter.
package webhook

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/platform/notify"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Reasons of the optional messages.
const (
	// ReasonActiveServerChanged means that a floating address has moved to another server.
	//   - Event (webhook only)
	ReasonActiveServerChanged = "ActiveServerChanged"
	// ReasonCurrentState means that the director repeats its state, because `notify.stateInterval` has passed.
	//   - Event (webhook only)
	ReasonCurrentState = "CurrentState"
)

// longestTakeover is the guarantees' bound. A move within this time before a takeover may have had no director to report it.
const longestTakeover = 20 * time.Second

// Director is the state that messages describe.
type Director interface {
	PoolName() string
	// VIPs returns the pool's VIPs in order.
	VIPs() []netip.Addr
	// Leads reports whether this director is active for a VIP's group.
	Leads(vip netip.Addr) bool
	// ActiveServers has an entry for each floating VirtualServer of a VIP.
	ActiveServers(vip netip.Addr) []notify.ActiveServer
}

// Sender has the methods of notify.Sender.
type Sender interface {
	SendMove(notify.Message)
	SendOnce(context.Context, notify.Message)
}

// Options select the optional messages.
type Options struct {
	ActiveServers bool
	// StateInterval is 0 for no messages with the current state.
	StateInterval time.Duration
}

// Reporter sends the optional messages. Its methods do not block, except for Run.
type Reporter struct {
	node     string
	director Director
	sender   Sender
	options  atomic.Pointer[Options]
	// changed has the zero Addr if any VIP may have changed.
	changed    *wakeup.Set[netip.Addr]
	configured wakeup.Signal
	// moves belongs to one goroutine of Run.
	moves map[netip.Addr][]move
}

// move is the last change of a floating address's server.
type move struct {
	notify.ActiveServer

	// unsentSince is zero if there is nothing to report.
	unsentSince time.Time
}

// New returns a Reporter that sends nothing until Configure is called.
func New(node string, director Director, sender Sender) *Reporter {
	r := &Reporter{
		node: node, director: director, sender: sender,
		changed: wakeup.NewSet[netip.Addr](), configured: wakeup.NewSignal(), moves: map[netip.Addr][]move{},
	}
	r.options.Store(&Options{})
	return r
}

// Configure replaces the options.
func (r *Reporter) Configure(options Options) {
	if before := r.options.Swap(&options); *before != options {
		r.configured.Notify()
		r.changed.Add(netip.Addr{})
	}
}

// Changed records that the kernel's state of a VIP may have changed. It ignores the zero Addr.
func (r *Reporter) Changed(vip netip.Addr) {
	if vip.IsValid() && r.options.Load().ActiveServers {
		r.changed.Add(vip)
	}
}

// RoleChanged makes a new active director report the moves that its predecessor may have missed.
func (r *Reporter) RoleChanged() { r.changed.Add(netip.Addr{}) }

// Run sends messages until ctx ends.
func (r *Reporter) Run(ctx context.Context) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { r.repeatState(ctx) })
	for r.changed.Signal.Await(ctx) {
		for vip := range r.changed.Take() {
			switch {
			case !r.options.Load().ActiveServers:
				clear(r.moves)
			case vip.IsValid():
				r.follow(vip)
			default:
				r.changed.Add(r.director.VIPs()...)
			}
		}
	}
}

// follow updates the moves of a VIP, and reports them if this director is active.
func (r *Reporter) follow(vip netip.Addr) {
	before := r.moves[vip]
	delete(r.moves, vip)
	for _, current := range r.director.ActiveServers(vip) {
		last := advance(before, current)
		// Standbys track the moves too, but only the active director reports them. If it dies just then, its successor
		// reports the recent ones, so a receiver may get a move twice.
		if time.Since(last.unsentSince) < longestTakeover && r.director.Leads(vip) {
			last.unsentSince = time.Time{}
			r.sender.SendMove(r.moveMessage(last.ActiveServer))
		}
		r.moves[vip] = append(r.moves[vip], last)
	}
}

// advance returns the last move. The first server that a process sees is no move, because it may only have restarted.
func advance(before []move, current notify.ActiveServer) move {
	i := slices.IndexFunc(before, func(m move) bool { return m.Namespace == current.Namespace && m.Name == current.Name })
	switch {
	case i < 0, !before[i].Server.IsValid():
		return move{ActiveServer: current}
	case !current.Server.IsValid(), current.Server == before[i].Server:
		return before[i]
	default:
		current.Previous = before[i].Server
		return move{ActiveServer: current, unsentSince: time.Now()}
	}
}

func (r *Reporter) moveMessage(active notify.ActiveServer) notify.Message {
	return notify.Message{
		Time: time.Now(), Pool: r.director.PoolName(), Director: r.node,
		Kind: "VirtualServer", Namespace: active.Namespace, Name: active.Name,
		Type: "Normal", Reason: ReasonActiveServerChanged,
		Message:       fmt.Sprintf("%s has moved from %s to %s", active.Address, active.Previous, active.Server),
		Addresses:     []netip.Addr{active.Address},
		ActiveServers: []notify.ActiveServer{active},
	}
}

func (r *Reporter) repeatState(ctx context.Context) {
	for ctx.Err() == nil {
		var due <-chan time.Time
		if interval := r.options.Load().StateInterval; interval > 0 {
			due = time.After(interval)
		}
		select {
		case <-ctx.Done():
		case <-r.configured:
		case <-due:
			if state := r.stateMessage(); state.Pool != "" {
				r.sender.SendOnce(ctx, state)
			}
		}
	}
}

func (r *Reporter) stateMessage() notify.Message {
	message := notify.Message{
		Time: time.Now(), Pool: r.director.PoolName(), Director: r.node,
		Kind: "Director", Name: r.node, Type: "Normal", Reason: ReasonCurrentState,
	}
	for _, vip := range r.director.VIPs() {
		if r.director.Leads(vip) {
			message.Addresses = append(message.Addresses, vip)
			message.ActiveServers = append(message.ActiveServers, r.director.ActiveServers(vip)...)
		}
	}
	message.Message = fmt.Sprintf("active for %d VIPs", len(message.Addresses))
	return message
}
