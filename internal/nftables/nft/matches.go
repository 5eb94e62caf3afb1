package nft

import (
	"net/netip"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Refuse returns rules of a service's own chain that drop what clients send.
func (f Family) Refuse(clients []netstate.Clients) [][]expr.Any {
	rules := make([][]expr.Any, 0, len(clients))
	for _, refused := range clients {
		first, last, _ := refused.Ends()
		rules = append(rules, Concat([]expr.Any{
			f.Address(f.Source),
			&expr.Range{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, FromData: first.AsSlice(), ToData: last.AsSlice()},
		}, Drop()))
	}
	return rules
}

// FamilyOf returns the family of an address.
func FamilyOf(addr netip.Addr) Family {
	if addr.Is4() {
		return IPv4
	}
	return IPv6
}

// IsIn looks a packet's service up in a set: address, protocol and destination port.
func (f Family) IsIn(s *nftables.Set) []expr.Any {
	load := f.IsService()
	return append(load[:len(load)-1], &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: s.Name})
}

// Of the TCP header: the offset of the flags, and SYN (RFC 9293).
const (
	tcpFlags = 13
	TCPSYN   = 0x02
	TCPRST   = 0x04
)

// Family is what the rules of one address family differ in.
type Family struct {
	NFProto        byte
	Name           string
	Source, Dest   uint32 // offsets in the network header
	Hops           uint32 // and that of the TTL, or hop limit
	Size           uint32
	ProtocolInPort uint32 // 32-bit register of the protocol, after the address
	AddressType    nftables.SetDatatype
	Only           nftables.TableFamily // the family of tables that have nothing else
}

// The address families.
var (
	IPv4 = Family{unix.NFPROTO_IPV4, "4", 12, 16, 8, 4, unix.NFT_REG32_00 + 1, nftables.TypeIPAddr, nftables.TableFamilyIPv4}
	IPv6 = Family{unix.NFPROTO_IPV6, "6", 8, 24, 7, 16, unix.NFT_REG32_00 + 4, nftables.TypeIP6Addr, nftables.TableFamilyIPv6}

	Families = [...]Family{IPv4, IPv6}
)

// Has says whether an address is of the family.
func (f Family) Has(addr netip.Addr) bool { return addr.Is4() == (f.NFProto == unix.NFPROTO_IPV4) }

// Concat joins matches and statements into the expressions of one rule.
func Concat(parts ...[]expr.Any) []expr.Any {
	var all []expr.Any
	for _, p := range parts {
		all = append(all, p...)
	}
	return all
}

// Is matches packets of the family.
func (f Family) Is() []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyNFPROTO, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{f.NFProto}},
	}
}

// Address loads the address at an offset of the network header into the first register.
func (f Family) Address(offset uint32) *expr.Payload {
	return &expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: f.Size, DestRegister: unix.NFT_REG_1}
}

// IsVIP matches if the address at the offset is in the table's set of VIPs.
func (f Family) IsVIP(offset uint32) []expr.Any {
	return []expr.Any{f.Address(offset), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "vips" + f.Name}}
}

// IsNoVIP is the opposite of IsVIP.
func (f Family) IsNoVIP(offset uint32) []expr.Any {
	return []expr.Any{f.Address(offset), &expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "vips" + f.Name, Invert: true}}
}

// IsService loads address, protocol and destination port into neighbouring
// registers, which is how a concatenation is looked up.
func (f Family) IsService() []expr.Any {
	return []expr.Any{
		f.Address(f.Dest),
		&expr.Meta{Key: expr.MetaKeyL4PROTO, Register: f.ProtocolInPort},
		&expr.Payload{Base: expr.PayloadBaseTransportHeader, Offset: 2, Len: 2, DestRegister: f.ProtocolInPort + 1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: "services" + f.Name},
	}
}

// InterfaceIs matches packets that arrived on the interface.
func InterfaceIs(name string) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: InterfaceName(name)},
	}
}

// InterfaceIsNot matches packets that arrived on any other interface.
func InterfaceIsNot(name string) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: InterfaceName(name)},
	}
}

