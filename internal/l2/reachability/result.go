package reachability

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// State is what came of opening a service.
type State string

// The zero State is Unknown.
const (
	// Unknown says nothing about the director: nothing could be sent, or heard.
	Unknown State = ""
	// Reached means that the director took the packet: a real server answered, or the
	// packet came back to the prober, whose node is the server that IPVS chose.
	Reached State = "Reached"
	// Dropped means that nothing came back although the director's machine is there, or
	// that the error came by which a firewall says that it prohibits something.
	Dropped State = "Dropped"
	// Refused means that somebody answered with a reset, or with an ICMP error that
	// firewalls, IPVS and hosts send alike.
	Refused State = "Refused"
)

// Result is what a prober found out about a service on a director.
type Result struct {
	Service netstate.ServiceKey
	// Director is the name of the director's node.
	Director string
	State    State
	// By is the name of the node that asked, At when it began to.
	By string
	At time.Time
}

// Sign is what one look at a director's service says.
type Sign uint8

// The zero Sign says nothing.
const (
	NoSign Sign = iota
	// Takes means that something got to the director's IPVS.
	Takes
	// Drops means that nothing did of what arrived.
	Drops
)

// Sign returns what the result says about the director. A refusal says nothing: a real
// server may have sent it.
func (r Result) Sign() Sign {
	switch r.State {
	case Reached:
		return Takes
	case Dropped:
		return Drops
	default:
		return NoSign
	}
}
