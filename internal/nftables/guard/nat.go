package guard

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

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
		redirects.Rules = append(redirects.Rules, f.Rule("redirects to "+gateway.String(), isRedirect(f), inNetwork(f.Dest, gateway), nft.Drop()))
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
		t.Chains = append(t.Chains, replyRelay(f, s))
	}
	t.Append(outputChain, nft.NewRule("redirects", redirectChain.Jump()))
	if s.tracksLocalClients() {
		addMasquerading(t)
	}
}

func serverSet(f nft.Family) *nftables.Set { return f.NewSet(inetTable(), serversSet, f.AddressType) }

func isServer(f nft.Family, offset uint32) []expr.Any {
	return f.AddressIn(offset, serversSet+f.Version)
}

func replySets(table *nftables.Table, f nft.Family, s Settings) []nft.Set {
	single := nft.Set{Set: f.NewSet(table, repliesSet, f.ServiceType()), Exclusive: s.NAT != nil}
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
func isReply(f nft.Family) []expr.Any {
	return nft.Concat(f.LoadSourcePort(), nft.InSet(repliesSet+f.Version))
}

// untrackReplies leaves replies to the node tracked: those to health checks and masqueraded clients.
func untrackReplies(f nft.Family) nft.Rule {
	return f.Rule("replies of real servers", isReply(f), destIsNotLocal(), nft.NoTrack(), nft.Accept())
}

// forwardedChain returns the chain for the packets that IPVS forwards for external clients.
func forwardedChain(s Settings) nft.Chain {
	chain := translatedChain.In(inetTable())
	if chain.KeepRules = s.NAT == nil; chain.KeepRules {
		return chain
	}
	for _, f := range nft.Families {
		if !s.tracksLocalClients() || !slices.ContainsFunc(s.NAT.Servers, f.Contains) {
			continue
		}
		// An ICMP error quotes a packet, which must be translated too, or path MTU discovery fails.
		chain.Rules = append(chain.Rules, nft.NewRule("errors, IPv"+f.Version, isICMP(f), f.Match(), isServer(f, f.Dest), masqueradeChain.Goto()))
		for _, gateway := range s.NAT.Gateways {
			if f.Contains(gateway.Addr()) {
				chain.Rules = append(chain.Rules, f.Rule("clients beside the real servers of "+gateway.String(),
					inNetwork(f.Source, gateway), inNetwork(f.Dest, gateway), isServer(f, f.Dest), masqueradeChain.Goto()))
			}
		}
	}
	chain.Rules = append(chain.Rules, nft.NewRule("not masqueraded", handshakes.Chain.Goto()))
	return chain
}

// tagMasqueraded treats the clients of a masqueraded service like local ones, because the VIP is no
// longer in the packet when it leaves IPVS.
func tagMasqueraded(f nft.Family) nft.Rule {
	return f.Rule("masqueraded services", f.ServiceIn(entrySet("masqueraded"+f.Version)), nft.SetTag(nft.TagLocalClient))
}

// masqueradeTagged matches the translated packets of local clients and masqueraded services. Tunnel
// packets have the tag too, but are tracked.
func masqueradeTagged(f nft.Family) nft.Rule {
	return f.Rule("translated for a tagged client", nft.IsFromLocalClient(), nft.IsUntracked(), isServer(f, f.Dest), masqueradeChain.Goto())
}

// addMasquerading tracks and masquerades the packets that enter masqueradeChain.
func addMasquerading(t *nft.Table) {
	t.Chains = append(t.Chains, masqueradeChain.In(inetTable(),
		nft.NewRule("observe handshakes", handshakes.Chain.Jump()),
		nft.NewRule("track", nft.SetTag(nft.TagMasquerade), nft.Retrack(), nft.Accept())))
	for _, f := range nft.Families {
		t.Append(invalidOutChain, f.Rule("error about an untracked connection", nft.IsMasqueraded(), isICMP(f), nft.ClearTag(), nft.NoTrack()))
		t.Append(pinChain, f.Rule("stays for the real server", nft.IsMasqueraded(), f.IdentityDNAT()))
		t.Append(invalidInChain,
			f.Rule("error from a real server", isServer(f, f.Source), isICMP(f), nft.NoTrack(), nft.Accept()),
			// The node would reset the masqueraded connection.
			f.Rule("invalid from a real server", isServer(f, f.Source), nft.Not(destIsNotLocal()), nft.Drop()))
	}
	t.Append(invalidOutChain, nft.NewRule("cannot be masqueraded", nft.IsMasqueraded(), nft.Drop()))
	t.Append(sourceChain, nft.NewRule("masquerade for a real server", nft.IsMasqueraded(), nft.Masquerade()))
}

// replyRelay returns the chain that relays the replies that IPVS has not translated. A VIP and its
// gateway do not move at the same instant, and a client would answer such a reply with a reset.
// Without a relay target the packet is routed, because it may not belong to a VIP at all.
func replyRelay(f nft.Family, s Settings) nft.Chain {
	chain := replyRelayChain.In(familyTable(f))
	if chain.KeepRules = s.NAT == nil || s.Relay == nil; chain.KeepRules || s.Relay.Index == 0 || s.Missing.HasAny(dupModule(f)) {
		return chain
	}
	// A pool with gateways has one group, so they all have the same target.
	for _, gateway := range s.NAT.Gateways {
		if to, found := s.Relay.To[gateway.Addr()]; found && f.Contains(to) {
			chain.Rules = []nft.Rule{nft.NewRule(fmt.Sprintf("unknown replies to %s on %d, except from %s", to, s.Relay.Index, digestMACs(s.Relay.Directors)),
				isReply(f), s.uplinks().match(), senderIsNoneOf(s.Relay.Directors), nft.Load(to.AsSlice()), nft.DupTo(s.Relay.Index), nft.Drop())}
		}
	}
	return chain
}

func inNetwork(offset uint32, network netip.Prefix) []expr.Any {
	first := network.Masked().Addr()
	return nft.Concat(nft.FamilyOf(first).LoadAddress(offset), nft.Mask(net.CIDRMask(network.Bits(), first.BitLen())), nft.Equals(first.AsSlice()))
}

func isICMP(f nft.Family) []expr.Any {
	return nft.ProtocolIs(map[nft.Family]byte{nft.IPv4: unix.IPPROTO_ICMP, nft.IPv6: unix.IPPROTO_ICMPV6}[f])
}

// isRedirect matches the message types of RFC 792 and RFC 4861.
func isRedirect(f nft.Family) []expr.Any {
	kind := map[nft.Family]byte{nft.IPv4: 5, nft.IPv6: 137}[f]
	return nft.Concat(isICMP(f), nft.LoadPayload(expr.PayloadBaseTransportHeader, 0, 1), nft.Equals([]byte{kind}))
}
