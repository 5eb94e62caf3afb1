// Package health finds out which real servers answer. Identical probes run
// once, however many services use them; what they find goes through a pure
// state machine with rise and fall counts.
package health

import (
	"net/netip"
	"time"
)

// Type is a kind of check.
type Type string

// The kinds of check that exist, by their API names.
const (
	TCP  Type = "TCP"
	HTTP Type = "HTTP"
	GRPC Type = "GRPC"
	SMTP Type = "SMTP"
	DNS  Type = "DNS"
	UDP  Type = "UDP"
	ICMP Type = "ICMP"
	// Node asks whether the node of a pod is there. No user asks for it: plans do, for pods
	// that are reached through their nodes.
	Node Type = "Node"
	// RemoteNode asks the same of a node behind a router.
	RemoteNode Type = "RemoteNode"
	// VIP asks a real server for the VIP, with the frames that direct routing sends: the VIP is the
	// target's address, and Server says who is meant. It is a TCP check whose target is
	// VirtualAddress.
	VIP Type = "VIP"
)

// AsksHost says whether a check of the type has no port.
func (t Type) AsksHost() bool { return t == ICMP }

// checksNode reports whether the check is one that the operator adds for a node, not one of a tenant.
func (t Type) checksNode() bool { return t == Node || t == RemoteNode }

// Probe is one check of one address. It is comparable, and its Target is what
// makes two probes the same: one with a changed schedule keeps its state.
type Probe struct {
	Target   Target
	Schedule Schedule
}

// Target is what is asked, and how.
type Target struct {
	Type Type
	Addr netip.Addr
	// Port is 0 for a check that asks the host.
	Port     uint16
	Question Question
	// Server is the real server that is meant if Addr is not its own; zero if it is.
	Server netip.AddrPort
}

// Schedule says how often a probe runs and what its results mean. All
// durations are positive.
type Schedule struct {
	// Interval is the time from the start of one try to the start of the next.
	Interval time.Duration
	// Timeout bounds one try.
	Timeout time.Duration
	// RetryInterval is the time between the tries after a first failure of a
	// server that is up.
	RetryInterval time.Duration
	// FailureThreshold is how many failures in a row take a server down.
	FailureThreshold int
	// SuccessThreshold is how many successes in a row bring a server up.
	SuccessThreshold int
}

// Status is what is known of a target.
type Status int

// Unknown is a state of its own: nobody has looked yet, or not often enough.
const (
	Unknown Status = iota
	Up
	Down
)

// String returns the verdict's name as status shows it.
func (v Status) String() string {
	switch v {
	case Up:
		return "Up"
	case Down:
		return "Down"
	default:
		return "Unknown"
	}
}
