package liveness

import (
	"slices"
	"time"
)

// State is what a director knows about a peer's process.
type State uint8

// The states. A failing peer passes from Alive to Dead in this order, and any heartbeat makes it Alive again.
const (
	// Unknown means that the peer has not been reached, or was Dead before this process stalled.
	Unknown State = iota
	Alive
	// Overdue means that it claims a group, and will be Silent by the end of a network probe that starts now.
	Overdue
	// Silent means that several consecutive heartbeats are missing. It may only be busy or losing packets.
	Silent
	// Dead means that it has also failed a probe. See Cause.
	Dead
	// Left means that it shut down gracefully.
	Left
)

// Cause is the evidence that a peer is Dead.
type Cause uint8

const (
	// GossipProbes means that its process answers neither this director nor the others.
	GossipProbes Cause = iota + 1
	// NetworkProbe means that its node does not answer this director. It may only be paused.
	NetworkProbe
)

// Status is a peer's State with its history.
type Status struct {
	State State
	// LostAt is when the peer first was Silent or Dead. It is valid in these states.
	LostAt time.Time
	// DiedAt and Cause are valid in the state Dead.
	DiedAt time.Time
	Cause  Cause
}

// SilentSince returns the Status of a Silent peer.
func SilentSince(at time.Time) Status { return Status{State: Silent, LostAt: at} }

// Died returns the Status after the peer's death.
func (s Status) Died(at time.Time, cause Cause) Status {
	if !s.Lost() || at.Before(s.LostAt) {
		s.LostAt = at
	}
	return Status{State: Dead, LostAt: s.LostAt, DiedAt: at, Cause: cause}
}

// Is reports whether the peer is in one of the states.
func (s Status) Is(states ...State) bool { return slices.Contains(states, s.State) }

// Running reports whether the peer has been reached, and has neither died nor left.
func (s Status) Running() bool { return s.Is(Alive, Overdue, Silent) }

// Heard reports whether the peer's heartbeats arrive.
func (s Status) Heard() bool { return s.Is(Alive, Overdue) }

// Lost reports whether they have stopped without a graceful shutdown.
func (s Status) Lost() bool { return s.Is(Silent, Dead) }
