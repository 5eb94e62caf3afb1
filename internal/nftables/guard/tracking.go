package guard

import (
	"fmt"
	"hash/fnv"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// track adds what keeps connections to VIPs away from connection tracking, and from
// the ports of VIPs what is no service. Clients come by the uplink; links are others that
// take in what comes from a VIP.
func track(t *nft.Table, uplink string, links []string, missing nft.Modules) {
	protocols := nft.Set{Set: &nftables.Set{Table: inetTable(), Name: "protocols", KeyType: nftables.TypeInetProto}}
	for _, p := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		protocols.Elements = append(protocols.Elements, nftables.SetElement{Key: []byte{byte(p)}})
	}
	links = append([]string{uplink}, links...)
	of := nft.Set{Set: &nftables.Set{Table: inetTable(), Name: "links", KeyType: nftables.TypeIFName}, Replaced: true}
	for _, link := range links {
		of.Elements = append(of.Elements, nftables.SetElement{Key: nft.InterfaceName(link)})
	}
	t.Sets = append(t.Sets, protocols, of)
	own := !missing.HasAny(nft.ModuleConntrack, nft.ModuleZones, nft.ModuleFib, nft.ModuleNAT, nft.ModuleNATChains)
	t.Chains = append(t.Chains,
		prerouting.In(inetTable(), preroutingRules(uplink, links, own)...), output.In(inetTable(), outputRules(own)...))
	if own {
		trackOwn(t)
	}
}

// preroutingRules, in order: neither the segment nor a pod may speak with this
// node's own addresses (which accept_local alone would let it); what comes from a
// VIP is not tracked, whichever way it comes, but for answers to this node itself (see
// trackOwn); a fragment that is not the first has no port to judge by; clients that a
// service refuses are dropped; what is left to the cluster's own proxy is let through as it is; what
// is for another service is not tracked, and is let through; the rest of TCP, UDP and
// SCTP for a VIP is for no service and dropped. Everything else passes, all of
// ICMP and ICMPv6 first of all: IPVS hands errors on to the real servers. It is
// not tracked either: an error about a connection that is not tracked is INVALID,
// and firewalls drop it before IPVS.
//
// Unless own is set, the node's own connections are treated as clients'.
func preroutingRules(uplink string, links []string, own bool) []nft.Rule {
	rules := []nft.Rule{
		// It is for pods of this node, and LastHop translates it.
		{Comment: "chosen by this node's IPVS", Exprs: nft.Concat(nft.InterfaceIs(netstate.OwnPodsEnd), nft.Accept())},
		{Comment: "drop spoofed sources on " + digest(links), Exprs: nft.Concat(
			nft.IPv4.Is(), nft.InterfaceIn("links"), nft.IPv4.IsNoVIP(nft.IPv4.Source), nft.SourceIsLocal(), nft.Drop(),
		)},
	}
	for _, f := range nft.Families {
		from := nft.Rule{Comment: "untracked from a VIP, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Source), nft.Untracked())}
		if own {
			from = nft.Rule{Comment: "untracked from a VIP to others, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Source), destIsNotLocal(), nft.Untracked())}
		}
		rules = append(rules, from)
	}
	rules = append(rules,
		nft.Rule{Comment: "later fragments, IPv4", Exprs: nft.Concat(nft.IPv4.Is(), nft.IPv4.IsVIP(nft.IPv4.Dest), laterFragment4(), nft.Accept())},
		nft.Rule{Comment: "later fragments, IPv6", Exprs: nft.Concat(nft.IPv6.Is(), nft.IPv6.IsVIP(nft.IPv6.Dest), laterFragment6(), nft.Accept())},
	)
	for _, f := range nft.Families {
		rules = append(rules, nft.Rule{Comment: "source ranges, IPv" + f.Name, Exprs: nft.Concat(f.Is(), checkClient(f))})
		rules = append(rules, leaveToProxy(f), leaveInternal(f, "not by "+uplink, nft.InterfaceIsNot(uplink)),
			nft.Rule{Comment: "sent by a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Dest), senderIsDirector(), noteDirector())})
		if own {
			rules = append(rules, nft.Rule{Comment: "services for own pods, not by " + uplink + ", IPv" + f.Name, Exprs: nft.Concat(
				f.Is(), nft.InterfaceIsNot(uplink), f.IsService(), nft.Counter(), noteOwn(), nft.Untracked(), nft.Accept(),
			)})
		}
		rules = append(rules,
			nft.Rule{Comment: "services, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsService(), nft.Counter(), nft.Untracked(), nft.Accept())},
			nft.Rule{Comment: "no service, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Dest), protocolHasPorts(), nft.Drop())},
			nft.Rule{Comment: "untracked to a VIP, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Dest), nft.Untracked())},
		)
	}
	return rules
}

// outputRules keep what the host itself sends to a VIP, and from one, untracked on its
// way to IPVS, and have what IPVS sends on for the node tracked.
func outputRules(own bool) []nft.Rule {
	var rules []nft.Rule
	for _, f := range nft.Families {
		rules = append(rules,
			nft.Rule{Comment: "sent on for a director, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsFromDirector(), f.IsVIP(f.Dest), nft.ForgetOwn())},
			// The packet has another header by now, which is nobody's to change.
			nft.Rule{Comment: "own sent on in a tunnel, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsOwn(), f.IsNoVIP(f.Dest), nft.ForgetOwn())},
			nft.Rule{Comment: "source ranges for own clients, IPv" + f.Name, Exprs: nft.Concat(f.Is(), leavesByLoopback(), checkClient(f))},
		)
		rules = append(rules, leaveToProxy(f), leaveInternal(f, "by lo", leavesByLoopback()))
		if own {
			rules = append(rules,
				nft.Rule{Comment: "own to IPVS, IPv" + f.Name, Exprs: nft.Concat(f.Is(), leavesByLoopback(), f.IsVIP(f.Dest), noteOwn(), nft.Untracked(), nft.Accept())},
				nft.Rule{Comment: "own sent on by IPVS, IPv" + f.Name, Exprs: nft.Concat(f.Is(), nft.IsOwn(), f.IsVIP(f.Dest), nft.ForgetOwn(), nft.TrackAgain(), nft.Accept())},
			)
		}
		rules = append(rules,
			nft.Rule{Comment: "untracked to a VIP, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Dest), nft.Untracked())},
			nft.Rule{Comment: "untracked from a VIP, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Source), nft.Untracked())},
		)
	}
	return rules
}

// digest tells one list of interfaces from another, in few bytes: a comment has
// room for no more.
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
