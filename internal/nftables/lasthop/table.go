package lasthop

import (
	"encoding/binary"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/handshakes"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The fixed chains, in the order that a packet traverses them. Their names and the comments of their
// rules are a stored format: see package nft.
var (
	// After a director's guard, which untracks packets for VIPs, and before connection tracking at
	// -200.
	trackChain    = nft.ChainSpec{Name: "track", Hook: nftables.ChainHookPrerouting, Priority: -250}
	trackOutChain = nft.ChainSpec{Name: "track-out", Hook: nftables.ChainHookOutput, Priority: -250}
	// Before kube-proxy, the host port rules and the guard's identity DNAT: the first translation
	// wins.
	deliverChain    = nft.ChainSpec{Name: "deliver", Hook: nftables.ChainHookPrerouting, Priority: -111, Type: nftables.ChainTypeNAT}
	deliverOutChain = nft.ChainSpec{Name: "deliver-out", Hook: nftables.ChainHookOutput, Priority: -111, Type: nftables.ChainTypeNAT}
	// After connection tracking, before routing.
	replyMarkChain = nft.ChainSpec{Name: "lead", Hook: nftables.ChainHookPrerouting, Priority: -150}
	// After deliverChain has marked a connection.
	replyLinkChain = nft.ChainSpec{Name: "reply-link", Hook: nftables.ChainHookPrerouting, Priority: -96}
	// After all DNAT, which happens at -100.
	returnChain    = nft.ChainSpec{Name: "return", Hook: nftables.ChainHookPrerouting, Priority: -95}
	returnOutChain = nft.ChainSpec{Name: "return-out", Hook: nftables.ChainHookOutput, Priority: -95}
	// Reached from returnChain.
	translatedChain, untranslatedChain = nft.ChainSpec{Name: "translated"}, nft.ChainSpec{Name: "untranslated"}
	masqueradeChain                    = nft.ChainSpec{Name: "ask", Hook: nftables.ChainHookPostrouting, Priority: 99, Type: nftables.ChainTypeNAT}
	// After all SNAT, which happens at 100, so replies have the VIP as their source again.
	mssChain = nft.ChainSpec{Name: "fit", Hook: nftables.ChainHookPostrouting, Priority: 110}
)

// The transaction IDs of fixedSets start at 1.
const firstRangeSetID, firstServiceSetID = 50, 100

func familySet(f nft.Family, name string, key nftables.SetDatatype) *nftables.Set {
	return f.NewSet(podsTable(), name, key)
}

// vipSet and deliveredSet hold the VIPs and services that any node forwards to its pods.
func vipSet(f nft.Family) *nftables.Set       { return familySet(f, "vips", f.AddressType) }
func deliveredSet(f nft.Family) *nftables.Set { return familySet(f, "delivered", f.ServiceType()) }

// localSet holds the services with a local pod. It has the same keys as chainMap, because a rule
// cannot test for a key in a verdict map.
func localSet(f nft.Family) *nftables.Set { return familySet(f, "served", f.ServiceType()) }

// statelessSet holds the services with netstate.Backends.Stateless.
func statelessSet(f nft.Family) *nftables.Set { return familySet(f, "stateless", f.ServiceType()) }

// chainMap maps services to their chains.
func chainMap(f nft.Family) *nftables.Set {
	return f.NewMap(podsTable(), "chains", f.ServiceType(), nftables.TypeVerdict)
}

// hairpinSet holds each local pod as a pair of source and destination.
func hairpinSet(f nft.Family) *nftables.Set {
	return familySet(f, "askers", nftables.MustConcatSetType(f.AddressType, f.AddressType))
}

// mssMap maps tunneled VIPs to their TCP MSS. The port type serves as a 16-bit big-endian number.
func mssMap(f nft.Family) *nftables.Set {
	return f.NewMap(podsTable(), "sizes", f.AddressType, nftables.TypeInetService)
}

// returningSet holds netstate.LastHop.Returning.
func returningSet() *nftables.Set {
	return &nftables.Set{Table: podsTable(), Name: "returning", KeyType: nftables.TypeIFName}
}

// fixedSets returns the sets that do not depend on services, with their transaction IDs.
func fixedSets() []nft.Set {
	var sets []nft.Set
	for _, f := range nft.Families {
		for _, s := range []*nftables.Set{
			vipSet(f), deliveredSet(f), localSet(f), chainMap(f), hairpinSet(f), mssMap(f),
			divertedMap(f), remoteSet(f), bridgedSet(f), masqueradedSet(f), statelessSet(f),
		} {
			sets = append(sets, nft.Set{Set: s})
		}
	}
	t := nft.Table{Sets: append(sets, nft.Set{Set: returningSet()})}
	t.AssignSetIDs()
	return t.Sets
}

// layout returns the table without its elements. With noReset, it drops packets instead of
// resetting their connections: before Linux 5.9, reject does not work in prerouting.
func layout(noReset bool) nft.Table {
	t := nft.Table{Sets: fixedSets()}
	// Most packets need none of the rules, so each chain starts with its cheapest test.
	untagged := nft.NewRule("not tagged by a guard", nft.Not(nft.IsTagged()), nft.Accept())
	track, trackOut := trackChain.In(podsTable(), untagged), trackOutChain.In(podsTable(), untagged)
	deliver, deliverOut := deliverChain.In(podsTable()), deliverOutChain.In(podsTable())
	// The guard must ignore packets that were translated to a pod.
	clearTag := nft.NewRule("clear the tag after DNAT", nft.IsTagged(), nft.IsDNATed(), nft.ClearTag())
	returns, returnsOut := returnChain.In(podsTable(),
		nft.NewRule("translated", nft.IsDNATed(), translatedChain.Goto()),
		nft.NewRule("from a client to this node's IPVS", nft.IsUntracked(), nft.Not(nft.IsTagged()), nft.Accept()),
	), returnOutChain.In(podsTable(), clearTag)
	translated := translatedChain.In(podsTable(), clearTag, nft.NewRule("handshakes", nft.IsTCPWithSYN(), handshakes.Chain.Goto()))
	untranslated, masquerade := untranslatedChain.In(podsTable()), masqueradeChain.In(podsTable(), masqueradeCiliumPods())
	mss := mssChain.In(podsTable(),
		nft.NewRule("TCP without SYN and RST", nft.TCPFlagsAre(nft.TCPSYN|nft.TCPRST, 0), nft.Accept()),
		nft.NewRule("not TCP", nft.Not(nft.ProtocolIs(unix.IPPROTO_TCP)), nft.Accept()))
	for _, f := range nft.Families {
		track.Rules = append(track.Rules,
			f.Rule("sent by a director", nft.IsFromDirector(), isDelivered(f), nft.Counter(), nft.Retrack(), nft.Accept()),
			f.Rule("errors from a director", nft.IsFromDirector(), isICMP(f), f.IsVIP(f.Dest), nft.Counter(), nft.Retrack()),
			f.Rule("own pods ask", nft.IsFromLocalClient(), hasLocalPod(f), nft.Counter(), nft.Retrack(), nft.Accept()),
		)
		trackOut.Rules = append(trackOut.Rules, f.Rule("own processes ask", nft.IsFromLocalClient(), hasLocalPod(f), nft.Counter(), nft.Retrack(), nft.Accept()))
		// Conntrack treats a packet of an unknown connection as new. A director relays such packets
		// to find the node that knows the connection, so kube-proxy must not translate them.
		skipUnknown := f.Rule("no beginning", nft.IsTCPWithoutSYN(), isDelivered(f), f.IdentityDNAT())
		toPods := f.Rule("to the node's pods", f.ServiceVerdict(chainMap(f)))
		markReturning := f.Rule("comes in where answers leave", nft.InterfaceIn(returningSet().Name), hasLocalPod(f), setConnectionMark(netstate.ReplyMark))
		deliver.Rules = slices.Concat(deliver.Rules, []nft.Rule{skipUnknown}, divertPods(f))
		deliver.Rules = append(deliver.Rules, countConnections(f), markReturning, markCiliumPods(f), toPods, answerProbes(f, noReset))
		deliverOut.Rules = append(deliverOut.Rules, skipUnknown, divertProcesses(f), toPods)
		returns.Rules = append(returns.Rules, f.Rule("still for a VIP", f.IsVIP(f.Dest), untranslatedChain.Goto()))
		untranslated.Rules = append(untranslated.Rules, untranslatedRules(f, noReset)...)
		mss.Rules = append(mss.Rules, countReplies(f), f.Rule("clients fill a tunnel", nft.IsTCPWithSYN(), clampMSS(f)))
		masquerade.Rules = append(masquerade.Rules, f.Rule("a pod asks itself", isHairpin(f), nft.Masquerade()))
		masquerade.Rules = append(masquerade.Rules, masquerades(f)...)
	}
	if !noReset {
		deliver.Rules = append(deliver.Rules, answerRemoteProbes())
	}
	t.Chains = []nft.Chain{
		track, trackOut, deliver, deliverOut, returns, translated, untranslated, handshakes.Placeholder(podsTable()), returnsOut, masquerade, mss,
	}
	return t
}

func resetOrDrop(noReset bool) []expr.Any {
	if noReset {
		return nft.Drop()
	}
	return []expr.Any{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
}

// answerProbes shows directors that the table exists. See netstate.DeliveryProbePort.
func answerProbes(f nft.Family, noReset bool) nft.Rule {
	const destPort = 2
	toPort := nft.Concat(nft.LoadPayload(expr.PayloadBaseTransportHeader, destPort, 2),
		nft.Equals(binary.BigEndian.AppendUint16(nil, netstate.DeliveryProbePort)))
	return f.Rule("probe of a director", nft.NetworkField(f.HopLimit, 1).Is(1), nft.ProtocolIs(unix.IPPROTO_TCP), toPort, resetOrDrop(noReset))
}

// answerRemoteProbes does the same for directors behind a router. See netstate.RemoteProbeMSS.
func answerRemoteProbes() nft.Rule {
	toPort := nft.Concat(nft.LoadPayload(expr.PayloadBaseTransportHeader, 2, 2),
		nft.Equals(binary.BigEndian.AppendUint16(nil, netstate.DeliveryProbePort)))
	mss := []expr.Any{&expr.Exthdr{DestRegister: unix.NFT_REG_1, Op: expr.ExthdrOpTcpopt, Type: 2, Offset: 2, Len: 2}}
	return nft.NewRule("probe of a remote director", nft.ProtocolIs(unix.IPPROTO_TCP), toPort,
		mss, nft.Equals(binary.BigEndian.AppendUint16(nil, netstate.RemoteProbeMSS)),
		[]expr.Any{&expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_NO_ROUTE}})
}

// untranslatedRules handle packets for a VIP that got no pod.
func untranslatedRules(f nft.Family, noReset bool) []nft.Rule {
	reset := resetOrDrop(noReset)
	return []nft.Rule{
		// The local IPVS chose this node, so the packet must not return to it.
		f.Rule("unknown connection by this node's IPVS", nft.InterfaceIs(netstate.OwnPodsEnd), nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod for this node's IPVS", nft.InterfaceIs(netstate.OwnPodsEnd), nft.Drop()),
		// The sender chose this node. If the local IPVS chose the sender's, the packet would loop.
		f.Rule("unknown connection of a stateless service", nft.IsFromDirector(), nft.IsTCPWithoutSYN(), f.ServiceIn(statelessSet(f)), reset),
		// The local IPVS may know a connection that another director relayed.
		f.Rule("unknown connection by a director", nft.IsFromDirector(), nft.IsTCPWithoutSYN(), nft.Accept()),
		// Clients retransmit.
		f.Rule("no pod for a director", nft.IsFromDirector(), isDelivered(f), nft.Drop()),
		// A node that is not a director has no VIP, and would route the packet back.
		f.Rule("unknown connection by a tunnel", isDelivered(f), arrivedByTunnel(f), nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod by a tunnel", isDelivered(f), arrivedByTunnel(f), nft.Drop()),
		f.Rule("a bridged pod connects to a director", isBridged(f), nft.Accept()),
		f.Rule("unknown connection", isDelivered(f), routesBackOut(), nft.IsTCPWithoutSYN(), reset),
		f.Rule("no pod", isDelivered(f), routesBackOut(), nft.Drop()),
	}
}

// replyMarking returns the chains that mark replies for netstate.LastHop.Returning. Each exists only
// while it is needed. The first interface has index 0, which takes no bits.
func replyMarking(links []string) (t nft.Table) {
	if len(links) < 2 {
		t.Omit(podsTable(), replyLinkChain)
	}
	if len(links) == 0 {
		t.Omit(podsTable(), replyMarkChain)
		return t
	}
	returning := nft.ConntrackHasBits(expr.CtKeyMARK, netstate.ReplyMark)
	replies := replyMarkChain.In(podsTable(), nft.NewRule("route replies through the incoming interface", isReply(), returning, setPacketMark(netstate.ReplyMark)))
	requests := replyLinkChain.In(podsTable())
	for index := uint32(1); int(index) < len(links); index++ {
		requests.Rules = append(requests.Rules, nft.NewRule("arrives on "+links[index],
			nft.InterfaceIs(links[index]), connectionReturnsOn(0), setConnectionMark(index)))
		replies.Rules = append(replies.Rules, nft.NewRule("leaves on "+links[index], isReply(), connectionReturnsOn(index), setPacketMark(index)))
	}
	if t.Chains = []nft.Chain{replies}; len(links) > 1 {
		t.Chains = append(t.Chains, requests)
	}
	return t
}
