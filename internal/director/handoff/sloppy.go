package handoff

import (
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// relayState describes whether unknown connections go to the previous director.
type relayState int

const (
	// relayUnknown means that the relay of the previous process may still be in place.
	relayUnknown relayState = iota
	relayOn
	relayOff
)

// Sloppy returns the desired sloppy mode, or nil to leave it unchanged. It also reports whether
// this process has applied that mode; the previous process may have set another.
func (r *Relay) Sloppy() (mode *netstate.Sloppy, applied bool) {
	if !r.planned() {
		return nil, true
	}
	schedulers := r.schedulers()
	desired, ok := r.desiredRelay()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !ok && r.applied != nil {
		desired = *r.applied
	}
	view := r.env.View()
	mode = sloppyMode(schedulers, r.state(desired, view.Pool.Guard && view.Any(hasPrevious)))
	if view.Pool.BGP != nil {
		// Standbys get traffic too, and a router sends an ICMP error to any of them. The guard hides
		// the other TCP services from sloppy mode: see netstate.GuardKey.Stateful.
		mode = &netstate.Sloppy{TCP: schedulers.StatelessTCP, SCTP: schedulers.StatelessSCTP}
		mode.ICMP = mode.TCP || mode.SCTP
	}
	return mode, mode == nil || view.Host.Sloppy != nil && *view.Host.Sloppy == *mode
}

// state returns relayOn if a relay is both desired and programmed. A relay is possible if there is
// a guard and a previous director. The caller holds mu.
func (r *Relay) state(desired guard.Relay, possible bool) relayState {
	switch {
	case !possible:
		return relayOff
	case r.applied == nil && r.retry.failure == "":
		return relayUnknown
	case r.applied == nil || len(r.applied.To) == 0 || len(desired.To) == 0:
		return relayOff
	default:
		return relayOn
	}
}

// sloppyMode returns the protocols for which IPVS must schedule packets of unknown connections.
//
// That is right for a stateless service, which picks the server that has the connection. For any
// other TCP service it is wrong while the previous director may know the connection, because
// another server would reset it. The setting is node-wide, so with both kinds of service it is on
// only while there is no relay. See the manual's page on schedulers.
//
// It also lets packets that no connection limit counts create entries. A limit of another service therefore keeps it off,
// unless the guard shields that service.
func sloppyMode(s programmer.Schedulers, relay relayState) *netstate.Sloppy {
	mode := &netstate.Sloppy{TCP: s.StatelessTCP && !s.LimitedTCP, SCTP: s.StatelessSCTP && !s.LimitedSCTP}
	if !mode.TCP || !s.OtherTCP {
		return mode
	}
	if relay == relayUnknown {
		return nil
	}
	mode.TCP = relay == relayOff
	return mode
}
