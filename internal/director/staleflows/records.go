package staleflows

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Version 1 of the sync protocol, from net/netfilter/ipvs/ip_vs_sync.c. Numbers are big-endian.
const (
	// A message has a header and records.
	headerSize                                         = 8
	idOffset, lengthOffset, countOffset, versionOffset = 1, 2, 4, 5
	version                                            = 1

	// A record ends with the addresses of the client, the VIP and the server, and then options.
	typeOffset, protocolOffset, sizeOffset, flagsOffset          = 0, 1, 2, 4
	portOffset, serverPortOffset, timeoutOffset, addressesOffset = 12, 14, 20, 24
	typeIPv6                                                     = 1
	flagInactive, flagTemplate                                   = 0x0100, 0x1000

	// recordsPerMessage keeps a message within the smallest MTU.
	recordsPerMessage = 16
)

// record describes one connection. It has at least its addresses.
type record []byte

func (r record) addressSize() int {
	if r[typeOffset]&typeIPv6 != 0 {
		return net.IPv6len
	}
	return net.IPv4len
}

func (r record) sizeWithoutOptions() int { return addressesOffset + 3*r.addressSize() }

func (r record) address(index int) []byte {
	return r[addressesOffset+index*r.addressSize():][:r.addressSize()]
}

func (r record) endpoint(index, portAt int) netip.AddrPort {
	addr, _ := netip.AddrFromSlice(r.address(index))
	return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(r[portAt:]))
}

func (r record) service() netip.AddrPort { return r.endpoint(1, portOffset) }
func (r record) server() netip.AddrPort  { return r.endpoint(2, serverPortOffset) }
func (r record) flags() uint32           { return binary.BigEndian.Uint32(r[flagsOffset:]) }

// udpFlows returns copies of a message's records for UDP flows, without options. It stops at a malformed record.
func udpFlows(message []byte, id uint8) (flows []record) {
	if len(message) < headerSize || message[0] != 0 || message[versionOffset] != version || message[idOffset] != id {
		return nil
	}
	for r := record(message[headerSize:]); len(r) >= addressesOffset; {
		size := int(binary.BigEndian.Uint16(r[sizeOffset:]))
		if size < r.sizeWithoutOptions() || size > len(r) {
			break
		}
		if netstate.Protocol(r[protocolOffset]) == netstate.UDP && r.flags()&flagTemplate == 0 {
			flow := slices.Clone(r[:r.sizeWithoutOptions()])
			binary.BigEndian.PutUint16(flow[sizeOffset:], uint16(len(flow)))
			flows = append(flows, flow)
		}
		padded := (size + 3) &^ 3
		r = r[min(padded, len(r)):]
	}
	return flows
}

// expireSoon gives the flow the shortest timeout, which is a second.
func (r record) expireSoon() { binary.BigEndian.PutUint32(r[timeoutOffset:], 1) }

// moveTo changes the server. Only a record of an active connection replaces an entry with another server.
func (r record) moveTo(server netip.AddrPort) {
	copy(r.address(2), server.Addr().AsSlice())
	binary.BigEndian.PutUint16(r[serverPortOffset:], server.Port())
	binary.BigEndian.PutUint32(r[flagsOffset:], r.flags()&^flagInactive)
}

// encode returns a message with at most recordsPerMessage records.
func encode(records []record, id uint8) []byte {
	message := make([]byte, headerSize)
	message[idOffset] = id
	message[countOffset] = byte(len(records))
	message[versionOffset] = version
	for _, r := range records {
		message = append(message, r...)
	}
	binary.BigEndian.PutUint16(message[lengthOffset:], uint16(len(message)))
	return message
}
