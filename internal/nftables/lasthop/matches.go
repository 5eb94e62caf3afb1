package lasthop

import (
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func isDelivered(f nft.Family) []expr.Any { return f.ServiceIn(deliveredSet(f)) }

func hasLocalPod(f nft.Family) []expr.Any { return f.ServiceIn(localSet(f)) }

// isBridged matches packets from local pods on the directors' network.
func isBridged(f nft.Family) []expr.Any { return f.AddressIn(f.Source, bridgedSet(f).Name) }

func isICMP(f nft.Family) []expr.Any {
	if f == nft.IPv6 {
		return nft.ProtocolIs(unix.IPPROTO_ICMPV6)
	}
	return nft.ProtocolIs(unix.IPPROTO_ICMP)
}

// isReply matches packets in the reply direction of their connection (IP_CT_DIR_REPLY).
func isReply() []expr.Any {
	return nft.Concat(nft.LoadConntrack(expr.CtKeyDIRECTION), nft.Equals([]byte{1}))
}

// isHairpin matches packets that were translated to the pod that sent them.
func isHairpin(f nft.Family) []expr.Any { return areSamePod(f, f.Source, f.Dest) }

// areSamePod matches if the addresses at both offsets are that of one local pod.
func areSamePod(f nft.Family, first, second uint32) []expr.Any {
	return nft.Concat([]expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: first, Len: f.AddressLen, DestRegister: unix.NFT_REG32_00},
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: second, Len: f.AddressLen, DestRegister: f.NextRegister},
	}, nft.InSet(hairpinSet(f).Name))
}

// arrivedByTunnel matches packets that arrived on a tunnel device of the family.
func arrivedByTunnel(f nft.Family) []expr.Any {
	device := uint16(unix.ARPHRD_TUNNEL)
	if f == nft.IPv6 {
		device = unix.ARPHRD_TUNNEL6
	}
	return nft.MetaIs(expr.MetaKeyIIFTYPE, binaryutil.NativeEndian.PutUint16(device))
}

// arrivedDirectly excludes decapsulated packets, whose source no router has filtered.
func arrivedDirectly() []expr.Any {
	return nft.Concat(nft.Not(arrivedByTunnel(nft.IPv4)), nft.Not(arrivedByTunnel(nft.IPv6)))
}

// routesBackOut matches packets that would be routed out of the interface on which they arrived. It
// excludes lo, which the kernel reports as the route of any packet from there (nft_fib4_eval in
// nft_fib_ipv4.c). Other packets for a local address have no output interface.
func routesBackOut() []expr.Any {
	outputInterface := []expr.Any{&expr.Fib{Register: unix.NFT_REG_1, FlagDADDR: true, FlagIIF: true, ResultOIF: true}}
	return nft.Concat(nft.InterfaceIsNot("lo"), outputInterface, nft.Compare(expr.CmpOpNeq, nft.Uint32(0)))
}

// clampMSS lowers the TCP MSS to the value for the source VIP.
func clampMSS(f nft.Family) []expr.Any {
	return nft.Concat(f.LoadAddress(f.Source), nft.MapLookup(mssMap(f).Name), storeMSS())
}

// storeMSS lowers the TCP MSS option (RFC 9293) to the loaded value. Linux never raises it
// (nft_exthdr_tcp_set_eval in nft_exthdr.c).
func storeMSS() []expr.Any {
	const tcpOptionMSS = 2
	return []expr.Any{&expr.Exthdr{SourceRegister: unix.NFT_REG_1, Op: expr.ExthdrOpTcpopt, Type: tcpOptionMSS, Offset: 2, Len: 2}}
}

// setConnectionMark sets bits in the connection's mark, and keeps the others.
func setConnectionMark(bits uint32) []expr.Any {
	return nft.Concat(nft.LoadConntrack(expr.CtKeyMARK), setBits(bits), nft.StoreConntrack(expr.CtKeyMARK))
}

// setPacketMark sets bits in the packet's mark, and keeps the others.
func setPacketMark(bits uint32) []expr.Any {
	return nft.Concat(nft.LoadMeta(expr.MetaKeyMARK), setBits(bits), nft.StoreMeta(expr.MetaKeyMARK))
}

// connectionReturnsOn matches connections that are marked for an index of netstate.LastHop.Returning.
func connectionReturnsOn(index uint32) []expr.Any {
	return nft.Concat(nft.LoadConntrack(expr.CtKeyMARK), nft.Bitwise(nft.Uint32(netstate.ReplyMark|netstate.ReplyLinkMask), nft.Uint32(0)),
		nft.Compare(expr.CmpOpEq, nft.Uint32(netstate.ReplyMark|index)))
}

func setBits(bits uint32) []expr.Any { return nft.Bitwise(nft.Uint32(^bits), nft.Uint32(bits)) }
