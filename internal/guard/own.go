package guard

import (
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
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
func (t *table) trackOwn() {
	in, out := lostIn.in(inetTable()), lostOut.in(inetTable())
	pinned, sources := pin.in(inetTable()), source.in(inetTable())
	for _, f := range families {
		// A connection that was open before, or whose answers take another way, is left
		// untracked. Nobody is to take it for INVALID.
		lost := func(name string, offset uint32) rule {
			return rule{name + ", IPv" + f.name, concat(f.is(), stateIs(expr.CtStateBitINVALID), f.isVIP(offset), untracked())}
		}
		in.rules = append(in.rules, lost("not followed from a VIP", f.source))
		out.rules = append(out.rules, lost("not followed to a VIP", f.dest))
		pinned.rules = append(pinned.rules, f.leaveToProxy(), f.leaveInternal("by lo", leavesByLoopback()),
			rule{"stays for the VIP, IPv" + f.name, concat(f.is(), f.isVIP(f.dest), f.keepDestination())})
	}
	// For IPv6 the kernel prefers the destination itself as source if that is an address
	// of the node (RFC 6724, rule 1), for processes and for masquerading. So processes get
	// another one, and while it is chosen the destination is one that the node does not have.
	sources.rules = []rule{{"no VIP asks for itself, IPv6", concat(ipv6.is(), ipv6.isVIP(ipv6.source), []expr.Any{&expr.Masq{}})}}
	t.chains = append(t.chains, in, out, pinned, sources,
		turn.in(inetTable(), rule{"while a source is chosen", concat(
			ipv6.is(), stateIs(expr.CtStateBitNEW), ipv6.isVIP(ipv6.dest), ipv6.turnByte(ipv6.dest, behindNetwork, 0x80), noteOwn(),
		)}),
		turnEnd.in(inetTable(), rule{"a source was chosen", concat(
			ipv6.is(), stateIs(expr.CtStateBitNEW), isOwn(), ipv6.turnByte(ipv6.dest, behindNetwork, 0x80), forgetOwn(),
		)}),
	)
}

// noteOwn notes that a packet is the node's own.
func noteOwn() []expr.Any { return setPriority(MarkPrefix) }

func forgetOwn() []expr.Any { return setPriority(0) }

// setPriority sets the first byte of a packet's priority.
func setPriority(first uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(^uint32(MarkMask)), Xor: binaryutil.NativeEndian.PutUint32(first),
		},
		&expr.Meta{Key: expr.MetaKeyPRIORITY, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}

func isOwn() []expr.Any { return priorityIs(MarkPrefix) }

// fromDirector is the note that another director sent a packet. LastHop reads it: a node
// that is no director tells nobody's packets apart.
const fromDirector = MarkPrefix + 1<<24

func noteDirector() []expr.Any { return setPriority(fromDirector) }

func isFromDirector() []expr.Any { return priorityIs(fromDirector) }

// priorityIs compares the first byte of a packet's priority.
func priorityIs(first uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyPRIORITY, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(MarkMask), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(first)},
	}
}

// trackAgain has a packet tracked that was not: the only statement that does it is that
// of its zone (nft_ct_set_zone_eval of nft_ct.c), which is the one that all others have.
func trackAgain() []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: make([]byte, 2)},
		&expr.Ct{Key: expr.CtKeyZONE, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}
