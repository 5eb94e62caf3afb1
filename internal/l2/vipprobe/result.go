package vipprobe

import (
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// State is the outcome of probing a service.
type State string

// The zero State is Unknown.
const (
	// Unknown means that the probe could not be sent or its replies could not be received.
	Unknown State = ""
	// Reached means that the director forwarded the packet: a real server replied, or the packet
	// returned because IPVS chose the prober's node as the real server.
	Reached State = "Reached"
	// Dropped means that there was no reply although the director's node is up, or that the reply
	// was an ICMP "administratively prohibited" error.
	Dropped State = "Dropped"
	// Refused means that the reply was a TCP reset or another ICMP error. Firewalls, IPVS and real
	// servers all send these.
	Refused State = "Refused"
	// RoutedBack means that a real server forwarded the packet, so it lacks the VIP.
	RoutedBack State = "RoutedBack"
)

// Result is the outcome of probing one service on one director.
type Result struct {
	Service netstate.ServiceKey
	// Director is the name of the director's node.
	Director string
	State    State
	// By is the name of the probing node, and At the start of the probe.
	By string
	At time.Time
}

// Observation is the evidence that one probe or counter reading gives about a service on a
// director.
type Observation uint8

// The zero Observation is Inconclusive.
const (
	Inconclusive Observation = iota
	// Accepting means that a packet reached IPVS.
	Accepting
	// Dropping means that packets arrived but none reached IPVS.
	Dropping
)

// Observation returns the evidence in the result. Refused is inconclusive, because a real server
// may have sent the refusal.
func (r Result) Observation() Observation {
	switch r.State {
	case Reached:
		return Accepting
	case Dropped:
		return Dropping
	default:
		return Inconclusive
	}
}
