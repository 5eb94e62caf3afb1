package lasthop

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// The rules in this file give the connections of selected pods a VIP as their source, before the network plugin
// masquerades them. docs/dev/design-egress.md describes the whole path.

const (
	// closedTimeout replaces conntrack's 120 s for the connections that would otherwise use up the ports.
	closedTimeout = 2 * time.Second
	// attemptTimeout does the same while a server is silent. It covers two retransmissions.
	attemptTimeout = 5 * time.Second
	// A VIP's connections keep the usual timeout up to one per second for each portsPerRate ports, and in a burst of
	// one for each portsPerBurst. They then occupy less than half of the ports.
	portsPerRate, portsPerBurst = 400, 8
	// retryTimeout covers the SYN that follows a reset at once, but not a retransmission, which may need another port.
	retryTimeout = 800 * time.Millisecond
	// egressProbePayload identifies the datagrams of ProbeEgress.
	egressProbePayload = 0x4c565365
)

var (
	egressChain    = nft.ChainSpec{Name: "egress-source"} // Reached from masqueradeChain.
	egressUDPChain = nft.ChainSpec{Name: "egress-udp"}    // Reached from trackChain.
)

// sourceChain translates to a VIP, and routeChain selects its network.
func sourceChain(vip netip.Addr) nft.ChainSpec {
	return nft.ChainSpec{Name: "from-" + strings.ReplaceAll(vip.String(), ":", "-")}
}

func routeChain(vip netip.Addr) nft.ChainSpec {
	return nft.ChainSpec{Name: "route-" + sourceChain(vip).Name}
}

// finishingRouteChain leads to routeChain only for connections from the VIP.
func finishingRouteChain(vip netip.Addr) nft.ChainSpec {
	return nft.ChainSpec{Name: "finishing-" + sourceChain(vip).Name}
}

// sourceMap and routeMap map the addresses of pods to those chains.
func sourceMap(f nft.Family) *nftables.Set {
	return f.NewMap(podsTable(), "egress-pods", f.AddressType, nftables.TypeVerdict)
}

func routeMap(f nft.Family) *nftables.Set {
	return f.NewMap(podsTable(), "egress-routed", f.AddressType, nftables.TypeVerdict)
}

func internalSet(f nft.Family) *nftables.Set { return familySet(f, "egress-internal", f.AddressType) }
func knownSet(f nft.Family) *nftables.Set    { return familySet(f, "egress-known", f.AddressType) }

// finishingSet holds the keys of netstate.Egress.Finishing.
func finishingSet(f nft.Family) *nftables.Set { return familySet(f, "egress-finishing", f.AddressType) }

// portSet holds the node's range of each VIP.
func portSet(f nft.Family) *nftables.Set {
	return nft.RangeSet("", familySet(f, "egress-ports", f.AddressPortType()))
}

// gateSet holds its family until netstate.Egress.GateUntil.
func gateSet(f nft.Family) *nftables.Set {
	s := familySet(f, "egress-gate", nftables.TypeNFProto)
	s.HasTimeout = true
	return s
}

// retryMap maps the synKey of each recent SYN to its source port.
func retryMap(f nft.Family) *nftables.Set {
	key := nftables.MustConcatSetType(f.AddressType, nftables.TypeMark)
	return filledByRules(f.NewMap(podsTable(), "egress-syns", key, nftables.TypeInetService), retryTimeout)
}

// synKey is the destination and the sequence number, which neither SNAT nor a retransmission changes.
func synKey(f nft.Family) nft.Value { return nft.Key(f.Daddr(), nft.TransportHeader.Uint32(4)) }

// probeSet holds the destinations of the probes that have recently returned.
func probeSet(f nft.Family) *nftables.Set {
	return filledByRules(familySet(f, "egress-probes", f.AddressPortType()), 2*egressProbeTimeout)
}

func filledByRules(s *nftables.Set, timeout time.Duration) *nftables.Set {
	s.Dynamic = true
	s.HasTimeout = true
	s.Timeout = timeout
	s.Size = 1 << 15
	return s
}

