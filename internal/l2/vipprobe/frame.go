package vipprobe

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
)

// Header lengths without options (RFC 791, 8200 and 9293).
const (
	ethernetLen = ethernet.HeaderLen
	ipv4Len     = 20
	ipv6Len     = 40
	tcpLen      = 20
	icmpLen     = 8
)

// TCP flags.
const (
	flagFIN = 0x01
	flagSYN = 0x02
	flagRST = 0x04
	flagACK = 0x10
)

// hopLimit is the maximum. Directors decrement it when they forward, so it shows the receiver that
// the packet originated on the sending director (compare RFC 5082).
const hopLimit = 255

// segment is a TCP segment without data, with its Ethernet and IP addresses.
type segment struct {
	fromMAC, toMAC [6]byte
	from, to       netip.AddrPort
	seq, ack       uint32
	flags          byte
	// forwarded lowers the hop limit by one, and lastHop sets it to 1.
	forwarded, lastHop bool
}

// SYN returns the TCP header that opens a connection, for a raw IP socket.
func SYN(from, to netip.AddrPort) []byte {
	return segment{from: from, to: to, seq: rand.Uint32(), flags: flagSYN}.marshalTCP()
}

// marshalTCP returns the TCP header. A SYN has the usual MSS option, because some firewalls treat
// its absence as an attack.
func (s segment) marshalTCP() []byte {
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
	binary.BigEndian.PutUint16(tcp[16:], ethernet.Checksum(from, to, []byte{0, unix.IPPROTO_TCP, 0, byte(len(tcp))}, tcp))
	return tcp
}

// marshal returns the segment as an Ethernet frame.
func (s segment) marshal() []byte {
	tcp := s.marshalTCP()
	from, to := s.from.Addr().AsSlice(), s.to.Addr().AsSlice()
	hops := byte(hopLimit)
	if s.forwarded {
		hops--
	}
	if s.lastHop {
		hops = 1
	}
	if s.to.Addr().Is6() {
		header := make([]byte, ipv6Len)
		header[0] = 0x60
		header[5] = byte(len(tcp))
		header[6] = unix.IPPROTO_TCP
		header[7] = hops
		copy(header[8:], from)
		copy(header[24:], to)
		return slices.Concat(ethernet.AppendHeader(nil, s.toMAC, s.fromMAC, unix.ETH_P_IPV6), header, tcp)
	}
	header := make([]byte, ipv4Len)
	header[0] = 0x45
	header[3] = byte(ipv4Len + len(tcp))
	header[8] = hops
	header[9] = unix.IPPROTO_TCP
	header[6] = 0x40 // Don't Fragment
	copy(header[12:], from)
	copy(header[16:], to)
	binary.BigEndian.PutUint16(header[10:], ethernet.Checksum(header))
	return slices.Concat(ethernet.AppendHeader(nil, s.toMAC, s.fromMAC, unix.ETH_P_IP), header, tcp)
}

// response is a received TCP segment, or an ICMP error about a sent one.
type response struct {
	// For an ICMP error, segment is the quoted segment, and has no ack or flags.
	segment
	// prohibited is set for ICMP errors that only firewalls send.
	icmpError, prohibited bool
}

// parse decodes a frame. It returns false unless the frame is a TCP segment or an ICMP error about
// one. It does not verify checksums, which virtual networks often leave unset.
func parse(frame []byte) (response, bool) {
	if len(frame) < ethernetLen {
		return response{}, false
	}
	h := response{segment: segment{toMAC: [6]byte(frame), fromMAC: [6]byte(frame[6:])}}
	from, to, protocol, rest, ok := cutIP(frame[ethernetLen:])
	switch {
	case !ok:
		return response{}, false
	case protocol == unix.IPPROTO_TCP && len(rest) >= tcpLen:
		h.readTCP(from, to, rest)
		h.ack, h.flags = binary.BigEndian.Uint32(rest[8:]), rest[13]
		return h, true
	case protocol == unix.IPPROTO_ICMP && from.Is4(), protocol == unix.IPPROTO_ICMPV6 && from.Is6():
		return h.readError(from.Is6(), rest)
	default:
		return response{}, false
	}
}

// readTCP decodes the first eight bytes of a TCP header, which ICMP errors also quote.
func (h *response) readTCP(from, to netip.Addr, tcp []byte) {
	h.from = netip.AddrPortFrom(from, binary.BigEndian.Uint16(tcp))
	h.to = netip.AddrPortFrom(to, binary.BigEndian.Uint16(tcp[2:]))
	h.seq = binary.BigEndian.Uint32(tcp[4:])
}

// readError decodes an ICMP destination unreachable message.
func (h response) readError(ipv6 bool, message []byte) (response, bool) {
	if len(message) < icmpLen {
		return response{}, false
	}
	// The codes for "administratively prohibited" (RFC 1812, 5.2.7.1; RFC 4443, 3.1).
	kind, prohibiting := byte(3), []byte{9, 10, 13}
	if ipv6 {
		kind, prohibiting = 1, []byte{1, 5}
	}
	from, to, protocol, rest, ok := cutIP(message[icmpLen:])
	if message[0] != kind || !ok || protocol != unix.IPPROTO_TCP || len(rest) < 8 {
		return response{}, false
	}
	h.readTCP(from, to, rest)
	h.icmpError, h.prohibited = true, bytes.IndexByte(prohibiting, message[1]) >= 0
	return h, true
}

// cutIP splits a packet into its IP header fields and payload. It does not support IPv6 extension
// headers, which replies to a probe do not have.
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
