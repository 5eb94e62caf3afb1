package guard

import (
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// A node's own pods and processes ask for VIPs too, and the answer has to come back to
// them: to a pod whose address nobody else on the segment knows only if the network
// plugin has given its packets an address of the node, which takes connection tracking.
// On their way to IPVS they are not tracked, as nobody's are: no rule for a host port may
// take them. IPVS sends them on untracked. So what comes in by another interface than
// the uplink is noted, and tracked from the moment that IPVS has sent it on. The answer
// comes to an address of the node, and is tracked as well.
//
// The note is in the packet's priority, which nothing reads between prerouting and output,
// and which is as it was afterwards but for its first byte. IPVS needs the mark for itself.

// behindNetwork is the first byte of an IPv6 address behind its network of 64 bits. When
// that changes, the source is still one for the same network.
const behindNetwork = 8

// trackOwn adds what own connections need besides track.
func trackOwn(t *nft.Table) {
	in, out := lostIn.In(inetTable()), lostOut.In(inetTable())
	pinned, sources := pin.In(inetTable()), source.In(inetTable())
	for _, f := range nft.Families {
		// A connection that was open before, or whose answers take another way, is left
		// untracked. Nobody is to take it for INVALID.
		lost := func(name string, offset uint32) nft.Rule {
			return nft.Rule{Comment: name + ", IPv" + f.Name, Exprs: nft.Concat(f.Is(), stateIs(expr.CtStateBitINVALID), f.IsVIP(offset), nft.Untracked())}
		}
		in.Rules = append(in.Rules, lost("not followed from a VIP", f.Source))
		out.Rules = append(out.Rules, lost("not followed to a VIP", f.Dest))
		pinned.Rules = append(pinned.Rules, leaveToProxy(f), leaveInternal(f, "by lo", leavesByLoopback()),
			nft.Rule{Comment: "stays for the VIP, IPv" + f.Name, Exprs: nft.Concat(f.Is(), f.IsVIP(f.Dest), f.KeepDestination())})
	}
	// For IPv6 the kernel prefers the destination itself as source if that is an address
	// of the node (RFC 6724, rule 1), for processes and for masquerading. So processes get
	// another one, and while it is chosen the destination is one that the node does not have.
	sources.Rules = []nft.Rule{{Comment: "no VIP asks for itself, IPv6", Exprs: nft.Concat(nft.IPv6.Is(), nft.IPv6.IsVIP(nft.IPv6.Source), []expr.Any{&expr.Masq{}})}}
	t.Chains = append(t.Chains, in, out, pinned, sources,
		turn.In(inetTable(), nft.Rule{Comment: "while a source is chosen", Exprs: nft.Concat(
			nft.IPv6.Is(), stateIs(expr.CtStateBitNEW), nft.IPv6.IsVIP(nft.IPv6.Dest), turnByte(nft.IPv6, nft.IPv6.Dest, behindNetwork, 0x80), noteOwn(),
		)}),
		turnEnd.In(inetTable(), nft.Rule{Comment: "a source was chosen", Exprs: nft.Concat(
			nft.IPv6.Is(), stateIs(expr.CtStateBitNEW), nft.IsOwn(), turnByte(nft.IPv6, nft.IPv6.Dest, behindNetwork, 0x80), nft.ForgetOwn(),
		)}),
	)
}

// noteOwn notes that a packet is the node's own.
func noteOwn() []expr.Any { return nft.SetPriority(nft.MarkPrefix) }

func noteDirector() []expr.Any { return nft.SetPriority(nft.FromDirector) }
