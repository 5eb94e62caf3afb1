package state

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Fault is a problem with a secondary network that has a VIP or gateway, or with a whole address family.
type Fault struct {
	// Network has the length 0 for an address family.
	Network netip.Prefix
	Kind    FaultKind
	Message string
}

// FaultKind classifies a Fault. A higher value is more certain to stop traffic.
type FaultKind int

const (
	// NoFault means that the network works, as far as is known.
	NoFault FaultKind = iota
	// Unverified means that the only known neighbor is silent, so either end may have failed.
	Unverified
	// Silent means that the interface has carrier, but none of several neighbors answers.
	Silent
	// Down means that the interface is missing, unusable, or without carrier or address.
	Down
)

// WorstFault returns the first of the most serious faults, or the zero Fault.
func (v *View) WorstFault() (worst Fault) {
	for _, fault := range v.Faults {
		if fault.Kind > worst.Kind {
			worst = fault
		}
	}
	return worst
}

// FaultOf returns the fault of a VIP's network, or the zero Fault.
func (v *View) FaultOf(vip netip.Addr) Fault {
	for _, fault := range v.Faults {
		if fault.Affects(vip, v.Placement) {
			return fault
		}
	}
	return Fault{}
}

// Affects reports whether an address belongs on the faulty network, and not on a more specific one.
func (f Fault) Affects(vip netip.Addr, p *netstate.Placement) bool {
	if f.Network.Bits() == 0 {
		return f.Network.Contains(vip)
	}
	return f.Network.Contains(vip) && !p.Pins(vip) && p.Connected.Of(vip).Address.Bits() <= f.Network.Bits()
}
