package nft

import (
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// TCP flags (RFC 9293).
const (
	TCPSYN = 0x02
	TCPRST = 0x04
	TCPPSH = 0x08
	TCPACK = 0x10
)

// IPS_SRC_NAT and IPS_DST_NAT in linux/netfilter/nf_conntrack_common.h.
const (
	StatusSNAT = 1 << 4
	StatusDNAT = 1 << 5
)

// MetaIs matches packets whose metadata equals data.
func MetaIs(key expr.MetaKey, data []byte) []expr.Any { return Concat(LoadMeta(key), Equals(data)) }

// ProtocolIs matches packets of a transport protocol.
func ProtocolIs(protocol byte) []expr.Any { return MetaIs(expr.MetaKeyL4PROTO, []byte{protocol}) }

// InterfaceIs matches packets that arrived on the interface.
func InterfaceIs(name string) []expr.Any { return MetaIs(expr.MetaKeyIIFNAME, InterfaceName(name)) }

// InterfaceIsNot matches packets that arrived on any other interface.
func InterfaceIsNot(name string) []expr.Any { return Not(InterfaceIs(name)) }

// InterfaceIn matches packets that arrived on an interface of the named set.
func InterfaceIn(set string) []expr.Any { return Concat(LoadMeta(expr.MetaKeyIIFNAME), InSet(set)) }

// InterfaceName pads the name of an interface to the length that the kernel compares.
func InterfaceName(name string) []byte {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return padded
}

// SourceIsLocal matches packets whose source is an address of the node.
func SourceIsLocal() []expr.Any {
	return Concat([]expr.Any{&expr.Fib{Register: reg, FlagSADDR: true, ResultADDRTYPE: true}}, Equals(Uint32(unix.RTN_LOCAL)))
}

// ConntrackHasBits matches if a property of the packet's connection has any of the bits set.
// Untracked packets have no property but their state.
func ConntrackHasBits(key expr.CtKey, bits uint32) []expr.Any {
	return Concat(LoadConntrack(key), HasBits(Uint32(bits)))
}

// IsUntracked matches packets that are exempt from connection tracking.
func IsUntracked() []expr.Any { return StateIs(expr.CtStateBitUNTRACKED) }

// StateIs matches packets in one conntrack state.
func StateIs(state uint32) []expr.Any {
	return Concat(LoadConntrack(expr.CtKeySTATE), Equals(Uint32(state)))
}

// IsEncapsulated matches outer packets whose payload is a packet of the family. A range of one value
// hides the protocol from nft. Version 1.0.6 would otherwise decode the payload as an IP header, and
// abort "nft list ruleset" on an assertion.
func (f Family) IsEncapsulated() []expr.Any {
	protocol := []byte{unix.IPPROTO_IPIP}
	if f == IPv6 {
		protocol = []byte{unix.IPPROTO_IPV6}
	}
	return append(LoadMeta(expr.MetaKeyL4PROTO), &expr.Range{Op: expr.CmpOpEq, Register: reg, FromData: protocol, ToData: protocol})
}

// EncapsulatesVIP matches outer packets of either family whose payload is a packet of this family for a VIP.
func (f Family) EncapsulatesVIP() []expr.Any {
	return Concat(f.IsEncapsulated(), LoadPayload(expr.PayloadBaseTransportHeader, f.Dest, f.AddressLen), InSet("vips"+f.Version))
}

// IsDNATed matches packets of connections whose destination was translated.
func IsDNATed() []expr.Any { return ConntrackHasBits(expr.CtKeySTATUS, StatusDNAT) }

// TCPFlagsAre matches TCP packets whose flags in mask equal value.
func TCPFlagsAre(mask, value byte) []expr.Any {
	const flagsOffset = 13
	return Concat(ProtocolIs(unix.IPPROTO_TCP), LoadPayload(expr.PayloadBaseTransportHeader, flagsOffset, 1), Mask([]byte{mask}), Equals([]byte{value}))
}

// IsTCPWithoutSYN matches TCP packets that do not open a connection.
func IsTCPWithoutSYN() []expr.Any { return TCPFlagsAre(TCPSYN, 0) }

// IsTCPWithSYN matches TCP packets with the SYN flag.
func IsTCPWithSYN() []expr.Any { return Not(IsTCPWithoutSYN()) }

// SocketIsWildcard matches packets for a local socket that is bound to the wildcard address. Request
// and time-wait sockets never match (nft_socket.c).
func SocketIsWildcard() []expr.Any {
	return Concat([]expr.Any{&expr.Socket{Key: expr.SocketKeyWildcard, Register: reg}}, Equals([]byte{1}))
}