func egressSets() (sets []nft.Set) {
	for _, f := range nft.Families {
		for _, s := range []*nftables.Set{
			sourceMap(f), routeMap(f), internalSet(f), knownSet(f), finishingSet(f), portSet(f), gateSet(f), retryMap(f), probeSet(f),
		} {
			sets = append(sets, nft.Set{Set: s})
		}
	}
	return sets
}

func shortTimeout() *nftables.NamedObj {
	return nft.ShortTimeouts(podsTable(), "egress-short", closedTimeout, attemptTimeout)
}

func opensConnection() nft.Expr { return nft.TCPFlagsAre(nft.TCPSYN|nft.TCPACK, nft.TCPSYN) }

func isOwnPort(f nft.Family, address, port nft.Operand) nft.Expr {
	return nft.All(nft.SkipInCopies(), nft.Key(address, port).In(portSet(f).Name))
}

func needsRoutes(e netstate.Egress) bool {
	for _, source := range e.Sources {
		if source.Mark != 0 {
			return true
		}
	}
	return false
}

// sameEgressLayout reports whether addEgress gives the same result for both.
func sameEgressLayout(a, b netstate.Egress) bool {
	sameUse := (len(a.Sources) > 0) == (len(b.Sources) > 0)
	sameFinishing := (len(a.Finishing) > 0) == (len(b.Finishing) > 0)
	return sameUse && sameFinishing && needsRoutes(a) == needsRoutes(b) && slices.Equal(a.PodNetworks, b.PodNetworks)
}

// addEgress extends the result of layout. It adds no base chain, each of which would cost every packet some time.
func addEgress(t *nft.Table, e netstate.Egress) {
	if len(e.Sources) == 0 {
		return
	}
	t.Sets = append(t.Sets, egressSets()...)
	t.AddChain(podsTable(), egressUDPChain)
	t.Append(trackChain, nft.NewRule("UDP with egress", nft.IsUDP(), egressUDPChain.Goto()))
	for _, f := range nft.Families {
		t.AddChain(podsTable(), egressChain.For(f), selectionRules(f, e.PodNetworks)...)
		t.Append(masqueradeChain, f.Rule("egress", nft.IsTCPOrUDP(), egressChain.For(f).Goto()))
		t.Prepend(answersChain, f.Rule("remember the port of a SYN",
			opensConnection(), isOwnPort(f, f.Saddr(), nft.SPort), synKey(f).AddToMap(retryMap(f).Name, nft.SPort), nft.Accept()))
		if needsRoutes(e) {
			t.Prepend(afterDNATChain, f.Rule("egress by another network", nft.Not(nft.IsReply()), f.Saddr().VerdictMap(routeMap(f).Name)))
		}
		if len(e.Finishing) > 0 {
			t.Prepend(afterDNATChain, dropReopening(f))
		}

		toOwnPort := nft.All(f.ToVIP(), isOwnPort(f, f.Daddr(), nft.DPort))
		isProbe := nft.TransportHeader.Uint32(8).Is(egressProbePayload)
		record := nft.Key(f.Daddr(), nft.DPort).UpdateIn(probeSet(f).Name, nft.DefaultTimeout)
		t.Append(egressUDPChain,
			f.Rule("probe of this node", isProbe, toOwnPort, record),
			// Calico and Cilium untrack the port of their tunnel, whatever the address.
			f.Rule("replies to the port of a tunnel", nft.IsUntracked(), toOwnPort, nft.Retrack()))

		// Without a connection, a packet could match another program's DNAT rule, or be routed back to a director.
		stray := f.Rule("no connection of a local pod", nft.IsTCPOrUDP(), toOwnPort, nft.Drop())
		t.Prepend(deliverChain, stray)
		t.Prepend(untranslatedChain, stray, f.Rule("error for no connection of a local pod",
			f.IsICMP(), nft.CTState.Is(nft.StateInvalid), isOwnPort(f, f.Daddr(), f.QuotedSPort()), nft.Drop()))
	}
}

// dropReopening keeps a finishing pod from opening a connection from the port of an old one, whose VIP it would inherit.
func dropReopening(f nft.Family) nft.Rule {
	inheritsSource := nft.All(nft.CTState.Is(nft.StateEstablished), nft.CTStatus.HasAny(nft.StatusSNAT))
	return f.Rule("a finishing pod reuses a port", opensConnection(), f.Saddr().In(finishingSet(f).Name), inheritsSource, nft.Drop())
}

