package flows

import "net/netip"

// This file has the conditions of the cases for connections that pods open.

func (e *entry) isFromVIP() bool {
	return e.desired.sources[e.Client.Addr()] && e.Client.Addr() != e.Source.Addr()
}

// ownVIP returns the zero Addr unless a selected pod has opened the flow.
func (e *entry) ownVIP() netip.Addr { return e.desired.egress.Pods[e.Source.Addr()] }

func (e *entry) usesForeignVIP() bool { return e.isFromVIP() && e.Client.Addr() != e.ownVIP() }

func (e *entry) usesLostPort() bool {
	return e.isFromVIP() && !e.isUDP() && !e.desired.egress.Sources[e.Client.Addr()].Ports.Contains(e.Client.Port())
}

func (e *entry) hasOutdatedUDPSource() bool {
	vip := e.ownVIP()
	if !e.isUDP() || !vip.IsValid() {
		return false
	}
	if !e.desired.egress.Applies(vip, e.Server.Addr()) {
		return e.isFromVIP()
	}
	ports := e.desired.egress.Sources[vip].UDPPorts(e.Source.Port())
	return e.Client.Addr() != vip || !ports.Contains(e.Client.Port())
}
