package nft

import (
	"net/netip"
	"slices"

	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

// Offsets in the respective headers.
const (
	ipv4ChecksumOffset = 10
	tcpChecksumOffset  = 16
	udpChecksumOffset  = 6
	destPortOffset     = 2
)

// pseudoHeaderWrite updates only the transport checksum. google/nftables 0.3.0 omits the flag for that.
type pseudoHeaderWrite struct{ *expr.Payload }

func (w pseudoHeaderWrite) encode() []byte {
	number := func(kind int, value uint32) []byte { return encode(kind, nl.BEUint32Attr(value)) }
	return slices.Concat(encode(unix.NFTA_EXPR_NAME, nl.ZeroTerminated("payload")), encode(unix.NLA_F_NESTED|unix.NFTA_EXPR_DATA,
		number(unix.NFTA_PAYLOAD_SREG, w.SourceRegister),
		number(unix.NFTA_PAYLOAD_BASE, uint32(w.Base)),
		number(unix.NFTA_PAYLOAD_OFFSET, w.Offset),
		number(unix.NFTA_PAYLOAD_LEN, w.Len),
		number(unix.NFTA_PAYLOAD_CSUM_FLAGS, w.CsumFlags),
	))
}

// SetDaddr is "ip daddr set address", which conntrack does not notice. For IPv6, only Namespace.Ensure can write it.
func SetDaddr(to netip.Addr) Expr {
	f := FamilyOf(to)
	write := &expr.Payload{
		OperationType: expr.PayloadWrite, Base: expr.PayloadBaseNetworkHeader, Offset: f.dest, Len: f.AddressLen,
		SourceRegister: firstRegister, CsumFlags: unix.NFT_PAYLOAD_L4CSUM_PSEUDOHDR,
	}
	if f == IPv6 {
		return Address(to).then(pseudoHeaderWrite{write})
	}
	write.CsumType = expr.CsumTypeInet
	write.CsumOffset = ipv4ChecksumOffset
	return Address(to).then(write)
}

// SetDPort returns the rules for "th dport set port". SCTP's checksum stays wrong until a DNAT computes it anew.
func SetDPort(port uint16) []Rule {
	withChecksum := func(offset uint32) Expr {
		return Header{base: expr.PayloadBaseTransportHeader, checksum: offset}.Uint16(destPortOffset).Set(port)
	}
	hasChecksum := TransportHeader.Uint16(udpChecksumOffset).IsNot(0)
	return []Rule{
		NewRule("TCP port", SkipInCopies(), IsTCP(), withChecksum(tcpChecksumOffset)),
		NewRule("UDP port", SkipInCopies(), IsUDP(), hasChecksum, withChecksum(udpChecksumOffset)),
		NewRule("other port", SkipInCopies(), DPort.Set(port)),
	}
}

// DNATToHeaders is "dnat to ip daddr : th dport". It applies SetDaddr and SetDPort to the whole connection.
func (f Family) DNATToHeaders() Expr {
	port := &expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: destPortOffset, Len: 2, DestRegister: unix.NFT_REG_2}
	return f.Daddr().then(port, f.dnat(port.DestRegister))
}
