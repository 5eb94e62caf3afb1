package ethernet

import (
	"encoding/binary"
	"errors"
)

// HeaderLen is the length of an Ethernet II header. The kernel has already removed any VLAN tag.
const HeaderLen = 14

const (
	etherTypeARP = 0x0806
	etherTypeIP6 = 0x86dd
)

var (
	errShort = errors.New("frame is too short")
	errType  = errors.New("unexpected protocol")
)

// AppendHeader appends an Ethernet header to frame.
func AppendHeader(frame []byte, destination, source MAC, etherType uint16) []byte {
	frame = append(frame, destination[:]...)
	frame = append(frame, source[:]...)
	return binary.BigEndian.AppendUint16(frame, etherType)
}

// cutHeader splits a frame of the given type into its addresses and payload.
func cutHeader(frame []byte, etherType uint16) (destination, source MAC, payload []byte, err error) {
	if len(frame) < HeaderLen {
		return MAC{}, MAC{}, nil, errShort
	}
	if binary.BigEndian.Uint16(frame[12:]) != etherType {
		return MAC{}, MAC{}, nil, errType
	}
	return MAC(frame[:6]), MAC(frame[6:12]), frame[HeaderLen:], nil
}

// Checksum returns the Internet checksum (RFC 1071) of the concatenated parts. Only the last part may
// have an odd length. The result is 0 for data that includes a correct checksum.
func Checksum(parts ...[]byte) uint16 {
	var sum uint32
	for _, b := range parts {
		for ; len(b) >= 2; b = b[2:] {
			sum += uint32(binary.BigEndian.Uint16(b))
		}
		if len(b) == 1 {
			sum += uint32(b[0]) << 8
		}
	}
	for sum > 0xffff {
		sum = sum>>16 + sum&0xffff
	}
	return ^uint16(sum)
}