// selectionRules pass the first packet of a selected pod to its sourceChain. The remaining rules are the gate.
func selectionRules(f nft.Family, podNetworks netstate.AddrRanges) []nft.Rule {
	rules := []nft.Rule{
		nft.NewRule("to a VIP that the guard is hiding", nft.IsFromLocalClient(), nft.Return()),
		skipInternal(f),
		f.Rule("selected pods", f.Saddr().VerdictMap(sourceMap(f).Name)),
		nft.NewRule("the gate is open", nft.NFProto.NotIn(gateSet(f).Name), nft.Return()),
		f.Rule("other pods", f.Saddr().In(knownSet(f).Name), nft.Return()),
		nft.NewRule("the node", nft.SourceIsLocal(), nft.Return()),
	}
	return slices.Concat(rules,
		forRanges(f, "to pods", f.Daddr(), podNetworks, nft.Return()),
		forRanges(f, "a new pod may be selected", f.Saddr(), podNetworks, nft.Drop()))
}

func skipInternal(f nft.Family) nft.Rule {
	return f.Rule("to the cluster", f.Daddr().In(internalSet(f).Name), nft.Return())
}

func forRanges(f nft.Family, comment string, address nft.AddressField, ranges netstate.AddrRanges, verdict nft.Expr) (rules []nft.Rule) {
	for _, r := range ranges {
		if f.Contains(r.First) {
			rules = append(rules, f.Rule(comment, address.Between(r.First, r.Last), verdict))
		}
	}
	return rules
}

// describeSource returns the chains of a VIP.
func describeSource(vip netip.Addr, source netstate.EgressSource, hasTimeouts bool) (t nft.Table) {
	f := nft.FamilyOf(vip)
	except := forRanges(f, "other destinations", f.Daddr(), source.Except, nft.Return())
	t.AddChain(podsTable(), routeChain(vip))
	t.AddChain(podsTable(), finishingRouteChain(vip))
	if source.Mark != 0 {
		t.Append(finishingRouteChain(vip), nft.NewRule("opened from the VIP", nft.CTMark.HasAny(netstate.MasqueradeMark), routeChain(vip).Goto()))
		t.Append(routeChain(vip), except...)
		t.Append(routeChain(vip), skipInternal(f), nft.NewRule("the VIP's network", nft.IsTCPOrUDP(), setPacketMark(source.Mark)))
	}
	chain := sourceChain(vip)
	t.AddChain(podsTable(), chain, except...)
	if source.Mark != 0 {
		t.Append(chain, nft.NewRule("keeps its route while the pod finishes", setConnectionMark(netstate.MasqueradeMark)))
	}
	for _, served := range source.Served {
		fromTarget := nft.All(nft.IsUDP(), nft.SPort.Between(served.Pod.First, served.Pod.Last))
		t.Append(chain, f.Rule("from a served port", fromTarget, nft.SNAT(vip, served.VIP)))
	}
	ports := uint32(source.Ports.Len())
	if ports == 0 {
		t.Append(chain, nft.NewRule("the node has no ports", nft.Drop()))
		return t
	}
	// Conntrack keeps a closed connection for 120 s, so 4,096 ports would allow only 34 connections per second to
	// one server. A sysctl would shorten that time for the whole node. Instead, only the connections above a rate
	// get the short timeout, and the others keep the usual protection.
	if hasTimeouts {
		frequent := nft.OverBurst(max(ports/portsPerRate, 1), ports/portsPerBurst)
		t.Append(chain, nft.NewRule("frequent connections", nft.IsTCP(), frequent, nft.SetTimeout(shortTimeout())))
	}
	// A port can return while the server still has its last connection in TIME_WAIT. The server may then answer
	// the SYN with an ACK, upon which the pod resets the old connection and repeats its SYN. SNAT would choose
	// another port with the same problem, so the repeated SYN gets the port that the reset has just freed.
	samePort := nft.SNATToPort(vip, synKey(f).Map(retryMap(f).Name))
	t.Append(chain,
		f.Rule("repeated SYN", opensConnection(), nft.SkipInCopies(), samePort),
		f.Rule("the node's ports", nft.SkipInCopies(), nft.RandomSNAT(vip, source.Ports)))
	return t
}
