package lasthop

import (
	"net/netip"
	"time"

	"github.com/google/nftables"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// While its table is full, conntrack drops each packet that needs a new entry. A director would take the node for
// dead, and end its connections. Once conntrack has dropped a SYN for the probes' port, the sender's next ones are
// therefore answered before it, and untracked. Directors tolerate the one lost probe. The answers are not always
// untracked, because a firewall that restricts outgoing traffic admits them only as part of a connection.

// droppedTimeout is the time until conntrack is tried again. It spans several probes.
const droppedTimeout = 10 * time.Second

// droppedSet holds the senders whose last SYN has entered conntrack, and has not left it.
func droppedSet(f nft.Family) *nftables.Set {
	return filledByRules(familySet(f, "dropped-probes", f.AddressType), droppedTimeout)
}

// addUntrackedProbes adds the rules that answer probes while the conntrack table is full.
func addUntrackedProbes(t *nft.Table) {
	toPort := nft.DPort.Is(netstate.DeliveryProbePort)
	isSYN := nft.TCPFlagsAre(nft.TCPSYN|nft.TCPACK, nft.TCPSYN)
	before, after := probeEntersChain.In(podsTable()), probeLeavesChain.In(podsTable())
	answer := untrackedProbesChain.In(podsTable(), nft.NewRule("probes of the rules", probesChain.Jump()))
	t.Append(trackChain, nft.NewRule("SYN for the probes' port", toPort, isSYN, probeEntersChain.Goto()))
	t.AddChain(podsTable(), trackedChain, nft.NewRule("SYN for the probes' port", toPort, isSYN, probeLeavesChain.Goto()))
	unreachable := map[nft.Family]byte{nft.IPv4: 3, nft.IPv6: 1} // RFC 792 and RFC 4443
	for _, f := range nft.Families {
		dropped := droppedSet(f)
		t.Sets = append(t.Sets, nft.Set{Set: dropped})
		before.Add(
			f.Rule("conntrack has dropped one", f.Saddr().In(dropped.Name), untrackedProbesChain.Goto()),
			f.Rule("enters conntrack", f.Saddr().AddTo(dropped.Name, nft.DefaultTimeout)))
		after.Add(f.Rule("has left conntrack", f.Saddr().DeleteFrom(dropped.Name)))
		// A director behind a router connects to the port, and takes a refusal as a sign of life.
		answer.Add(f.Rule("probe of the node", nft.IsTCP(), nft.Not(f.ToVIP()), nft.DestType.Is(unix.RTN_LOCAL), nft.Reset()))
		untrack := nft.All(f.Match(), f.Daddr().In(dropped.Name), nft.NoTrack())
		t.Append(trackOutChain,
			nft.NewRule("reset for a probe, IPv"+f.Version, nft.SPort.Is(netstate.DeliveryProbePort), nft.TCPFlagsAre(nft.TCPRST, nft.TCPRST), untrack),
			nft.NewRule("error for a probe, IPv"+f.Version, f.IsICMP(), nft.ICMPType.Is(unreachable[f]), untrack))
	}
	t.Chains = append(t.Chains, before, after, answer)
	addUntrackedTunnels(t)
}

// addUntrackedTunnels untracks the tunnels from the senders in droppedSet. Conntrack evicts the entry of a tunnel from a full
// table, because it has seen no reply. At other times, tunnels are tracked, because a firewall's rule for them may require
// the state new. The inner packets are always tracked.
func addUntrackedTunnels(t *nft.Table) {
	tunneled := tunneledChain.In(podsTable())
	for _, f := range nft.Families {
		tunneled.Add(f.Rule("conntrack has dropped no probe", f.Saddr().NotIn(droppedSet(f).Name), nft.Accept()))
	}
	for _, f := range nft.Families {
		tunneled.Add(nft.NewRule("a VIP inside, IPv"+f.Version, f.EncapsulatesVIP(), nft.NoTrack()))
	}
	t.Append(trackChain, nft.NewRule("tunnels", nft.Not(nft.IsTCPOrUDP()), tunneledChain.Goto()))
	t.Chains = append(t.Chains, tunneled)
}

// addExemptions untracks health ports. It first accepts the packets that neither its rules nor those of addUntrackedProbes match.
func addExemptions(t *nft.Table, health []netip.AddrPort) {
	other := nft.All(nft.OIF.IsNot(nft.LoopbackIndex), nft.IsTCPOrUDP(), nft.SPort.IsNot(netstate.DeliveryProbePort))
	t.Append(trackOutChain, nft.NewRule("forwarded by IPVS", nft.IsUntracked(), nft.Accept()))
	t.Append(trackOutChain, nft.NewRule("other traffic", other, nft.Accept()))
	t.Append(trackOutChain, nft.UntrackLoopback(health)...)
}
