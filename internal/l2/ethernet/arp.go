package ethernet

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
)

// ARPOp is the operation code of an ARP packet.
type ARPOp uint16

// The supported operations.
const (
	ARPRequest ARPOp = 1
	ARPReply   ARPOp = 2
)

// ARP is an ARP packet for IPv4 over Ethernet (RFC 826), with the addresses of its frame.
type ARP struct {
	Destination, Source  MAC
	Op                   ARPOp
	SenderMAC, TargetMAC MAC
	SenderIP, TargetIP   netip.Addr
}

// arpLen is the length of the packet. Any bytes after it are Ethernet padding.
const arpLen = 28

// arpHead encodes hardware type Ethernet, protocol IPv4, and their address lengths.
const arpHead = 0x0001_0800_0604

var errNotIPv4Ethernet = errors.New("not IPv4 over Ethernet")

// DecodeARP parses an Ethernet frame that contains an ARP request or reply. It ignores padding.
func DecodeARP(frame []byte) (ARP, error) {
	destination, source, b, err := cutHeader(frame, etherTypeARP)
	if err != nil {
		return ARP{}, err
	}
	if len(b) < arpLen {
		return ARP{}, errShort
	}
	if binary.BigEndian.Uint64(b)>>16 != arpHead {
		return ARP{}, errNotIPv4Ethernet
	}
	op := ARPOp(binary.BigEndian.Uint16(b[6:]))
	if op != ARPRequest && op != ARPReply {
		return ARP{}, fmt.Errorf("unsupported ARP operation %d", op)
	}
	return ARP{
		Destination: destination,
		Source:      source,
		Op:          op,
		SenderMAC:   MAC(b[8:14]),
		SenderIP:    netip.AddrFrom4([4]byte(b[14:18])),
		TargetMAC:   MAC(b[18:24]),
		TargetIP:    netip.AddrFrom4([4]byte(b[24:28])),
	}, nil
}

// Encode returns the packet as an Ethernet frame. Both IPs must be IPv4.
func (p ARP) Encode() []byte {
	frame := make([]byte, 0, HeaderLen+arpLen)
	frame = AppendHeader(frame, p.Destination, p.Source, etherTypeARP)
	frame = binary.BigEndian.AppendUint64(frame, arpHead<<16|uint64(p.Op))
	frame = append(frame, p.SenderMAC[:]...)
	frame = append(frame, p.SenderIP.AsSlice()...)
	frame = append(frame, p.TargetMAC[:]...)
	return append(frame, p.TargetIP.AsSlice()...)
}
