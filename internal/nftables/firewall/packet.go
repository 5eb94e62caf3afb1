package firewall

import (
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Packet is a client's first packet for a service.
type Packet struct {
	// Interface is the name of the one that it comes in by.
	Interface string
	// Source is the client's address; if it is not valid it is any.
	Source   netip.Addr
	VIP      netip.Addr
	Protocol netstate.Protocol
	Port     uint16
	// Tracked says that connection tracking sees it, because the pool has no guard.
	Tracked bool

	// index is the interface's.
	index int
}

// family is the packet's, as the kernel numbers them.
func (p Packet) family() byte {
	if p.VIP.Is4() {
		return unix.NFPROTO_IPV4
	}
	return unix.NFPROTO_IPV6
}

// meta returns what the kernel knows of the packet besides its content, in the form in
// which rules compare it; nil if that is not known here.
func (p Packet) meta(key expr.MetaKey) []byte {
	switch key {
	case expr.MetaKeyIIFNAME:
		name := make([]byte, unix.IFNAMSIZ)
		copy(name, p.Interface)
		return name
	case expr.MetaKeyIIF:
		if p.index == 0 {
			return nil
		}
		return binaryutil.NativeEndian.PutUint32(uint32(p.index))
	case expr.MetaKeyNFPROTO:
		return []byte{p.family()}
	case expr.MetaKeyL4PROTO:
		return []byte{byte(p.Protocol)}
	case expr.MetaKeyPROTOCOL:
		if p.VIP.Is4() {
			return binaryutil.BigEndian.PutUint16(unix.ETH_P_IP)
		}
		return binaryutil.BigEndian.PutUint16(unix.ETH_P_IPV6)
	case expr.MetaKeyPKTTYPE:
		return []byte{unix.PACKET_HOST}
	default:
		return nil
	}
}

// payload returns a part of a header; nil if it is not known here.
func (p Packet) payload(base expr.PayloadBase, offset, length uint32) []byte {
	type field struct {
		base   expr.PayloadBase
		offset uint32
		value  []byte
	}
	source, protocol := field{expr.PayloadBaseNetworkHeader, 12, nil}, uint32(9)
	dest := field{expr.PayloadBaseNetworkHeader, 16, p.VIP.AsSlice()}
	if p.VIP.Is6() {
		source.offset, dest.offset, protocol = 8, 24, 6
	}
	if p.Source.IsValid() {
		source.value = p.Source.AsSlice()
	}
	for _, f := range []field{
		source, dest,
		{expr.PayloadBaseNetworkHeader, protocol, []byte{byte(p.Protocol)}},
		{expr.PayloadBaseTransportHeader, 2, binary.BigEndian.AppendUint16(nil, p.Port)},
	} {
		// A part of an address is loaded to compare a network.
		if f.base == base && offset >= f.offset && offset+length <= f.offset+uint32(len(f.value)) {
			return f.value[offset-f.offset:][:length]
		}
	}
	return nil
}

// state is that of connection tracking (enum ip_conntrack_info).
func (p Packet) state() []byte {
	if p.Tracked {
		return binaryutil.NativeEndian.PutUint32(expr.CtStateBitNEW)
	}
	return binaryutil.NativeEndian.PutUint32(expr.CtStateBitUNTRACKED)
}
