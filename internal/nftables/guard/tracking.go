package guard

import (
	"fmt"
	"hash/fnv"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// addTracking adds the chains that exempt VIP traffic from connection tracking and drop packets for
// ports without a service. Clients arrive on the uplink; links are the other interfaces that accept
// packets from a VIP.
func addTracking(t *nft.Table, uplink string, links []string, missing nft.Modules) {
	protocols := nft.Set{Set: &nftables.Set{Table: inetTable(), Name: "protocols", KeyType: nftables.TypeInetProto}}
	for _, p := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		protocols.Elements = append(protocols.Elements, nftables.SetElement{Key: []byte{byte(p)}})
	}
	links = append([]string{uplink}, links...)
	linkSet := nft.Set{Set: &nftables.Set{Table: inetTable(), Name: "links", KeyType: nftables.TypeIFName}, Exclusive: true}
	for _, link := range links {
		linkSet.Elements = append(linkSet.Elements, nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	t.Sets = append(t.Sets, protocols, linkSet)
	localClients := !missing.HasAny(nft.ModuleConntrack, nft.ModuleZones, nft.ModuleFib, nft.ModuleNAT, nft.ModuleNATChains)
	t.Chains = append(t.Chains,
		preroutingChain.In(inetTable(), preroutingRules(uplink, links, localClients)...), outputChain.In(inetTable(), outputRules(localClients)...))
	if localClients {
		addLocalClientTracking(t)
	}
}

// preroutingRules returns rules that do the following, in order:
//
//   - Drop packets with a spoofed address of the node as source, which accept_local would admit.
//   - Untrack packets from a VIP, except replies to local clients (see localclients.go).
//   - Accept later fragments, which have no port.
//   - Drop clients outside a service's source ranges.
//   - Accept packets for the cluster's service proxy unchanged.
//   - Untrack and accept packets for the other services.
//   - Drop the remaining TCP, UDP and SCTP packets for a VIP.
//   - Untrack everything else for a VIP, notably ICMP errors, which IPVS forwards to real servers.
//     A tracked error about an untracked connection would be INVALID, and firewalls would drop it.
//
// If localClients is false, local clients are treated like external ones.
func preroutingRules(uplink string, links []string, localClients bool) []nft.Rule {
	rules := []nft.Rule{
		// These packets are for local pods, and package lasthop translates them.
		nft.NewRule("chosen by this node's IPVS", nft.InterfaceIs(netstate.OwnPodsEnd), nft.Accept()),
		nft.NewRule("drop spoofed sources on "+digest(links),
			nft.IPv4.Match(), nft.InterfaceIn("links"), nft.IPv4.IsNotVIP(nft.IPv4.Source), nft.SourceIsLocal(), nft.Drop(),
		),
	}
	for _, f := range nft.Families {
		from := f.Rule("untracked from a VIP", f.IsVIP(f.Source), nft.NoTrack())
		if localClients {
			from = f.Rule("untracked from a VIP to others", f.IsVIP(f.Source), destIsNotLocal(), nft.NoTrack())
		}
		rules = append(rules, from)
	}
	rules = append(rules,
		nft.IPv4.Rule("later fragments", nft.IPv4.IsVIP(nft.IPv4.Dest), laterFragment4(), nft.Accept()),
		nft.IPv6.Rule("later fragments", nft.IPv6.IsVIP(nft.IPv6.Dest), laterFragment6(), nft.Accept()),
	)
	for _, f := range nft.Families {
		rules = append(rules, f.Rule("source ranges", checkSourceRanges(f)))
		rules = append(rules, acceptProxied(f), acceptInternal(f, "not by "+uplink, nft.InterfaceIsNot(uplink)),
			f.Rule("sent by a director", f.IsVIP(f.Dest), senderIsDirector(), nft.SetTag(nft.TagDirector)))
		if localClients {
			rules = append(rules, f.Rule("services for own pods, not by "+uplink,
				nft.InterfaceIsNot(uplink), isService(f), nft.Counter(), nft.SetTag(nft.TagLocalClient), nft.NoTrack(), nft.Accept(),
			))
		}
		rules = append(rules,
			f.Rule("services", isService(f), nft.Counter(), nft.NoTrack(), nft.Accept()),
			f.Rule("no service", f.IsVIP(f.Dest), protocolHasPorts(), nft.Drop()),
			f.Rule("untracked to a VIP", f.IsVIP(f.Dest), nft.NoTrack()),
		)
	}
	return rules
}

// outputRules untrack the host's packets to and from a VIP, and track those that IPVS forwards for
// local clients.
func outputRules(localClients bool) []nft.Rule {
	var rules []nft.Rule
	for _, f := range nft.Families {
		rules = append(rules,
			f.Rule("sent on for a director", nft.IsFromDirector(), f.IsVIP(f.Dest), nft.ClearTag()),
			// The packet is encapsulated by now, and its outer header must not be modified.
			f.Rule("own sent on in a tunnel", nft.IsFromLocalClient(), f.IsNotVIP(f.Dest), nft.ClearTag()),
			f.Rule("source ranges for own clients", leavesByLoopback(), checkSourceRanges(f)),
		)
		rules = append(rules, acceptProxied(f), acceptInternal(f, "by lo", leavesByLoopback()))
		if localClients {
			rules = append(rules,
				f.Rule("own to IPVS", leavesByLoopback(), f.IsVIP(f.Dest), nft.SetTag(nft.TagLocalClient), nft.NoTrack(), nft.Accept()),
				f.Rule("own sent on by IPVS", nft.IsFromLocalClient(), f.IsVIP(f.Dest), nft.ClearTag(), nft.Retrack(), nft.Accept()),
			)
		}
		rules = append(rules,
			f.Rule("untracked to a VIP", f.IsVIP(f.Dest), nft.NoTrack()),
			f.Rule("untracked from a VIP", f.IsVIP(f.Source), nft.NoTrack()),
		)
	}
	return rules
}

// digest returns a fingerprint of a list of names that is short enough for a rule comment.
func digest(links []string) string {
	if len(links) == 1 {
		return links[0]
	}
	h := fnv.New64a()
	for _, link := range links {
		h.Write([]byte(link + "\n"))
	}
	return fmt.Sprintf("%d interfaces (%x)", len(links), h.Sum64())
}
