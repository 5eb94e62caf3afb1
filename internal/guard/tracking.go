package guard

import (
	"fmt"
	"hash/fnv"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// track adds what keeps connections to VIPs away from connection tracking, and from
// the ports of VIPs what is no service. Clients come by the uplink; links are others that
// take in what comes from a VIP.
func (t *table) track(uplink string, links []string, missing Modules) {
	protocols := set{set: &nftables.Set{Table: inetTable(), Name: "protocols", KeyType: nftables.TypeInetProto}}
	for _, p := range []netstate.Protocol{netstate.TCP, netstate.UDP, netstate.SCTP} {
		protocols.elements = append(protocols.elements, nftables.SetElement{Key: []byte{byte(p)}})
	}
	links = append([]string{uplink}, links...)
	of := set{set: &nftables.Set{Table: inetTable(), Name: "links", KeyType: nftables.TypeIFName}, replaced: true}
	for _, link := range links {
		of.elements = append(of.elements, nftables.SetElement{Key: interfaceName(link)})
	}
	t.sets = append(t.sets, protocols, of)
	own := !missing.HasAny(ModuleConntrack, ModuleZones, ModuleFib, ModuleNAT, ModuleNATChains)
	t.chains = append(t.chains,
		prerouting.in(inetTable(), preroutingRules(uplink, links, own)...), output.in(inetTable(), outputRules(own)...))
	if own {
		t.trackOwn()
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
func preroutingRules(uplink string, links []string, own bool) []rule {
	rules := []rule{
		// It is for pods of this node, and LastHop translates it.
		{"chosen by this node's IPVS", concat(interfaceIs(netstate.OwnPodsEnd), accept())},
		{"drop spoofed sources on " + digest(links), concat(
			ipv4.is(), interfaceIn("links"), ipv4.isNoVIP(ipv4.source), sourceIsLocal(), drop(),
		)},
	}
	for _, f := range families {
		from := rule{"untracked from a VIP, IPv" + f.name, concat(f.is(), f.isVIP(f.source), untracked())}
		if own {
			from = rule{"untracked from a VIP to others, IPv" + f.name, concat(f.is(), f.isVIP(f.source), destIsNotLocal(), untracked())}
		}
		rules = append(rules, from)
	}
	rules = append(rules,
		rule{"later fragments, IPv4", concat(ipv4.is(), ipv4.isVIP(ipv4.dest), laterFragment4(), accept())},
		rule{"later fragments, IPv6", concat(ipv6.is(), ipv6.isVIP(ipv6.dest), laterFragment6(), accept())},
	)
	for _, f := range families {
		rules = append(rules, rule{"source ranges, IPv" + f.name, concat(f.is(), f.checkClient())})
		rules = append(rules, f.leaveToProxy(), f.leaveInternal("not by "+uplink, interfaceIsNot(uplink)),
			rule{"sent by a director, IPv" + f.name, concat(f.is(), f.isVIP(f.dest), senderIsDirector(), noteDirector())})
		if own {
			rules = append(rules, rule{"services for own pods, not by " + uplink + ", IPv" + f.name, concat(
				f.is(), interfaceIsNot(uplink), f.isService(), counter(), noteOwn(), untracked(), accept(),
			)})
		}
		rules = append(rules,
			rule{"services, IPv" + f.name, concat(f.is(), f.isService(), counter(), untracked(), accept())},
			rule{"no service, IPv" + f.name, concat(f.is(), f.isVIP(f.dest), protocolHasPorts(), drop())},
			rule{"untracked to a VIP, IPv" + f.name, concat(f.is(), f.isVIP(f.dest), untracked())},
		)
	}
	return rules
}

// outputRules keep what the host itself sends to a VIP, and from one, untracked on its
// way to IPVS, and have what IPVS sends on for the node tracked.
func outputRules(own bool) []rule {
	var rules []rule
	for _, f := range families {
		rules = append(rules,
			rule{"sent on for a director, IPv" + f.name, concat(f.is(), isFromDirector(), f.isVIP(f.dest), forgetOwn())},
			// The packet has another header by now, which is nobody's to change.
			rule{"own sent on in a tunnel, IPv" + f.name, concat(f.is(), isOwn(), f.isNoVIP(f.dest), forgetOwn())},
			rule{"source ranges for own clients, IPv" + f.name, concat(f.is(), leavesByLoopback(), f.checkClient())},
		)
		rules = append(rules, f.leaveToProxy(), f.leaveInternal("by lo", leavesByLoopback()))
		if own {
			rules = append(rules,
				rule{"own to IPVS, IPv" + f.name, concat(f.is(), leavesByLoopback(), f.isVIP(f.dest), noteOwn(), untracked(), accept())},
				rule{"own sent on by IPVS, IPv" + f.name, concat(f.is(), isOwn(), f.isVIP(f.dest), forgetOwn(), trackAgain(), accept())},
			)
		}
		rules = append(rules,
			rule{"untracked to a VIP, IPv" + f.name, concat(f.is(), f.isVIP(f.dest), untracked())},
			rule{"untracked from a VIP, IPv" + f.name, concat(f.is(), f.isVIP(f.source), untracked())},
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
