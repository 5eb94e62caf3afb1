package lasthop

import (
	"slices"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// layout returns the table without its elements and the chains of services. With noReset, it drops
// packets instead of resetting their connections: before Linux 5.9, reject does not work in prerouting.
//
// Most packets need none of the rules, so each chain starts with its cheapest test.
func layout(noReset bool) nft.Table {
	t := nft.NewTable(podsTable())
	t.Sets = append(fixedSets(), nft.InvalidSegmentSet(podsTable()))
	t.Chains = slices.Concat(t.Chains, tracking(), delivery(noReset), afterDNAT(noReset), postrouting())
	return t
}

// tracking restores connection tracking for packets that a guard has untracked, so that DNAT applies.
func tracking() []nft.Chain {
	in := taggedChain.In(podsTable())
	out := taggedOutChain.In(podsTable())
	for _, f := range nft.Families {
		in.Add(
			f.Rule("sent by a director", nft.IsFromDirector(), isDelivered(f), nft.Counter(), nft.Retrack(), nft.Accept()),
			f.Rule("errors from a director", nft.IsFromDirector(), f.IsICMP(), f.ToVIP(), nft.Counter(), nft.Retrack()),
			f.Rule("from local pods", nft.IsFromLocalClient(), isDelivered(f), nft.Counter(), nft.Retrack(), nft.Accept()),
		)
		out.Add(f.Rule("from local processes", nft.IsFromLocalClient(), isDelivered(f), nft.Counter(), nft.Retrack(), nft.Accept()))
		retained := f.Rule("local clients have diverted flows", nft.IsFromLocalClient(), isRetained(f), nft.Retrack(), nft.Accept())
		in.Add(retained)
		out.Add(retained)
	}
	return []nft.Chain{
		in, trackChain.In(podsTable(), nft.NewRule("tagged by a guard", nft.IsTagged(), taggedChain.Goto())),
		out, trackOutChain.In(podsTable(), nft.NewRule("tagged by a guard", nft.IsTagged(), taggedOutChain.Goto())),
	}
}

// delivery passes the first packet of a connection to the chain of its service.
func delivery(noReset bool) []nft.Chain {
	in := deliverChain.In(podsTable())
	out := deliverOutChain.In(podsTable())
	probes := probesChain.In(podsTable())
	for _, f := range nft.Families {
		in.Add(f.Rule("other traffic", nft.Not(f.ToVIP()), probesChain.Goto()))
		out.Add(f.Rule("other traffic", nft.Not(f.ToVIP()), nft.Accept()))
	}
	isProbe := nft.All(nft.IsTCP(), nft.DPort.Is(netstate.DeliveryProbePort))
	for _, f := range nft.Families {
		// Conntrack treats a packet of an unknown connection as new. A director relays such packets
		// to find the node that knows the connection, so kube-proxy must not translate them.
		skipUnknown := f.Rule("TCP without SYN", nft.IsTCPWithoutSYN(), isDelivered(f), f.IdentityDNAT())
		toPods := f.Rule("to the node's pods", f.Service().VerdictMap(chainMap(f).Name))
		in.Add(skipUnknown, f.Rule("returned after masquerading", nft.IsTCP(), nft.SourceIsLocal(), recordReturned(f)))
		in.Add(divertPods(f)...)
		in.Add(
			countConnections(f),
			f.Rule("replies need the incoming interface", nft.IIFName.In(returningSet().Name), hasLocalPod(f), setConnectionMark(netstate.ReplyMark)),
			markCiliumPods(f),
			toPods,
			// The packet is tracked only for the sake of diverted flows, and no host port must capture it.
			f.Rule("left to this node's IPVS", nft.IsFromLocalClient(), f.IdentityDNAT()),
		)
		// A node without this table would try to forward the probe, and return an ICMP error for its hop limit.
		// The reset therefore tells a director that the rules exist, even while the agent restarts.
		probes.Add(f.Rule("probe of a director", f.HopLimit().Is(1), isProbe, resetOrDrop(noReset)))
		out.Add(skipUnknown, divertProcesses(f), toPods)
	}
	if !noReset {
		probes.Add(nft.NewRule("probe of a remote director", isProbe, nft.MSS.Is(netstate.RemoteProbeMSS), nft.RejectNoRoute()))
	}
	in.Add(nft.NewRule("the remaining packets", probesChain.Goto()))
	return []nft.Chain{probes, in, out}
}

// afterDNAT separates the packets that got a pod from those that are still for a VIP.
func afterDNAT(noReset bool) []nft.Chain {
	// The guard must ignore packets that were translated to a pod.
	const clearTag = "clear the tag after DNAT"
	in := afterDNATChain.In(podsTable(),
		nft.NewRule("translated", nft.IsDNATed(), translatedChain.Goto()),
		nft.NewRule("from a client to this node's IPVS", nft.IsUntracked(), nft.Not(nft.IsTagged()), nft.Accept()),
	)
	untranslated := untranslatedChain.In(podsTable())
	noPod := noPodChain.In(podsTable())
	invalidOut := invalidOutChain.In(podsTable())
	for _, f := range nft.Families {
		noPod.Add(f.Rule("returned", nft.CTState.IsNot(nft.StateInvalid), recordReturned(f)))
		// A director would reset the connection, which it does not know.
		invalidOut.Add(
			f.Rule("of a local pod's connection", isDelivered(f), nft.IsFirstTransmission(), nft.Drop()),
			f.Rule("of a diverted one", isRetained(f), nft.IsFirstTransmission(), nft.Drop()))
		in.Add(f.Rule("still for a VIP", f.ToVIP(), untranslatedChain.Goto()))
		untranslated.Add(untranslatedRules(f)...)
	}
	// A director and a node learn of a change at different times, so a packet can arrive while there is no pod. A
	// reset would fail the client, whereas its retransmission may succeed.
	noPod.Add(nft.NewRule("clients retransmit", nft.DropUncounted()))
	return []nft.Chain{
		in,
		noPod,
		unknownChain.In(podsTable(),
			// Conntrack does not translate an invalid segment, so it looks like one of an unknown connection. A
			// reset would end a connection that works, so the segment is dropped. The FIN of an unknown connection
			// is invalid too, however, so a retransmission does get the reset.
			nft.NewRule("invalid segment", nft.CTState.Is(nft.StateInvalid), nft.IsFirstTransmission(), nft.Drop()),
			nft.NewRule("the client must reconnect", nft.IsTCP(), resetOrDrop(noReset))),
		translatedChain.In(podsTable(),
			nft.NewRule(clearTag, nft.IsTagged(), nft.ClearTag()),
			nft.NewRule("handshakes", nft.IsTCPWithSYN(), handshakes.Chain.Goto())),
		untranslated,
		handshakes.Placeholder(podsTable()),
		invalidOut,
		afterDNATOutChain.In(podsTable(),
			nft.NewRule(clearTag, nft.IsTagged(), nft.IsDNATed(), nft.ClearTag()),
			nft.NewRule("invalid segment", nft.CTState.Is(nft.StateInvalid), nft.IsTCP(), invalidOutChain.Goto())),
	}
}

// postrouting masquerades where replies would bypass the node, and clamps the MSS for tunnels.
func postrouting() []nft.Chain {
	masquerade := masqueradeChain.In(podsTable(), masqueradeCiliumPods())
	entry := mssChain.In(podsTable(), nft.NewRule("SYN or RST", nft.Not(nft.TCPFlagsAre(nft.TCPSYN|nft.TCPRST, 0)), answersChain.Goto()))
	mss := answersChain.In(podsTable())
	for _, f := range nft.Families {
		masquerade.Add(f.Rule("hairpin", isHairpin(f), nft.Masquerade()))
		masquerade.Add(masquerades(f)...)
		mss.Add(countReplies(f))
		mss.Add(f.Rule("clamp the MSS for a tunnel", nft.IsTCPWithSYN(), clampMSS(f)))
	}
	return []nft.Chain{masquerade, entry, mss}
}

func resetOrDrop(noReset bool) nft.Expr {
	if noReset {
		return nft.Drop()
	}
	return nft.Reset()
}

// untranslatedRules handle packets for a VIP that got no pod.
func untranslatedRules(f nft.Family) []nft.Rule {
	reset := nft.All(nft.Counter(), unknownChain.Goto())
	drop := nft.All(nft.Counter(), noPodChain.Goto())
	stateless := nft.All(nft.IsFromDirector(), nft.IsTCPWithoutSYN(), f.Service().In(statelessSet(f).Name))
	forwarded := nft.All(arrivedByUplink(), nft.DestType.IsNot(unix.RTN_LOCAL))
	return []nft.Rule{
		// The local IPVS chose this node, so the packet must not return to it.
		f.Rule("unknown connection by this node's IPVS", nft.IIFName.Is(netstate.OwnPodsEnd), nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod for this node's IPVS", nft.IIFName.Is(netstate.OwnPodsEnd), drop),
		// The sender chose this node. If the local IPVS chose the sender's, the packet would loop.
		f.Rule("unknown connection of a stateless service", stateless, reset),

		// The local IPVS may know a connection that another director relayed.
		f.Rule("unknown connection by a director", nft.IsFromDirector(), nft.IsTCPWithoutSYN(), nft.Accept()),
		f.Rule("no pod for a director", nft.IsFromDirector(), isDelivered(f), drop),
		// A node that is not a director has no VIP, and would route the packet back.
		f.Rule("unknown connection by a tunnel", isDelivered(f), arrivedByTunnel(f), nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod by a tunnel", isDelivered(f), arrivedByTunnel(f), drop),
		f.Rule("a bridged pod connects to a director", isBridged(f), nft.Accept()),
		f.Rule("unknown connection", isDelivered(f), routesBackOut(), nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod", isDelivered(f), routesBackOut(), drop),
		f.Rule("unknown connection by an uplink", isDelivered(f), forwarded, nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod by an uplink", isDelivered(f), forwarded, drop),
	}
}

// replyMarking returns the chains that mark replies for netstate.LastHop.Returning. Each exists only
// while it is needed. The first interface has index 0, which takes no bits.
func replyMarking(links []string) []nft.Chain {
	if len(links) == 0 {
		return nil
	}
	returning := nft.CTMark.HasAny(netstate.ReplyMark)
	replies := replyMarkChain.In(podsTable(),
		nft.NewRule("route replies through the incoming interface", nft.IsReply(), returning, setPacketMark(netstate.ReplyMark)))
	requests := replyLinkChain.In(podsTable())
	for index := uint32(1); int(index) < len(links); index++ {
		requests.Add(nft.NewRule("arrives on "+links[index],
			nft.IIFName.Is(links[index]), connectionReturnsOn(0), setConnectionMark(index)))
		replies.Add(nft.NewRule("leaves on "+links[index], nft.IsReply(), connectionReturnsOn(index), setPacketMark(index)))
	}
	// A pod in the host network replies from the node's InternalIP, which may be on another network.
	chains := []nft.Chain{replies, replyMarkOutChain.In(podsTable(), replies.Rules...)}
	if len(links) > 1 {
		chains = append(chains, requests)
	}
	return chains
}
