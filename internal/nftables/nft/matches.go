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

// IsTCP is "meta l4proto tcp".
func IsTCP() Expr { return L4Proto.Is(unix.IPPROTO_TCP) }

// IsUDP is "meta l4proto udp".
func IsUDP() Expr { return L4Proto.Is(unix.IPPROTO_UDP) }

// TCPFlagsAre is "tcp flags & mask == value".
func TCPFlagsAre(mask, value byte) Expr {
	return All(IsTCP(), TransportHeader.Byte(tcpFlagsOffset).And(mask).Is(value))
}

// IsTCPWithoutSYN matches TCP packets that do not open a connection.
func IsTCPWithoutSYN() Expr { return TCPFlagsAre(TCPSYN, 0) }

// IsTCPWithSYN matches TCP packets with the SYN flag.
func IsTCPWithSYN() Expr { return Not(IsTCPWithoutSYN()) }

// SourceIsLocal matches packets whose source is an address of the node.
func SourceIsLocal() Expr { return SourceType.Is(unix.RTN_LOCAL) }

// IsUntracked matches packets that are exempt from connection tracking.
func IsUntracked() Expr { return CTState.Is(StateUntracked) }

// IsDNATed matches packets of connections whose destination was translated.
func IsDNATed() Expr { return CTStatus.HasAny(StatusDNAT) }

// IsReply is "ct direction reply".
func IsReply() Expr { return ctDirection.Is(1) }

// HasSocket matches packets for any local socket, including a listening one.
func HasSocket() Expr { return socket(expr.SocketKeyTransparent).Exists() }

// SocketIsWildcard matches packets for a local socket that is bound to the wildcard address. Request
// and time-wait sockets never match (nft_socket.c).
func SocketIsWildcard() Expr { return socket(expr.SocketKeyWildcard).Is(1) }

// IsTCPOrUDP also matches the unused protocols between the two. It does not match ICMP or a tunnel.
func IsTCPOrUDP() Expr { return L4Proto.Between(unix.IPPROTO_TCP, unix.IPPROTO_UDP) }

// IsICMP matches the family's version of ICMP.
func (f Family) IsICMP() Expr { return L4Proto.Is(f.icmp) }

// IsLaterFragment matches a nonzero fragment offset (RFC 791 and RFC 8200).
func (f Family) IsLaterFragment() Expr {
	if f == IPv4 {
		return NetworkHeader.Uint16(6).HasAny(0x1fff)
	}
	return extension(expr.ExthdrOpIpv6, unix.IPPROTO_FRAGMENT, 2, uint16Type).HasAny(0xfff8)
}

// ToVIP matches if the destination is in the table's set vips4 or vips6.
func (f Family) ToVIP() Expr { return f.Daddr().In("vips" + f.Version) }

// FromVIP is ToVIP for the source.
func (f Family) FromVIP() Expr { return f.Saddr().In("vips" + f.Version) }

// IsEncapsulated matches outer packets whose payload is a packet of the family. A range of one value
// hides the protocol from nft. Version 1.0.6 would otherwise decode the payload as an IP header, and
// abort "nft list ruleset" on an assertion.
func (f Family) IsEncapsulated() Expr { return L4Proto.Between(f.tunnel, f.tunnel) }

// EncapsulatesVIP matches outer packets of either family whose payload is a packet of this family for a VIP.
func (f Family) EncapsulatesVIP() Expr {
	return All(f.IsEncapsulated(), SkipInCopies(), f.InnerTCP().Daddr.In("vips"+f.Version))
}
