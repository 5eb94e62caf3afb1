package gossip

import (
	"cmp"
	"net/netip"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// sendSchedule paces the messages. The loop also steps between its ticks.
type sendSchedule struct {
	// urgent means that a change has not been sent yet.
	urgent bool
	// repeats is how many more times the state is sent ahead of its interval.
	repeats int
	// nextTick is the earliest time for messages that are not urgent, and stateAt when the state was last sent.
	nextTick, stateAt time.Time
}

// Observe implements liveness.Gossip.
func (g *Gossip) Observe(now, resumedAt time.Time) {
	before := g.View()
	g.mu.Lock()
	view := View{Now: now, Members: g.members.list(now, resumedAt), ResumedAt: resumedAt}
	changed := g.changed
	g.changed = false
	if g.members.anyLate(now) {
		g.probes.open()
	}
	g.mu.Unlock()
	g.view.Store(&view)
	same := func(a, b Member) bool { return a.Liveness == b.Liveness && a.Suspicion == b.Suspicion }
	if changed || !slices.EqualFunc(view.Members, before.Members, same) {
		g.cfg.Changed()
	}
}

// Send implements liveness.Gossip.
func (g *Gossip) Send(now time.Time) (next liveness.Schedule) {
	view := g.View()
	g.mu.Lock()
	next.Deadline.Add(g.members.nextSilence(now, view.ResumedAt))
	list := g.list
	if list == nil {
		g.mu.Unlock()
		return next
	}
	g.rotateKeys(now)
	messages := g.dueMessages(now)
	var targets map[string]netip.AddrPort
	if len(messages) > 0 {
		targets = g.members.targets()
	}
	if g.claims() {
		next.Deadline.Add(g.sending.nextTick.Add(tickSlack))
	} else {
		next.Following = slices.ContainsFunc(view.Members, Member.beats)
	}
	g.mu.Unlock()
	for _, message := range messages {
		g.send(list, targets, message)
	}
	return next
}

// beats reports whether the member's next message is due within a tick.
func (m Member) beats() bool { return len(m.DirectClaims) > 0 && m.Suspected().Is(liveness.Alive) }

// claims reports whether this director is active for a group. g.mu must be held.
func (g *Gossip) claims() bool { return g.state != nil && len(g.state.Claims) > 0 }

// markChanged wakes the loop if the members have changed. g.mu must be held.
func (g *Gossip) markChanged(changed bool) {
	if changed {
		g.changed = true
		g.cfg.Wake.Notify()
	}
}

// resendState sends the state at once, and repeats it. g.mu must be held.
func (g *Gossip) resendState() {
	g.sending.repeats = repeats + 1
	g.sending.urgent = true
	g.cfg.Wake.Notify()
}

// rotateKeys advances the key rotation. g.mu must be held.
func (g *Gossip) rotateKeys(now time.Time) {
	if keys := g.keys.at(now, g.cfg.keyGrace); !hasKeys(g.keyring, keys) {
		if err := installKeys(g.keyring, keys); err != nil {
			g.warnings.warn("Failed to rotate the gossip keys", "error", err)
		}
	}
}

// tickSlack is how early a step may be and still count as the tick.
const tickSlack = 2 * time.Millisecond

// dueMessages encodes the messages to send now. g.mu must be held.
func (g *Gossip) dueMessages(now time.Time) (messages [][]byte) {
	s := &g.sending
	if !s.urgent && now.Before(s.nextTick) {
		return nil
	}
	s.urgent = false
	tick := min(g.interval(), activeInterval)
	s.nextTick = now.Add(tick / 2)
	if g.claims() {
		wait := wakeup.NextTick(tick)
		if wait <= tickSlack {
			wait += tick
		}
		s.nextTick = g.cfg.Now().Add(wait - tickSlack)
	}
	// The next tick would be too late.
	due := s.repeats > 0 || now.Sub(s.stateAt) >= g.interval()-tick
	if g.state != nil && due {
		s.repeats = max(s.repeats-1, 0)
		s.stateAt = now
		if message := g.stateMessage(false); message != nil {
			messages = append(messages, message)
		}
	}
	return append(messages, g.dueHealth(now)...)
}

func (g *Gossip) interval() time.Duration {
	if g.claims() {
		return cmp.Or(g.state.Heartbeat, activeInterval)
	}
	return idleInterval
}

// stateMessage encodes the state with the next sequence number. g.mu must be held.
func (g *Gossip) stateMessage(leaving bool) []byte {
	g.number++
	buf, err := encodeState(stateMessage{
		State: *g.state, Sequence: sequence{Started: g.started, Number: g.number, Leaving: leaving}, Interval: g.interval(),
	})
	if err != nil {
		g.warnings.warn("Failed to encode this director's gossip state", "error", err)
		return nil
	}
	return buf
}

func (g *Gossip) send(list *memberlist.Memberlist, targets map[string]netip.AddrPort, message []byte) {
	for node, addr := range targets {
		if err := list.SendToAddress(memberlist.Address{Addr: addr.String(), Name: node}, message); err != nil {
			g.cfg.Count(Fault)
			g.cfg.Log.Debug("Failed to send gossip", "to", node, "address", addr, "error", err)
			continue
		}
		g.cfg.Count(Sent)
	}
}
