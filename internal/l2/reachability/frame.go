package reachability

import (
	"bytes"
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Headers, without options (RFC 791, 8200, 9293), and of Ethernet without a VLAN tag,
// which the kernel takes off.
const (
	ethernetLen = 14
	ipv4Len     = 20
	ipv6Len     = 40
	tcpLen      = 20
	icmpLen     = 8
)

// Flags of TCP.
const (
	flagSYN = 0x02
	flagRST = 0x04
	flagACK = 0x10
)

// hopLimit is the highest one. Directors lower it in all that they forward, so it tells
// other directors that a packet is the sender's own (compare RFC 5082).
const hopLimit = 255

// segment is a TCP segment without data, in its frame.
type segment struct {
	fromMAC, toMAC [6]byte
	from, to       netip.AddrPort
	seq, ack       uint32
	flags          byte
}

// marshal returns the frame of a segment. A SYN offers the usual segment size: some
// firewalls take one without for an attack.
func (s segment) marshal() []byte {
	tcp := make([]byte, tcpLen, tcpLen+4)
	binary.BigEndian.PutUint16(tcp[0:], s.from.Port())
	binary.BigEndian.PutUint16(tcp[2:], s.to.Port())
	binary.BigEndian.PutUint32(tcp[4:], s.seq)
	binary.BigEndian.PutUint32(tcp[8:], s.ack)
	tcp[13] = s.flags
	if s.flags&flagSYN != 0 {
		binary.BigEndian.PutUint16(tcp[14:], 64240)
		size := uint16(1460)
		if s.to.Addr().Is6() {
			size = 1440
		}
		tcp = binary.BigEndian.AppendUint16(append(tcp, 2, 4), size)
	}
	tcp[12] = byte(len(tcp)/4) << 4
	from, to := s.from.Addr().AsSlice(), s.to.Addr().AsSlice()
	pseudo := bytes.Join([][]byte{from, to, {0, unix.IPPROTO_TCP, 0, byte(len(tcp))}, tcp}, nil)
	binary.BigEndian.PutUint16(tcp[16:], ^sum(pseudo))

	frame := append(append(make([]byte, 0, 100), s.toMAC[:]...), s.fromMAC[:]...)
	if s.to.Addr().Is6() {
		header := make([]byte, ipv6Len)
		header[0], header[5], header[6], header[7] = 0x60, byte(len(tcp)), unix.IPPROTO_TCP, hopLimit
		copy(header[8:], from)
		copy(header[24:], to)
		return append(append(binary.BigEndian.AppendUint16(frame, unix.ETH_P_IPV6), header...), tcp...)
	}
	header := make([]byte, ipv4Len)
	header[0], header[3], header[8], header[9] = 0x45, byte(ipv4Len+len(tcp)), hopLimit, unix.IPPROTO_TCP
	header[6] = 0x40 // may not be fragmented
	copy(header[12:], from)
	copy(header[16:], to)
	binary.BigEndian.PutUint16(header[10:], ^sum(header))
	return append(append(binary.BigEndian.AppendUint16(frame, unix.ETH_P_IP), header...), tcp...)
}

// sum is the Internet checksum's sum, before it is inverted (RFC 1071).
func sum(b []byte) uint16 {
	total := uint32(0)
	for ; len(b) > 1; b = b[2:] {
		total += uint32(binary.BigEndian.Uint16(b))
	}
	for total > 0xffff {
		total = total>>16 + total&0xffff
	}
	return uint16(total)
}

// heard is what a frame says about a segment that was sent.
type heard struct {
	// segment is the one that came, or the one that an ICMP error is about, of which
	// only the ends and seq are known then.
	segment
	// refusal says that it is an error, and prohibited that only a firewall sends it.
	refusal, prohibited bool
}

// parse reads a frame; false if it is neither a TCP segment nor an ICMP error about one.
// It does not compare checksums: those of a virtual network are often not filled in.
func parse(frame []byte) (heard, bool) {
	if len(frame) < ethernetLen {
		return heard{}, false
	}
	h := heard{segment: segment{toMAC: [6]byte(frame), fromMAC: [6]byte(frame[6:])}}
	from, to, protocol, rest, ok := cutIP(frame[ethernetLen:])
	switch {
	case !ok:
		return heard{}, false
	case protocol == unix.IPPROTO_TCP && len(rest) >= tcpLen:
		h.read(from, to, rest)
		h.ack, h.flags = binary.BigEndian.Uint32(rest[8:]), rest[13]
		return h, true
	case protocol == unix.IPPROTO_ICMP && from.Is4(), protocol == unix.IPPROTO_ICMPV6 && from.Is6():
		return h.readError(from.Is6(), rest)
	default:
		return heard{}, false
	}
}

// read takes what the first eight bytes of a segment say.
func (h *heard) read(from, to netip.Addr, tcp []byte) {
	h.from = netip.AddrPortFrom(from, binary.BigEndian.Uint16(tcp))
	h.to = netip.AddrPortFrom(to, binary.BigEndian.Uint16(tcp[2:]))
	h.seq = binary.BigEndian.Uint32(tcp[4:])
}

// readError reads an ICMP message: of interest is that a destination is unreachable.
func (h heard) readError(six bool, message []byte) (heard, bool) {
	if len(message) < icmpLen {
		return heard{}, false
	}
	// Communication with the network, the host, or at all is prohibited (RFC 1812, 5.2.7.1),
	// and with IPv6 by the administrator or by a policy (RFC 4443, 3.1).
	kind, prohibiting := byte(3), []byte{9, 10, 13}
	if six {
		kind, prohibiting = 1, []byte{1, 5}
	}
	from, to, protocol, rest, ok := cutIP(message[icmpLen:])
	if message[0] != kind || !ok || protocol != unix.IPPROTO_TCP || len(rest) < 8 {
		return heard{}, false
	}
	h.read(from, to, rest)
	h.refusal, h.prohibited = true, bytes.IndexByte(prohibiting, message[1]) >= 0
	return h, true
}

// cutIP reads an IP header. A packet with headers that extend IPv6's is not for it:
// hosts send none here.
func cutIP(b []byte) (from, to netip.Addr, protocol byte, rest []byte, ok bool) {
	switch {
	case len(b) >= ipv6Len && b[0]>>4 == 6:
		return netip.AddrFrom16([16]byte(b[8:])), netip.AddrFrom16([16]byte(b[24:])), b[6], b[ipv6Len:], true
	case len(b) >= ipv4Len && b[0]>>4 == 4:
		length := int(b[0]&0xf) * 4
		// Only the first fragment has ports.
		if length < ipv4Len || len(b) < length || binary.BigEndian.Uint16(b[6:])&0x1fff != 0 {
			return from, to, 0, nil, false
		}
		return netip.AddrFrom4([4]byte(b[12:])), netip.AddrFrom4([4]byte(b[16:])), b[9], b[length:], true
	default:
		return from, to, 0, nil, false
	}
}
