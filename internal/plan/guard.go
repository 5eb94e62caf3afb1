package plan

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// qualifiers returns the guard entries that each port of a VirtualServer needs in addition to those
// that open and mark it. They have no VIP or port yet. marked means that all its services are.
func (s *Snapshot) qualifiers(vs *parsed.VirtualServer, marked bool) (entries []netstate.GuardKey) {
	if vs.Proxied() || vs.ProxiesInternal {
		entries = append(entries, netstate.GuardKey{Proxied: vs.Proxied(), Internal: !vs.Proxied()})
	}
	if vs.HostMethod.Masquerades {
		entries = append(entries, netstate.GuardKey{Masqueraded: true})
	}
	if s.schedulesOnlySYN(vs, netstate.TCP) || s.shieldsLimit(vs, marked) {
		entries = append(entries, netstate.GuardKey{Stateful: true})
	}
	if rate := vs.Policy.ConnectionsPerSecond; rate > 0 {
		first := vs.PortGroups()[0][0]
		limit := netstate.Limit{
			PerSecond: rate, PerClient: vs.Policy.ClientConnectionsPerSecond, Of: netstate.ServicePort{Protocol: first.Protocol, Number: first.Number},
		}
		entries = append(entries, netstate.GuardKey{Limit: limit})
	}
	for _, clients := range s.refusedClients(vs) {
		entries = append(entries, netstate.GuardKey{Refused: clients})
	}
	return entries
}

// addGuardEntries adds the entries for the ports of one service. local means that this node may be
// one of its real servers. IPVS keeps the local clients of hostPorts, because it gets its packets untracked, and so no NAT
// rule can capture them.
func (d *Desired) addGuardEntries(
	service netstate.ServiceKey, ports []parsed.Port, qualifiers []netstate.GuardKey, local bool, hostPorts []netstate.ServicePort,
) {
	for i, p := range ports {
		isHostPort := slices.ContainsFunc(hostPorts, func(h netstate.ServicePort) bool { return p.Range().Contains(h.Protocol, h.Number) })
		entries := []netstate.GuardKey{{}, {Marked: service.Marked}}
		if i > 0 {
			entries = []netstate.GuardKey{{Marked: true, For: netstate.ServicePort{Protocol: service.Protocol, Number: service.Port}}}
		}
		if service.Marked && !local {
			entries = append(entries, netstate.GuardKey{Remote: true})
		}
		for _, k := range append(entries, qualifiers...) {
			if k.Stateful && p.Protocol != netstate.TCP {
				continue
			}
			if k.Internal && isHostPort {
				continue
			}
			k.VIP = d.Key.Addr
			k.Protocol = p.Protocol
			k.Port = p.Number
			k.EndPort = p.End
			d.State.Guard[k] = netstate.Present{}
		}
	}
}

// servesLocally reports whether this director may be a real server or the sorry server.
func (r *resolver) servesLocally(candidates []*candidate, sorry netip.Addr) bool {
	isLocal := func(addr netip.Addr) bool { return r.isDirector(addr) && (r.reach(addr).Local || !r.reach(addr).known) }
	return isLocal(sorry) || slices.ContainsFunc(candidates, func(c *candidate) bool { return c.excluded == nil && !c.method.ViaNode && isLocal(c.addr) })
}
