package plan

import (
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// Spreads reports whether any director may forward any packet of the VIP, so that a router can share
// its traffic among them. With NAT or the cluster's proxy, replies must pass the node that received
// the request.
func (d Desired) Spreads() bool {
	for key, service := range d.State.Services {
		if policy := d.Policy(key); !service.Stateless() || policy.Proxied || policy.RackBound || policy.HostMethod == netstate.NAT {
			return false
		}
	}
	return len(d.State.Services) > 0
}

func (s *Snapshot) usesBGP() bool { return s.Pool != nil && s.Pool.Spec.BGP != nil }

// schedulesOnlySYN reports whether a port needs netstate.GuardKey.Stateful. With BGP, sloppy mode
// stays on for the spread VIPs, and would send the unknown connections of other services to arbitrary
// servers instead of the relay.
func (s *Snapshot) schedulesOnlySYN(vs *parsed.VirtualServer, protocol netstate.Protocol) bool {
	return s.usesBGP() && protocol == netstate.TCP && s.canShield(vs)
}

// shieldsLimit reports whether a VirtualServer needs netstate.GuardKey.Stateful so that sloppy mode cannot bypass its
// connection limit. It gets no mark for that alone: a mark replaces the IPVS service, which ends open connections.
func (s *Snapshot) shieldsLimit(vs *parsed.VirtualServer, marked bool) bool {
	return marked && vs.Policy.ConnectionsPerSecond > 0 && s.canShield(vs)
}

// canShield reports whether the guard can hide a VirtualServer's TCP ports from sloppy mode. Persistent NAT stays
// unmarked: see checkTranslatable.
func (s *Snapshot) canShield(vs *parsed.VirtualServer) bool {
	persistentNAT := vs.HostMethod.Kernel == netstate.NAT && vs.Service.Persistence > 0
	return !persistentNAT && s.guarded() && !vs.Service.Stateless() && !vs.Proxied()
}
