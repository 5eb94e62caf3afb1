package lasthop

import (
	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A node whose pods are all unready still accepts what directors send, because directors may see
// the change later than the agent. The node's own clients must not reach these pods, so they are
// diverted to a second chain of the service.

// divertedMap maps such services to their second chains.
func divertedMap(f nft.Family) *nftables.Set {
	return f.NewMap(podsTable(), "diverted", f.ServiceType(), nftables.TypeVerdict)
}

// remoteSet holds the pods of other nodes that clients are diverted to.
func remoteSet(f nft.Family) *nftables.Set { return familySet(f, "remote", f.AddressType) }

// bridgedSet holds netstate.LastHop.Bridged.
func bridgedSet(f nft.Family) *nftables.Set { return familySet(f, "bridged", f.AddressType) }

// masqueradedSet holds netstate.Backends.Masqueraded of all services.
func masqueradedSet(f nft.Family) *nftables.Set { return familySet(f, "masqueraded", f.AddressType) }

func divertChain(service netstate.ServiceKey) *nftables.Chain {
	chain := serviceChain(service)
	chain.Name += "-diverted"
	return chain
}

// diversion returns the chain for the node's own clients.
func diversion(service netstate.ServiceKey, backends netstate.Backends) nft.Chain {
	f := nft.FamilyOf(service.Key.Addr)
	chain := nft.Chain{Chain: divertChain(service), Rules: checkSourceRanges(backends)}
	if backends.LeftToProxy {
		// The guard tags a packet only if it keeps the port in IPVS, because a host port would capture it.
		chain.Add(f.Rule("kept in this node's IPVS", nft.IsFromLocalClient(), f.IdentityDNAT()),
			nft.NewRule("left to the cluster's proxy", nft.Accept()))
		return chain
	}
	if len(backends.Remote) == 0 {
		chain.Add(
			// Without the tag, nothing would masquerade the packets that this node's IPVS forwards.
			nft.NewRule("the guard has left it to the cluster's proxy",
				nft.Not(nft.IsFromLocalClient()), nft.DestType.Is(unix.RTN_LOCAL), nft.Accept()),
			f.Rule("left to a director", f.IdentityDNAT()))
		return chain
	}
	// A director could send the connection back to this node, which already tracks it without DNAT and could no
	// longer translate it. The node's clients therefore go straight to the pods of other nodes.
	backends.Pods = backends.Remote
	chain.Add(markForMasquerading(), choosePod(f, backends, slotsOf(backends)))
	return chain
}

func markForMasquerading() nft.Rule {
	return nft.NewRule("may need masquerading", setConnectionMark(netstate.MasqueradeMark))
}

// divertPods returns the prerouting rules that divert the node's pods.
func divertPods(f nft.Family) []nft.Rule {
	divert := f.Service().VerdictMap(divertedMap(f).Name)
	return []nft.Rule{
		f.Rule("divert bridged pods", isBridged(f), nft.IIFName.IsNot(netstate.OwnPodsEnd), divert),
		f.Rule("divert routed pods",
			nft.IIFName.IsNot(netstate.OwnPodsEnd), nft.Not(nft.IsFromDirector()), nft.Not(arrivedByTunnel(f)),
			nft.Not(arrivedByUplink()), nft.Not(routesBackOut()), divert,
		),
	}
}

// divertProcesses returns the output rule that diverts the node's processes.
func divertProcesses(f nft.Family) nft.Rule {
	return f.Rule("divert processes", f.Service().VerdictMap(divertedMap(f).Name))
}

// masquerades returns the rules that make replies return through the node. A process chose its
// source address for the route to the VIP, which may not suit the route to a remote pod.
func masquerades(f nft.Family) []nft.Rule {
	wasForVIP := nft.CTMark.HasAny(netstate.MasqueradeMark)
	return []nft.Rule{
		f.Rule("replies would bypass the node", f.Daddr().In(masqueradedSet(f).Name), wasForVIP, nft.Masquerade()),
		f.Rule("diverted processes", f.Daddr().In(remoteSet(f).Name), wasForVIP, nft.SourceIsLocal(), nft.Masquerade()),
	}
}
