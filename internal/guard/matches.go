package guard

import (
	"bytes"
	"net"
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"
)

// Of the TCP header: the offset of the flags, and SYN (RFC 9293).
const (
	tcpFlags = 13
	tcpSYN   = 0x02
	tcpRST   = 0x04
)

// family is what the rules of one address family differ in.
type family struct {
	nfproto        byte
	name           string
	source, dest   uint32 // offsets in the network header
	hops           uint32 // and that of the TTL, or hop limit
	size           uint32
	protocolInPort uint32 // 32-bit register of the protocol, after the address
	addressType    nftables.SetDatatype
	only           nftables.TableFamily // the family of tables that have nothing else
}

var (
	ipv4 = family{unix.NFPROTO_IPV4, "4", 12, 16, 8, 4, unix.NFT_REG32_00 + 1, nftables.TypeIPAddr, nftables.TableFamilyIPv4}
	ipv6 = family{unix.NFPROTO_IPV6, "6", 8, 24, 7, 16, unix.NFT_REG32_00 + 4, nftables.TypeIP6Addr, nftables.TableFamilyIPv6}

	families = [...]family{ipv4, ipv6}
)

// table is the one of the guard's tables that has nothing but this family.
func (f family) table() *nftables.Table { return &nftables.Table{Name: tableName, Family: f.only} }

// has says whether an address is of the family.
func (f family) has(addr netip.Addr) bool { return addr.Is4() == (f.nfproto == unix.NFPROTO_IPV4) }

func concat(parts ...[]expr.Any) []expr.Any {
	var all []expr.Any
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

func (f family) is() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{f.nfproto}},
	}
}

func (f family) address(offset uint32) *expr.Payload {
	return &expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: f.size, DestRegister: unix.NFT_REG_1}
}

func (f family) isVIP(offset uint32) []expr.Any {
	return []expr.Any{f.address(offset), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "vips" + f.name}}
}

func (f family) isNoVIP(offset uint32) []expr.Any {
	return []expr.Any{f.address(offset), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "vips" + f.name, Invert: true}}
}

// isService loads address, protocol and destination port into neighbouring
// registers, which is how a concatenation is looked up.
func (f family) isService() []expr.Any {
	return []expr.Any{
		f.address(f.dest),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: f.protocolInPort},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: f.protocolInPort + 1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "services" + f.name},
	}
}

func interfaceIs(name string) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: interfaceName(name)},
	}
}

func interfaceIsNot(name string) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: interfaceName(name)},
	}
}

func interfaceIn(set string) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: set},
	}
}

// interfaceName is the name of an interface as the kernel compares it.
func interfaceName(name string) []byte {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return padded
}

func sourceIsLocal() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: unix.NFT_REG_1, FlagSADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

func destIsNotLocal() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: unix.NFT_REG_1, FlagDADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

func leavesByLoopback() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyOIFNAME, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: interfaceName("lo")},
	}
}

func stateIs(state uint32) []expr.Any { return connectionHas(expr.CtKeySTATE, state) }

// isTranslated matches packets of connections whose destination is another one than their
// sender's.
func isTranslated() []expr.Any { return connectionHas(expr.CtKeySTATUS, statusDNAT) }

// statusDNAT is IPS_DST_NAT of linux/netfilter/nf_conntrack_common.h.
const statusDNAT = 1 << 5

// connectionHas matches if one of the bits is set of what connection tracking knows. It knows
// nothing of packets that are not tracked, which do not match.
func connectionHas(key expr.CtKey, bits uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: key, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(bits), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: make([]byte, 4)},
	}
}

func protocolHasPorts() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "protocols"},
	}
}

// laterFragment4 masks the fragment offset of the IPv4 header (RFC 791).
func laterFragment4() []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 6, Len: 2, DestRegister: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 2,
			Mask: []byte{0x1f, 0xff}, Xor: []byte{0, 0},
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: []byte{0, 0}},
	}
}

// laterFragment6 masks the fragment offset of the fragment header (RFC 8200).
func laterFragment6() []expr.Any {
	return []expr.Any{
		&expr.Exthdr{Type: unix.IPPROTO_FRAGMENT, Offset: 2, Len: 2, Op: expr.ExthdrOpIpv6, DestRegister: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 2,
			Mask: []byte{0xff, 0xf8}, Xor: []byte{0, 0},
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: []byte{0, 0}},
	}
}

func untracked() []expr.Any { return []expr.Any{&expr.Notrack{}} }

func counter() []expr.Any { return []expr.Any{&expr.Counter{}} }

func accept() []expr.Any { return []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}} }

func drop() []expr.Any {
	return []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
}

// senderIsDirector looks the source address of the Ethernet header up. It does not match
// what came by an interface without such headers.
func senderIsDirector() []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: 6, Len: 6, DestRegister: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "directors"},
	}
}

// senderIs compares the source address of the Ethernet header.
func senderIs(mac net.HardwareAddr) []expr.Any {
	return []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseLLHeader, Offset: 6, Len: 6, DestRegister: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: mac},
	}
}

func isTCPWithoutSYN() []expr.Any { return hasFlag(tcpSYN, false) }

func isTCPWithSYN() []expr.Any { return hasFlag(tcpSYN, true) }

// hasFlag matches TCP packets that have one of these flags, or none.
func hasFlag(flags byte, any bool) []expr.Any {
	how := expr.CmpOpEq
	if any {
		how = expr.CmpOpNeq
	}
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{unix.IPPROTO_TCP}},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: tcpFlags, Len: 1, DestRegister: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 1, Mask: []byte{flags}, Xor: []byte{0},
		},
		&expr.Cmp{Op: how, Register: unix.NFT_REG_1, Data: []byte{0}},
	}
}

// hasSocket says that a socket here takes the packet, be it one that listens: the
// expression breaks off without one (nft_socket.c).
func hasSocket() []expr.Any {
	return []expr.Any{&expr.Socket{Key: expr.SocketKeyTransparent, Register: unix.NFT_REG_1}}
}

// socketIsWildcard says that the socket that takes the packet is bound to no
// address. It breaks off without a full socket (nft_socket.c).
func socketIsWildcard() []expr.Any {
	return []expr.Any{
		&expr.Socket{Key: expr.SocketKeyWildcard, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{1}},
	}
}

func markIsOurs() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(MarkMask), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(MarkPrefix)},
	}
}

func markIs(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyMARK, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(mark)},
	}
}

func setMark(mark uint32) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(mark)},
		&expr.Meta{Key: expr.MetaKeyMARK, SourceRegister: true, Register: unix.NFT_REG_1},
	}
}

// turnByte changes bits of a byte of an address; that twice is nothing. No checksum is mended.
// It writes the address whole: Linux 7.2 takes nothing that begins within one
// (nft_nh_write_ok of nft_payload.c).
func (f family) turnByte(address uint32, number int, bits byte) []expr.Any {
	change := make([]byte, f.size)
	change[number] = bits
	return []expr.Any{
		f.address(address),
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: f.size,
			Mask: bytes.Repeat([]byte{0xff}, int(f.size)), Xor: change,
		},
		&expr.Payload{
			OperationType: expr.PayloadWrite, SourceRegister: unix.NFT_REG_1,
			Base: expr.PayloadBaseNetworkHeader, Offset: address, Len: f.size,
		},
	}
}
