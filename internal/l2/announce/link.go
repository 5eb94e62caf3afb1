package announce

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// ErrBondMode means that the announcement interface is a bond whose mode rewrites ARP.
var ErrBondMode = errors.New("unsupported bond mode")

// CheckBondMode returns an error that wraps ErrBondMode if VIPs cannot be announced on a bond of
// this mode. The mode is the first word of /sys/class/net/BOND/bonding/mode, or "" for other links.
//
// balance-alb rewrites ARP replies to spread clients over its ports, and both it and balance-tlb
// send from the ports' own MAC addresses (Linux, drivers/net/bonding/bond_alb.c). Neighbors and
// conflict detection would see several MAC addresses for one VIP.
func CheckBondMode(mode string) error {
	if mode == "balance-alb" || mode == "balance-tlb" {
		return fmt.Errorf("%w: %s sends from the MAC addresses of its ports; use active-backup, 802.3ad or balance-xor", ErrBondMode, mode)
	}
	return nil
}

// fencedLink sends frames only while the interface is usable and the fence is fresh. It is not safe
// for concurrent use.
type fencedLink struct {
	fence           *Fence
	state           LinkState
	unsupportedBond bool
	ports           map[ethernet.Family]ethernet.Port
	// drainedStalls is the fence's stall count when the sockets were last drained.
	drainedStalls uint64
	sendErrors    uint64
}

func newFencedLink(fence *Fence) *fencedLink {
	return &fencedLink{fence: fence, ports: map[ethernet.Family]ethernet.Port{}}
}

// update records the interface's state, and reports whether neighbors or switches may now have
// outdated entries. The error comes from CheckBondMode.
func (l *fencedLink) update(state LinkState) (reannounce bool, err error) {
	err = CheckBondMode(state.BondMode)
	before, wasReady := l.state, l.ready()
	l.state, l.unsupportedBond = state, err != nil
	moved := state.MAC != before.MAC || state.Index != before.Index || state.ActivePort != before.ActivePort
	return l.ready() && (!wasReady || moved), err
}

// usable reports whether the interface exists and is a valid source of frames.
func (l *fencedLink) usable() bool {
	return l.state.Index != 0 && l.state.MAC.IsUnicast() && !l.unsupportedBond
}

// ready reports whether the interface is usable and has carrier.
func (l *fencedLink) ready() bool { return l.usable() && l.state.Up }

// canSend reports whether the interface is usable and has a socket for the VIP's family.
func (l *fencedLink) canSend(vip netip.Addr) bool {
	return l.usable() && l.ports[ethernet.FamilyOf(vip)] != nil
}

// checkFence reports whether the fence is fresh. After a stall it first drains the sockets into
// handleStale: a reply to a request from that time could pull a client away from the new owner.
func (l *fencedLink) checkFence(handleStale func(ethernet.Family, []byte)) bool {
	fresh, stalls := l.fence.state()
	if !fresh || stalls == l.drainedStalls {
		return fresh
	}
	l.drainedStalls = stalls
	for family, port := range l.ports {
		// The socket's reader gets the same error and handles it.
		_ = ethernet.Drain(port, func(frame []byte) { handleStale(family, frame) })
	}
	return l.fence.Fresh()
}

// send sends frames for a VIP and stops at the first error. It checks the fence immediately before
// each frame, and after a stall returns ErrStale until checkFence has drained the sockets.
func (l *fencedLink) send(vip netip.Addr, frames ...[]byte) error {
	if !l.canSend(vip) {
		return ErrSilent
	}
	return l.sendOn(l.ports[ethernet.FamilyOf(vip)], frames)
}

// sendOn is like send, with a socket that may be the caller's.
func (l *fencedLink) sendOn(port ethernet.Port, frames [][]byte) error {
	for _, frame := range frames {
		if fresh, stalls := l.fence.state(); !fresh || stalls != l.drainedStalls {
			return ErrStale
		}
		if err := port.Send(frame); err != nil {
			l.sendErrors++
			return err
		}
	}
	return nil
}
