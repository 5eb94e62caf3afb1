package ethernet

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
)

// NDPType is the ICMPv6 type of an NDP message.
type NDPType uint8

// The supported message types.
const (
	NDPSolicitation  NDPType = 135
	NDPAdvertisement NDPType = 136
)

// NDPFlags is the flags byte of a neighbor advertisement.
type NDPFlags uint8

// The flags of an advertisement.
const (
	Router    NDPFlags = 0x80
	Solicited NDPFlags = 0x40
	Override  NDPFlags = 0x20
)

// NDP is a neighbor solicitation or advertisement (RFC 4861, 4.3 and 4.4), with the addresses of
// its frame and IPv6 header.
type NDP struct {
	Destination, Source MAC
	From, To            netip.Addr
	Kind                NDPType
	// Flags is set only in advertisements.
	Flags  NDPFlags
	Target netip.Addr
	// LinkLayer is the source link-layer address option of a solicitation, or the target link-layer
	// address option of an advertisement. It is zero if the option is absent.
	LinkLayer MAC
}

const (
	ip6Len         = 40
	ndpLen         = 24
	ndpOptionLen   = 8
	protocolICMPv6 = 58
	// ndpHopLimit proves that no router has forwarded the packet.
	ndpHopLimit = 255

	optionSourceLinkLayer = 1
	optionTargetLinkLayer = 2
)

var (
	// AllNodes is the link-local all-nodes multicast group.
	AllNodes = netip.MustParseAddr("ff02::1")
	// Unspecified6 is the source address during duplicate address detection.
	Unspecified6 = netip.IPv6Unspecified()

	errHopLimit = errors.New("hop limit is not 255")
	errChecksum = errors.New("wrong checksum")
	errInvalid  = errors.New("invalid according to RFC 4861, 7.1")
)

// SolicitedNode returns the solicited-node multicast group of an address (RFC 4291, 2.7.1).
func SolicitedNode(addr netip.Addr) netip.Addr {
	group := netip.MustParseAddr("ff02::1:ff00:0").As16()
	low := addr.As16()
	copy(group[13:], low[13:])
	return netip.AddrFrom16(group)
}

// GroupMAC returns the Ethernet address of an IPv6 multicast group (RFC 2464, 7).
func GroupMAC(group netip.Addr) MAC {
	a := group.As16()
	return MAC{0x33, 0x33, a[12], a[13], a[14], a[15]}
}

// SenderMAC returns the link-layer address option, or the frame's source if the option is absent, as
// it may be in unicast packets.
func (p NDP) SenderMAC() MAC { return cmp.Or(p.LinkLayer, p.Source) }

// DecodeNDP parses an Ethernet frame and validates it according to RFC 4861, 7.1. It rejects IPv6
// extension headers, which hosts do not use for NDP.
func DecodeNDP(frame []byte) (NDP, error) {
	destination, source, b, err := cutHeader(frame, etherTypeIP6)
	if err != nil {
		return NDP{}, err
	}
	p := NDP{Destination: destination, Source: source}
	icmp, err := p.cutIP(b)
	if err != nil {
		return NDP{}, err
	}
	if err := p.readICMP(icmp); err != nil {
		return NDP{}, err
	}
	if err := p.validate(); err != nil {
		return NDP{}, err
	}
	return p, nil
}

// cutIP reads the IPv6 header and returns its payload.
func (p *NDP) cutIP(b []byte) ([]byte, error) {
	if len(b) < ip6Len {
		return nil, errShort
	}
	if b[0]>>4 != 6 || b[6] != protocolICMPv6 {
		return nil, errType
	}
	if b[7] != ndpHopLimit {
		return nil, errHopLimit
	}
	length := int(binary.BigEndian.Uint16(b[4:]))
	if len(b)-ip6Len < length {
		return nil, errShort
	}
	p.From = netip.AddrFrom16([16]byte(b[8:24]))
	p.To = netip.AddrFrom16([16]byte(b[24:40]))
	return b[ip6Len : ip6Len+length], nil
}

