package staleflows

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff/syncwire"
)

// receiveNote handles the queries and the answers of another director.
func (t *tracker) receiveNote(note syncwire.Note, resolver syncwire.Resolver, now time.Time) {
	for _, r := range note.Targets {
		if match := resolver.Find(r); note.Kind == syncwire.Query {
			t.answer(match, now)
		} else {
			t.learn(note.Kind, r, match, now)
		}
	}
}

// answer replies to a query. Only the active director can say that a server is gone. In a rack without it, the others
// say what they have.
func (t *tracker) answer(match syncwire.Match, now time.Time) {
	role, reply := t.director.Role(match.Target.VIP.Addr()), match.Target.Record()
	switch s, kept := t.kept(match.Target, now); {
	case role == Standby, role == Remote && !match.Present:
	case match.Present:
		reply.Flags = syncwire.MethodFlags(match.Method)
		if remaining, draining := t.director.DrainRemaining(match.Key); draining {
			reply.Timeout = remaining + time.Second
		}
		t.note(syncwire.Present, reply)
	case kept:
		reply.Flags, reply.Timeout = s.method, s.keepUntil.Sub(now)+time.Second
		t.note(syncwire.Present, reply)
	default:
		t.note(syncwire.Absent, reply)
	}
}

// learn applies the active director's answer.
func (t *tracker) learn(kind syncwire.Kind, answer syncwire.Record, match syncwire.Match, now time.Time) {
	s := t.servers[match.Target]
	switch {
	case s == nil || t.isActive(match.Target):
	case kind == syncwire.Absent:
		// Later records would be those of new connections, after the server's return.
		s.absent = true
		if t.resolve(s, match, now) {
			delete(t.servers, match.Target)
		}
	case kind == syncwire.Present && t.removalCounts(s, match.Target):
		s.method = answer.Flags & syncwire.MethodMask
		s.confirm(answerTimeout, now)
	case kind == syncwire.Present && answer.Timeout > 0:
		// A standby ends a drain early only if it has no entries to lose.
		s.method, s.flushed, s.draining = answer.Flags&syncwire.MethodMask, false, true
		s.confirmedAt, s.keepUntil = now, now.Add(answer.Timeout)
	case kind == syncwire.Present:
		s.method, s.draining = answer.Flags&syncwire.MethodMask, false
		s.confirm(gracePeriod, now)
	}
}
