package flows

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// This file has the conditions of the cases for connections that pods open.

func (e *entry) isFromVIP() bool {
	return e.desired.sources[e.Client.Addr()] && e.Client.Addr() != e.Source.Addr()
}

// ownVIP returns the zero Addr unless a selected pod has opened the flow.
func (e *entry) ownVIP() netip.Addr { return e.desired.egress.Pods[e.Source.Addr()] }

func (e *entry) usesForeignVIP() bool { return e.isFromVIP() && e.Client.Addr() != e.ownVIP() }

func (e *entry) mayBeSelected() bool {
	return e.desired.egress.Incomplete && e.isFromVIP() && !slices.Contains(e.desired.egress.Known, e.Source.Addr())
}

func (e *entry) usesLostPort() bool {
	return e.isFromVIP() && !e.isUDP() && !e.desired.egress.Sources[e.Client.Addr()].Owns(e.Client.Port())
}

func (e *entry) hasOutdatedUDPSource() bool {
	vip := e.ownVIP()
	if !e.isUDP() || !vip.IsValid() {
		return false
	}
	if !e.desired.egress.Applies(vip, e.Server.Addr()) {
		return e.isFromVIP()
	}
	source := e.desired.egress.Sources[vip]
	hasRightPort := source.Owns(e.Client.Port())
	if served, found := source.ServedFrom(e.Source.Port()); found {
		hasRightPort = served.Contains(e.Client.Port())
	}
	return e.Client.Addr() != vip || !hasRightPort
}

func (e *entry) isOpenTCP() bool { return e.Protocol == netstate.TCP && e.Replied && !e.Closed }

func (e *entry) isFinishing() bool {
	return e.isOpenTCP() && e.isFromVIP() && e.desired.egress.Finishing[e.Source.Addr()] == e.Client.Addr()
}

// lacksVIP reports whether the rules would give a TCP connection a VIP that it does not have.
func (e *entry) lacksVIP() bool {
	vip := e.ownVIP()
	return e.Protocol == netstate.TCP && vip.IsValid() && e.Client.Addr() != vip && e.desired.egress.Applies(vip, e.Server.Addr())
}

func (e *entry) isAttemptWithoutVIP() bool { return !e.Replied && e.lacksVIP() }

// blocksServedPort finds a client's flow that began while the pod's own flow to that client used the node's range. The two
// collided, so the kernel changed the client's port.
func (e *entry) blocksServedPort() bool {
	vip := e.Destination.Addr()
	rewritten := e.Client.Addr() == e.Source.Addr() && e.Client.Port() != e.Source.Port()
	if !e.isUDP() || !rewritten || e.desired.egress.Pods[e.Server.Addr()] != vip {
		return false
	}
	served, _ := e.desired.egress.Sources[vip].ServedFrom(e.Server.Port())
	return served.Contains(e.Destination.Port()) && e.desired.egress.Applies(vip, e.Source.Addr())
}
