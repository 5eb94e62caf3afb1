package guard

import (
	"cmp"
	"slices"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// With NAT, IPVS rewrites the destination of a request in the input hook, and the source of a reply
// in the forward hook, after all filters. It needs no connection tracking. Requests are untracked,
// so replies must be too: a SYN-ACK would be INVALID, and kube-proxy would drop it.
//
// Where replies would bypass IPVS, the guard masquerades the request after IPVS has translated it.
// Connection tracking then restores the client's address in the reply, and IPVS restores the VIP.

// The sets for netstate.Translation, without the family.
const repliesSet, serversSet = "replies", "servers"

// addNAT adds the sets and rules for NAT to the chains of addTracking. If Settings.NAT is nil, the
// elements and rules of an earlier process are kept.
func addNAT(t *nft.Table, s Settings) {
	nat := cmp.Or(s.NAT, &netstate.Translation{})
	redirects := redirectChain.In(inetTable())
	redirects.KeepRules = s.NAT == nil
	for _, gateway := range nat.Gateways {
		// With one interface, the node would redirect real servers to the router.
		f := nft.FamilyOf(gateway.Addr())
		redirects.Add(f.Rule("redirects to "+gateway.String(), isRedirect(f), nft.InNetwork(f.Daddr(), gateway), nft.Drop()))
	}
	t.Chains = append(t.Chains, redirects, forwardedChain(s))
	for _, f := range nft.Families {
		servers := nft.Set{Set: serverSet(f), Exclusive: s.NAT != nil}
		for _, addr := range nat.Servers {
			if f.Contains(addr) {
				servers.Elements = append(servers.Elements, nftables.SetElement{Key: addr.AsSlice()})
			}
		}
		t.Sets = slices.Concat(t.Sets, []nft.Set{servers}, replySets(inetTable(), f, s), replySets(familyTable(f), f, s))
		t.AddIfUsed(replyRelay(f, s))
	}
	t.Append(outputChain, nft.NewRule("redirects", redirectChain.Jump()))
	if s.tracksLocalClients() {
		addMasquerading(t)
	}
}

func serverSet(f nft.Family) *nftables.Set { return f.NewSet(inetTable(), serversSet, f.AddressType) }

func toServer(f nft.Family) nft.Expr   { return f.Daddr().In(serversSet + f.Version) }
func fromServer(f nft.Family) nft.Expr { return f.Saddr().In(serversSet + f.Version) }

func replySet(table *nftables.Table, f nft.Family) *nftables.Set {
	return f.NewSet(table, repliesSet, f.ServiceType())
}

func replySets(table *nftables.Table, f nft.Family, s Settings) []nft.Set {
	single := nft.Set{Set: replySet(table, f), Exclusive: s.NAT != nil}
	ranges := nft.Set{Set: rangeSet(single.Set), Exclusive: single.Exclusive}
	for _, from := range cmp.Or(s.NAT, &netstate.Translation{}).Replies {
		switch element := elementOf(from.Entry(from.Addr)); {
		case !f.Contains(from.Addr):
		case from.First == from.Last:
			single.Elements = append(single.Elements, element)
		default:
			ranges.Elements = append(ranges.Elements, element)
		}
	}
	if s.Features.Has(Ranges) {
		return []nft.Set{single, ranges}
	}
	return []nft.Set{single}
}

// isReply matches packets from the address and port of a real server that sees clients' addresses.
func isReply(f nft.Family) nft.Expr {
	return nft.Key(f.Saddr(), nft.L4Proto, nft.SPort).In(repliesSet + f.Version)
}

// untrackReplies leaves replies to the node tracked: those to health checks and masqueraded clients.
func untrackReplies(f nft.Family) nft.Rule {
	return f.Rule("replies of real servers", isReply(f), destIsNotLocal(), nft.NoTrack(), nft.Accept())
}

// forwardedChain returns the chain for the packets that IPVS forwards for external clients.
func forwardedChain(s Settings) nft.Chain {
	chain := translatedChain.In(inetTable())
	chain.KeepRules = s.NAT == nil
	if chain.KeepRules {
		return chain
	}
	for _, f := range nft.Families {
		if !s.tracksLocalClients() || !slices.ContainsFunc(s.NAT.Servers, f.Contains) {
			continue
		}
		// An ICMP error quotes a packet, which must be translated too, or path MTU discovery fails.
		chain.Add(nft.NewRule("errors, IPv"+f.Version, f.IsICMP(), f.Match(), toServer(f), masqueradeChain.Goto()))
		for _, gateway := range s.NAT.Gateways {
			if f.Contains(gateway.Addr()) {
				chain.Add(f.Rule("clients beside the real servers of "+gateway.String(),
					nft.InNetwork(f.Saddr(), gateway), nft.InNetwork(f.Daddr(), gateway), toServer(f), masqueradeChain.Goto()))
			}
		}
	}
	chain.Add(nft.NewRule("not masqueraded", handshakes.Chain.Goto()))
	return chain
}

// tagMasqueraded treats the clients of a masqueraded service like local ones, because the VIP is no
// longer in the packet when it leaves IPVS.
func tagMasqueraded(f nft.Family) nft.Rule {
	return f.Rule("masqueraded services", f.Service().In("masqueraded"+f.Version), nft.SetTag(nft.TagLocalClient))
}

// masqueradeTagged matches the translated packets of local clients and masqueraded services. Tunnel
// packets have the tag too, but are tracked.
func masqueradeTagged(f nft.Family) nft.Rule {
	return f.Rule("translated for a tagged client", nft.IsFromLocalClient(), nft.IsUntracked(), toServer(f), masqueradeChain.Goto())
}

// addMasquerading tracks and masquerades the packets that enter masqueradeChain.
func addMasquerading(t *nft.Table) {
	t.Chains = append(t.Chains, masqueradeChain.In(inetTable(),
		nft.NewRule("observe handshakes", handshakes.Chain.Jump()),
		nft.NewRule("track", nft.SetTag(nft.TagMasquerade), nft.Retrack(), nft.Accept())))
	for _, f := range nft.Families {
		t.Append(invalidOutChain, f.Rule("error about an untracked connection", nft.IsMasqueraded(), f.IsICMP(), nft.ClearTag(), nft.NoTrack()))
		t.Append(pinChain, f.Rule("stays for the real server", nft.IsMasqueraded(), f.IdentityDNAT()))
		t.Append(invalidInChain,
			f.Rule("error from a real server", fromServer(f), f.IsICMP(), nft.NoTrack(), nft.Accept()),
			// The node would reset the masqueraded connection.
			f.Rule("invalid from a real server", fromServer(f), nft.Not(destIsNotLocal()), nft.Drop()))
	}
	t.Append(invalidOutChain, nft.NewRule("cannot be masqueraded", nft.IsMasqueraded(), nft.Drop()))
	// These connections end in a takeover, and SNAT to a floating address would not save them. Conntrack changes a
	// source port that collides, so the successor could give one client the mapping of another.
	t.Append(sourceChain, nft.NewRule("masquerade for a real server", nft.IsMasqueraded(), nft.Masquerade()))
}

// replyRelay returns the chain that relays the replies that IPVS has not translated. A VIP and its
// gateway do not move at the same instant, and a client would answer such a reply with a reset.
// Without a relay target the packet is routed, because it may not belong to a VIP at all.
func replyRelay(f nft.Family, s Settings) nft.Chain {
	chain := replyRelayChain.In(familyTable(f))
	chain.KeepRules = s.NAT == nil || s.Relay == nil
	if chain.KeepRules || s.Relay.Index == 0 || s.Missing.HasAny(dupModule(f)) {
		return chain
	}
	// A pool with gateways has one group, so they all have the same target.
	for _, gateway := range s.NAT.Gateways {
		if to, found := s.Relay.To[gateway.Addr()]; found && f.Contains(to) {
			chain.Rules = []nft.Rule{nft.NewRule("unknown replies",
				isReply(f), s.uplinks().match(), senderIsNoneOf(s.Relay.Directors), nft.DupTo(nft.Address(to), s.Relay.Index), nft.Drop())}
		}
	}
	return chain
}

// isRedirect matches the message types of RFC 792 and RFC 4861.
func isRedirect(f nft.Family) nft.Expr {
	const redirect4, redirect6 = 5, 137
	if f == nft.IPv4 {
		return nft.All(f.IsICMP(), nft.ICMPType.Is(redirect4))
	}
	return nft.All(f.IsICMP(), nft.ICMPType.Is(redirect6))
}
