package syncwire

import (
	"encoding/binary"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Services is what this director has in its kernel.
type Services interface {
	// State returns the last observed state of a VIP, or false if the director does not know the VIP.
	State(vip netip.Addr) (netstate.State, bool)
	// MarkOf returns the firewall mark of a marked service, and MarkedService the reverse.
	MarkOf(netstate.ServiceKey) uint32
	MarkedService(mark uint32) (netstate.ServiceKey, bool)
}

// Match is what the kernel has for a record.
type Match struct {
	// Target is the record's server. In a service with several ports, it has the one that names the service.
	Target Target
	// KnownVIP is false for the connections of other programs, and for a VIP that is not programmed yet.
	KnownVIP bool
	// Key is the destination's. Only its Service is set unless Present is true.
	Key     netstate.DestinationKey
	Service netstate.Service
	Present bool
	Method  netstate.Method
}

// Resolver finds the destinations of records. It caches the state of VIPs, so it must not outlive one batch.
type Resolver struct {
	services Services
	ports    map[port]portState
}

type port struct {
	protocol netstate.Protocol
	vip      netip.AddrPort
}

type portState struct {
	state   netstate.State
	known   bool
	service netstate.ServiceKey
}

// NewResolver returns a Resolver for the current state.
func NewResolver(services Services) Resolver { return Resolver{services, map[port]portState{}} }

// Find returns the match of a record.
func (r Resolver) Find(record Record) Match {
	if record.Protocol != 0 {
		return r.FindTarget(Target{record.Protocol, record.VIP, record.Server})
	}
	service, found := r.services.MarkedService(binary.BigEndian.Uint32(record.VIP.Addr().AsSlice()))
	if !found {
		return Match{}
	}
	return r.FindTarget(targetOf(service, record.Server.Addr()))
}

// targetOf returns a server that keeps the client's port.
func targetOf(service netstate.ServiceKey, server netip.Addr) Target {
	return Target{service.Protocol, netip.AddrPortFrom(service.Key.Addr, service.Port), netip.AddrPortFrom(server, service.Port)}
}

// FindTarget returns the match of a target.
func (r Resolver) FindTarget(target Target) Match {
	at := port{target.Protocol, target.VIP}
	p, cached := r.ports[at]
	if !cached {
		p.state, p.known = r.services.State(target.VIP.Addr())
		p.service, _ = p.state.ServiceAt(netstate.Key{Addr: target.VIP.Addr()}, target.Protocol, target.VIP.Port())
		r.ports[at] = p
	}
	if p.service.Marked && target.Server.Port() == target.VIP.Port() {
		target = targetOf(p.service, target.Server.Addr())
	}
	// A service that has gained or lost its mark drains in its other form.
	other := p.service
	other.Marked = !other.Marked
	for _, service := range [...]netstate.ServiceKey{p.service, other} {
		if key, found := destinationOf(p.state, service, target.Server); found {
			return Match{target, true, key, p.state.Services[service], true, p.state.Destinations[key].Method}
		}
	}
	return Match{Target: target, KnownVIP: p.known, Key: netstate.DestinationKey{Service: p.service}, Service: p.state.Services[p.service]}
}

func destinationOf(state netstate.State, service netstate.ServiceKey, server netip.AddrPort) (netstate.DestinationKey, bool) {
	for _, port := range [...]uint16{server.Port(), 0} {
		key := netstate.DestinationKey{Service: service, Addr: server.Addr(), Port: port}
		if _, found := state.Destinations[key]; found {
			return key, true
		}
	}
	// These entries have the client's port, whatever the destination's is (ip_vs_sched_persist in ip_vs_core.c).
	if service.Marked && state.Services[service].Persistence > 0 {
		for key := range state.Destinations {
			if key.Service == service && key.Addr == server.Addr() {
				return key, true
			}
		}
	}
	return netstate.DestinationKey{}, false
}

// Complete adds to an entry of ReadTable what a kernel needs to find its destination, and to forward without one.
func (r Resolver) Complete(entry Record, m Match, method Flags) Record {
	entry.Flags |= method
	if m.Key.Service.Marked {
		entry.Mark = r.services.MarkOf(m.Key.Service)
	}
	if entry.IsTemplate() {
		// The kernel renews a template with the timeout of its last record.
		entry.Timeout = max(m.Service.Persistence, entry.Timeout)
		entry.Server = m.TemplateServer(entry)
	}
	return entry
}

// TemplateServer returns the server with which a kernel finds the destination of a template. The template of a marked
// service has the port 0, with which ip_vs_find_dest in ip_vs_ctl.c misses a destination that has a port.
func (m Match) TemplateServer(template Record) netip.AddrPort {
	if !m.Present {
		return template.Server
	}
	return netip.AddrPortFrom(template.Server.Addr(), m.Key.Port)
}
