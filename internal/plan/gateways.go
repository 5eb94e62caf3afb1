package plan

import (
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/plan/parsed"
)

// GatewayKeys returns the keys of a pool's gateways, which need a plan like the VIPs do. The pool
// may be nil.
func GatewayKeys(pool *v1alpha1.DirectorPool) (keys []netstate.Key) {
	for _, addr := range parsed.Gateways(pool) {
		keys = append(keys, netstate.Key{Addr: addr})
	}
	return keys
}

// Empty reports whether the address is neither a VIP nor a gateway, and must be removed.
func (d Desired) Empty() bool { return len(d.State.Services) == 0 && !d.Gateway.IsValid() }

// gatewayNetwork returns the network of one of the pool's gateways, or why it cannot be used.
func (s *Snapshot) gatewayNetwork(addr netip.Addr) (network netstate.Network, problem string) {
	network = s.LocalNode.Connected.Of(addr)
	switch {
	case !s.guarded():
		return network, "requires the guard"
	case s.Reserved[addr] != "":
		return network, "is " + s.Reserved[addr]
	case network.Link == "", network.Unnumbered:
		return network, "is on none of the director's networks"
	}
	return network, ""
}

// addGateway plans the snapshot's key if it is a gateway: an address without services.
func (d *Desired) addGateway(s *Snapshot) {
	addr := s.Key.Addr
	if !slices.Contains(parsed.Gateways(s.Pool), addr) {
		return
	}
	if network, problem := s.gatewayNetwork(addr); problem == "" {
		d.Gateway = netip.PrefixFrom(addr, network.Address.Bits())
		d.State.Addresses[netstate.AddressKey{Link: netstate.DummyLink, Addr: addr}] = netstate.Address{}
		d.State.Guard[netstate.GuardKey{VIP: addr}] = netstate.Present{}
	}
}

// checkGateway excludes a real server that has no gateway to reply through.
func (r *resolver) checkGateway(server netip.Addr) *admission.Denial {
	reach, problems := r.reach(server), ""
	for _, addr := range parsed.Gateways(r.snapshot.Pool) {
		switch network, problem := r.snapshot.gatewayNetwork(addr); {
		case !r.ofFamily(addr):
		case problem != "":
			problems = " (" + addr.String() + " " + problem + ")"
		case !reach.known || reach.Link == network.Link:
			return nil
		}
	}
	return admission.Deny(v1alpha1.ReasonNoGateway,
		"the DirectorPool has no gateway on the interface to %s%s; add one to its spec.gateways, or set nat.clientAddress to Masqueraded", server, problems)
}
