package capture

import (
	"encoding/binary"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

const (
	protocolICMP   = 1
	protocolIPIP   = 4
	protocolIPv6   = 41
	protocolICMPv6 = 58

	ipv4HeaderLen = 20
	ipv6HeaderLen = 40
	icmpHeaderLen = 8
	tcpHeaderLen  = 20
	sctpHeaderLen = 12

	tcpFlagsOffset = 13
	flagSYN        = 0x02
	flagRST        = 0x04
	flagACK        = 0x10

	sctpAbort = 6
)

// packet has the header fields of a packet. For an ICMP error, the protocol and the ends are those of a reply to
// the quoted packet.
type packet struct {
	kind     telemetry.PacketKind
	protocol netstate.Protocol
	from, to netip.AddrPort
	// tunnelEnd is the outer destination, and sender the source of an ICMP error.
	tunnelEnd, sender netip.Addr
	// length excludes the header of a tunnel.
	length int
	// The remaining fields are valid if isSegment is true. payload is a length.
	isSegment         bool
	seq, ack, payload uint32
}

type ipHeader struct {
	from, to netip.Addr
	protocol byte
	// length is that of the packet, and headerLen that of this header.
	length, headerLen int
}

// cutIP fails for an IPv4 fragment other than the first. The available length applies if the header has none,
// as with BIG TCP.
func cutIP(b []byte, available int) (h ipHeader, rest []byte, ok bool) {
	switch {
	case len(b) >= ipv4HeaderLen && b[0]>>4 == 4:
		h.from = netip.AddrFrom4([4]byte(b[12:]))
		h.to = netip.AddrFrom4([4]byte(b[16:]))
		h.protocol = b[9]
		h.length = int(binary.BigEndian.Uint16(b[2:]))
		h.headerLen = int(b[0]&0xf) * 4
		fragmentOffset := binary.BigEndian.Uint16(b[6:]) & 0x1fff
		if fragmentOffset != 0 || h.headerLen < ipv4HeaderLen || h.headerLen > len(b) {
			return h, nil, false
		}
	case len(b) >= ipv6HeaderLen && b[0]>>4 == 6:
		h.from = netip.AddrFrom16([16]byte(b[8:]))
		h.to = netip.AddrFrom16([16]byte(b[24:]))
		h.protocol = b[6]
		h.length = ipv6HeaderLen + int(binary.BigEndian.Uint16(b[4:]))
		h.headerLen = ipv6HeaderLen
	default:
		return h, nil, false
	}
	if h.length <= h.headerLen {
		h.length = available
	}
	return h, b[h.headerLen:], true
}

// decode reads the start of an IP packet of the given length. It does not follow IPv6 extension headers.
func decode(b []byte, length int) (p packet, ok bool) {
	ip, b, ok := cutIP(b, length)
	isTunnel := ip.protocol == protocolIPIP || ip.protocol == protocolIPv6
	if ok && isTunnel {
		p.tunnelEnd = ip.to
		ip, b, ok = cutIP(b, length-ip.headerLen)
	}
	if !ok {
		return p, false
	}
	p.length = ip.length
	if ip.protocol == protocolICMP || ip.protocol == protocolICMPv6 {
		ok = p.readError(ip, b)
		return p, ok
	}
	if !p.readEnds(ip, b) {
		return p, false
	}
	switch {
	case p.protocol == netstate.TCP:
		ok = p.readSegment(b, ip.length-ip.headerLen)
	case p.protocol == netstate.SCTP && len(b) > sctpHeaderLen && b[sctpHeaderLen] == sctpAbort:
		p.kind = telemetry.Reset
	default:
		p.kind = telemetry.Data
	}
	return p, ok
}

func (p *packet) readEnds(ip ipHeader, ports []byte) bool {
	if len(ports) < 4 {
		return false
	}
	p.protocol = netstate.Protocol(ip.protocol)
	p.from = netip.AddrPortFrom(ip.from, binary.BigEndian.Uint16(ports))
	p.to = netip.AddrPortFrom(ip.to, binary.BigEndian.Uint16(ports[2:]))
	return true
}

func (p *packet) readSegment(b []byte, length int) bool {
	if len(b) < tcpHeaderLen {
		return false
	}
	p.isSegment = true
	p.seq = binary.BigEndian.Uint32(b[4:])
	p.ack = binary.BigEndian.Uint32(b[8:])
	p.payload = uint32(max(length-int(b[12]>>4)*4, 0))
	switch flags := b[tcpFlagsOffset]; {
	case flags&flagRST != 0:
		p.kind = telemetry.Reset
	case flags&flagSYN != 0 && flags&flagACK != 0:
		p.kind = telemetry.SYNACK
	case flags&flagSYN != 0:
		p.kind = telemetry.SYN
	case p.payload > 0:
		p.kind = telemetry.Data
	default:
		p.kind = telemetry.ACK
	}
	return true
}

// errorKinds maps a protocol and an ICMP type to its kind (RFC 792, RFC 4443).
var errorKinds = map[[2]byte]telemetry.PacketKind{
	{protocolICMP, 3}:   telemetry.Unreachable,
	{protocolICMP, 11}:  telemetry.TimeExceeded,
	{protocolICMPv6, 1}: telemetry.Unreachable,
	{protocolICMPv6, 2}: telemetry.TooBig,
	{protocolICMPv6, 3}: telemetry.TimeExceeded,
}

func (p *packet) readError(ip ipHeader, b []byte) bool {
	const fragmentationNeeded = 4
	if len(b) < icmpHeaderLen {
		return false
	}
	p.sender = ip.from
	p.kind = errorKinds[[2]byte{ip.protocol, b[0]}]
	if ip.protocol == protocolICMP && p.kind == telemetry.Unreachable && b[1] == fragmentationNeeded {
		p.kind = telemetry.TooBig
	}
	quoted, ports, ok := cutIP(b[icmpHeaderLen:], 0)
	if !ok || p.kind == "" || !p.readEnds(quoted, ports) {
		return false
	}
	p.from, p.to = p.to, p.from
	return true
}
