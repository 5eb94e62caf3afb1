package director

import (
	"errors"
	"slices"
	"sync"

	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/bgproutes"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
)

// Ready returns nil if the director belongs to no pool, or is active. Any other director must be a candidate, or
// wait only for a peer, and must have had the BGP sessions that a rolling update depends on.
func (d *Director) Ready() error {
	s := d.current()
	switch pool := d.PoolName(); {
	case pool == "" && d.MembershipKnown():
		return nil
	case pool == "":
		return errors.New("it is not known yet which DirectorPool selects the node")
	case s == nil:
		return state.ErrPending
	}
	switch view := s.env.View(); {
	case view.Host.Err != nil:
		return view.Host.Err
	case view.Any(func(g *state.Group) bool { return g.Leader }):
		// The other directors and the agents take a pod that is not ready for a dead director.
		return nil
	default:
		return s.readiness.err()
	}
}

func (s *session) awaitedSessions() []string {
	return bgproutes.Awaited(s.env.View().Pool.BGP, s.bgpRoutes.Status(), s.env.Peers())
}

// readiness decides whether a standby is ready. The zero value is not. It is safe for concurrent use.
type readiness struct {
	mu        sync.Mutex
	evaluated bool
	waiting   Waiting
	sessions  []string
	// started is true once the standby has been ready. Sessions no longer count then: a router's failure would
	// otherwise make working directors look dead.
	started bool
}

// update takes the director's candidacy, and the result of bgproutes.Awaited. It reports whether the awaited
// sessions have changed.
func (r *readiness) update(waiting Waiting, sessions []string) (changed bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.evaluated, r.waiting = true, waiting
	if r.started {
		return false
	}
	changed = !slices.Equal(r.sessions, sessions)
	r.sessions = sessions
	r.started = len(sessions) == 0 && waiting.permitsReadiness()
	return changed
}

// awaited returns the names of the BGP peers that keep the standby from being ready.
func (r *readiness) awaited() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sessions
}

func (r *readiness) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case !r.evaluated:
		return state.ErrPending
	case !r.waiting.permitsReadiness():
		return errors.New(r.waiting.Message)
	case len(r.sessions) > 0:
		return errors.New(conditions.AwaitsSessions(r.sessions))
	default:
		return nil
	}
}

// permitsReadiness is true if only a peer is in the way, because that peer may be waiting for this pod to be ready.
func (w Waiting) permitsReadiness() bool {
	return w.For == WaitingForNothing || w.For == WaitingForPeer || w.For == WaitingForPeerGuard
}