func (p *NDP) readICMP(b []byte) error {
	if len(b) < ndpLen {
		return errShort
	}
	if checksum(p.From, p.To, b) != 0 {
		return errChecksum
	}
	p.Kind = NDPType(b[0])
	if p.Kind != NDPSolicitation && p.Kind != NDPAdvertisement {
		return errType
	}
	if b[1] != 0 {
		return fmt.Errorf("ICMPv6 code %d: %w", b[1], errInvalid)
	}
	if p.Kind == NDPAdvertisement {
		p.Flags = NDPFlags(b[4]) & (Router | Solicited | Override)
	}
	p.Target = netip.AddrFrom16([16]byte(b[8:24]))
	return p.readOptions(b[ndpLen:])
}

// readOptions extracts the link-layer address. It skips unknown options and non-Ethernet addresses.
func (p *NDP) readOptions(b []byte) error {
	for len(b) > 0 {
		if len(b) < 2 {
			return errShort
		}
		length := int(b[1]) * 8
		if length == 0 {
			return fmt.Errorf("option of length 0: %w", errInvalid)
		}
		if len(b) < length {
			return errShort
		}
		if b[0] == p.option() && length == ndpOptionLen {
			p.LinkLayer = MAC(b[2:8])
		}
		b = b[length:]
	}
	return nil
}

// option returns the type of the option that holds LinkLayer.
func (p *NDP) option() uint8 {
	if p.Kind == NDPAdvertisement {
		return optionTargetLinkLayer
	}
	return optionSourceLinkLayer
}

// validate checks that the fields are consistent.
func (p *NDP) validate() error {
	switch {
	case p.Target.IsMulticast():
		return fmt.Errorf("multicast target: %w", errInvalid)
	case p.Kind == NDPAdvertisement && p.To.IsMulticast() && p.Flags&Solicited != 0:
		return fmt.Errorf("solicited advertisement to a multicast group: %w", errInvalid)
	case p.Kind == NDPSolicitation && p.From == Unspecified6 && (p.To != SolicitedNode(p.Target) || !p.LinkLayer.IsZero()):
		return fmt.Errorf("malformed duplicate address detection: %w", errInvalid)
	case p.From.IsMulticast():
		return fmt.Errorf("multicast source: %w", errInvalid)
	default:
		return nil
	}
}

// Encode returns the packet as an Ethernet frame. All its addresses must be
// IPv6.
func (p NDP) Encode() []byte {
	length := ndpLen
	if !p.LinkLayer.IsZero() {
		length += ndpOptionLen
	}
	frame := make([]byte, 0, HeaderLen+ip6Len+length)
	frame = AppendHeader(frame, p.Destination, p.Source, etherTypeIP6)
	frame = append(frame, 6<<4, 0, 0, 0)
	frame = binary.BigEndian.AppendUint16(frame, uint16(length))
	frame = append(frame, protocolICMPv6, ndpHopLimit)
	frame = append(frame, p.From.AsSlice()...)
	frame = append(frame, p.To.AsSlice()...)

	icmp := len(frame)
	frame = append(frame, byte(p.Kind), 0, 0, 0, byte(p.Flags), 0, 0, 0)
	frame = append(frame, p.Target.AsSlice()...)
	if !p.LinkLayer.IsZero() {
		frame = append(frame, p.option(), 1)
		frame = append(frame, p.LinkLayer[:]...)
	}
	binary.BigEndian.PutUint16(frame[icmp+2:], checksum(p.From, p.To, frame[icmp:]))
	return frame
}

// checksum returns the ICMPv6 checksum of a message and its pseudo-header (RFC 8200, 8.1).
func checksum(from, to netip.Addr, message []byte) uint16 {
	source, destination := from.As16(), to.As16()
	return Checksum(source[:], destination[:], []byte{byte(len(message) >> 8), byte(len(message)), 0, protocolICMPv6}, message)
}
