package firewall

import (
	"encoding/binary"
	"net/netip"

	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Packet is the first packet of a client's connection to a service.
type Packet struct {
	// Interface is the name of the incoming interface.
	Interface string
	// Source is the client's address, or the zero Addr if unknown.
	Source   netip.Addr
	VIP      netip.Addr
	Protocol netstate.Protocol
	Port     uint16
	// Tracked is true if conntrack sees the packet, which is the case in a pool without a guard.
	Tracked bool

	// Reply makes it a reply that the node forwards instead. Source and Port are then the
	// server's, and the destination is unknown.
	Reply bool
	// ToPod means that DNAT has replaced the destination with a pod, to which the node forwards the packet.
	ToPod bool
	// SourceRoute is the route to the source. Unless it is RouteBack, Find returns only reverse path filters.
	SourceRoute Route
	// index is the index of Interface, or 0 if unknown.
	index int
	// beforeDNAT is set for a chain that still sees the VIP and Port in a packet with ToPod.
	beforeDNAT bool
}

func (p Packet) forwarded() bool { return p.Reply || p.ToPod }

// translated reports whether the destination is a pod's unknown address and port.
func (p Packet) translated() bool { return p.ToPod && !p.beforeDNAT }

// portKnown is false for the traffic of a whole VIP, such as the replies of egress.
func (p Packet) portKnown() bool {
	wholeVIP := p.Port == 0 && p.forwarded()
	return !p.translated() && !wholeVIP
}

func (p Packet) family() byte { return byte(nft.FamilyOf(p.VIP).TableFamily) }

// meta returns packet metadata in the form that rules compare, or nil if it is unknown.
func (p Packet) meta(key expr.MetaKey) []byte {
	switch key {
	case expr.MetaKeyIIFNAME:
		return nft.InterfaceName(p.Interface)
	case expr.MetaKeyIIF:
		if p.index == 0 {
			return nil
		}
		return nft.Uint32(uint32(p.index))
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

// payload returns bytes of a header, or nil if they are unknown.
func (p Packet) payload(base expr.PayloadBase, offset, length uint32) []byte {
	type field struct {
		base   expr.PayloadBase
		offset uint32
		value  []byte
	}
	source, protocol := field{expr.PayloadBaseNetworkHeader, 12, nil}, uint32(9)
	dest := field{expr.PayloadBaseNetworkHeader, 16, p.VIP.AsSlice()}
	if p.VIP.Is6() {
		source.offset = 8
		dest.offset = 24
		protocol = 6
	}
	if p.Source.IsValid() {
		source.value = p.Source.AsSlice()
	}
	port := field{expr.PayloadBaseTransportHeader, 2, binary.BigEndian.AppendUint16(nil, p.Port)}
	if p.Reply {
		port.offset = 0
	}
	if p.Reply || p.translated() {
		dest.value = nil
	}
	if !p.portKnown() {
		port.value = nil
	}
	for _, f := range []field{
		source, dest, port,
		{expr.PayloadBaseNetworkHeader, protocol, []byte{byte(p.Protocol)}},
	} {
		// A prefix match loads only a part of an address.
		if f.base == base && offset >= f.offset && offset+length <= f.offset+uint32(len(f.value)) {
			return f.value[offset-f.offset:][:length]
		}
	}
	return nil
}

// state returns the conntrack state (enum ip_conntrack_info).
func (p Packet) state() []byte {
	if p.Tracked && p.Reply {
		return nft.Uint32(expr.CtStateBitESTABLISHED)
	}
	if p.Tracked {
		return nft.Uint32(expr.CtStateBitNEW)
	}
	return nft.Uint32(expr.CtStateBitUNTRACKED)
}