// InterfaceIn matches packets that arrived on an interface of the named set.
func InterfaceIn(set string) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: expr.MetaKeyIIFNAME, Register: unix.NFT_REG_1},
		&expr.Lookup{SourceRegister: unix.NFT_REG_1, SetName: set},
	}
}

// InterfaceName is the name of an interface as the kernel compares it.
func InterfaceName(name string) []byte {
	padded := make([]byte, unix.IFNAMSIZ)
	copy(padded, name)
	return padded
}

// SourceIsLocal matches packets whose source is an address of the node.
func SourceIsLocal() []expr.Any {
	return []expr.Any{
		&expr.Fib{Register: unix.NFT_REG_1, FlagSADDR: true, ResultADDRTYPE: true},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: binaryutil.NativeEndian.PutUint32(unix.RTN_LOCAL)},
	}
}

// IsTranslated matches packets of connections whose destination is another one than their
// sender's.
func IsTranslated() []expr.Any { return ConnectionHas(expr.CtKeySTATUS, StatusDNAT) }

// StatusDNAT is IPS_DST_NAT of linux/netfilter/nf_conntrack_common.h.
const StatusDNAT = 1 << 5

// ConnectionHas matches if one of the bits is set of what connection tracking knows. It knows
// nothing of packets that are not tracked, which do not match.
func ConnectionHas(key expr.CtKey, bits uint32) []expr.Any {
	return []expr.Any{
		&expr.Ct{Key: key, Register: unix.NFT_REG_1},
		&expr.Bitwise{
			SourceRegister: unix.NFT_REG_1, DestRegister: unix.NFT_REG_1, Len: 4,
			Mask: binaryutil.NativeEndian.PutUint32(bits), Xor: make([]byte, 4),
		},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: unix.NFT_REG_1, Data: make([]byte, 4)},
	}
}

// Untracked exempts a packet from connection tracking.
func Untracked() []expr.Any { return []expr.Any{&expr.Notrack{}} }

// Counter counts packets and bytes.
func Counter() []expr.Any { return []expr.Any{&expr.Counter{}} }

// Accept ends the chain. Later chains still see the packet.
func Accept() []expr.Any { return []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}} }

// Drop counts and drops a packet.
func Drop() []expr.Any {
	return []expr.Any{&expr.Counter{}, &expr.Verdict{Kind: expr.VerdictDrop}}
}

// IsTCPWithoutSYN matches TCP packets that do not open a connection.
func IsTCPWithoutSYN() []expr.Any { return HasFlag(TCPSYN, false) }

// IsTCPWithSYN matches TCP packets with the flag SYN.
func IsTCPWithSYN() []expr.Any { return HasFlag(TCPSYN, true) }

// HasFlag matches TCP packets that have one of these flags, or none.
func HasFlag(flags byte, any bool) []expr.Any {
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

// SocketIsWildcard says that the socket that takes the packet is bound to no
// address. It breaks off without a full socket (nft_socket.c).
func SocketIsWildcard() []expr.Any {
	return []expr.Any{
		&expr.Socket{Key: expr.SocketKeyWildcard, Register: unix.NFT_REG_1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: unix.NFT_REG_1, Data: []byte{1}},
	}
}

// KeepDestination translates a destination to itself, so that nobody else translates it.
func (f Family) KeepDestination() []expr.Any {
	return []expr.Any{f.Address(f.Dest), &expr.NAT{Type: expr.NATTypeDestNAT, Family: uint32(f.NFProto), RegAddrMin: unix.NFT_REG_1}}
}

// SendOn sends a copy out of an interface to the MAC address of the host there
// whose address is in the first register; the packet itself is as it was.
func SendOn(link int) []expr.Any {
	return []expr.Any{
		&expr.Immediate{Register: unix.NFT_REG_2, Data: binaryutil.NativeEndian.PutUint32(uint32(link))},
		&expr.Dup{RegAddr: unix.NFT_REG_1, RegDev: unix.NFT_REG_2, IsRegDevSet: true},
	}
}
