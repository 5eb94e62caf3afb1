package uplink

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Faults returns the problems of the secondary networks that have a VIP or gateway, including
// networks that a live peer has and this node lacks. The silence function returns the result of
// probing an interface's neighbors. The keys function is called only if there is a problem.
func Faults(view *state.View, others []peers.Peer, silence func(link string) state.FaultKind, keys func() []netstate.Key) []state.Fault {
	p := view.Placement
	faults := missingNetworks(p, others)
	for _, network := range p.Secondary {
		kind, problem := diagnose(view.Link(network.Link), network, slices.Contains(p.Lost, network), silence(network.Link))
		if kind != state.NoFault {
			faults = append(faults, state.Fault{Network: network.Address.Masked(), Kind: kind, Message: "interface " + network.Link + " " + problem})
		}
	}
	if len(faults) == 0 {
		return nil
	}
	addresses := slices.Clone(p.Gateways)
	for _, key := range keys() {
		addresses = append(addresses, key.Addr)
	}
	// A fault can move the VIPs to another director. That would gain nothing for a network on which the pool has no
	// address.
	return slices.DeleteFunc(faults, func(f state.Fault) bool {
		return !slices.ContainsFunc(addresses, func(addr netip.Addr) bool { return f.Affects(addr, p) })
	})
}

// FamilyFaults returns a fault for each address family in which the kernel refuses a route to a node.
func FamilyFaults(refusals []routetable.Refusal) (faults []state.Fault) {
	for _, refusal := range refusals {
		faults = append(faults, state.Fault{
			Network: netip.PrefixFrom(refusal.Node, 0).Masked(), Kind: state.Down,
			Message: fmt.Sprintf("the kernel refuses the route to node %s: %s", refusal.Node, refusal.Cause),
		})
	}
	return faults
}

func diagnose(link state.Link, network netstate.Network, lost bool, silence state.FaultKind) (state.FaultKind, string) {
	switch {
	case !link.Observed:
		return state.NoFault, ""
	case !link.Exists():
		return state.Down, "does not exist"
	case link.Err != nil:
		return state.Down, "is unusable: " + link.Err.Error()
	case !link.Up || !link.Running:
		return state.Down, "is down"
	case network.Unnumbered && lost:
		return state.Down, "has no route to " + network.Address.String()
	case !network.Unnumbered && !slices.ContainsFunc(link.Addresses, network.Address.Overlaps):
		return state.Down, "has no address in " + network.Address.Masked().String()
	case silence == state.Unverified:
		return silence, "gets no answer from its only known neighbor; without a third host on that network, directors cannot tell which end has failed"
	default:
		return silence, "has carrier, but no known neighbor answers; check the switch port and its VLANs"
	}
}

func missingNetworks(p *netstate.Placement, others []peers.Peer) (faults []state.Fault) {
	for _, peer := range others {
		for _, link := range peer.Secondary {
			networks := slices.Concat(link.Addresses, link.Unnumbered)
			if slices.ContainsFunc(link.Addresses, func(a netip.Prefix) bool { return p.Connected.Of(a.Addr()).Link == p.Primary }) {
				// This node chose another primary interface than the peer, perhaps because it lacks that network.
				networks = append(networks, peer.PrimaryNetworks...)
			}
			for _, address := range networks {
				if peer.Live && p.Primary != "" && p.Connected.Of(address.Addr()).Link == "" {
					faults = append(faults, state.Fault{
						Network: address.Masked(), Kind: state.Down,
						Message: fmt.Sprintf("no interface has an address in %s, which director %s uses", address.Masked(), peer.Node),
					})
				}
			}
		}
	}
	return faults
}
