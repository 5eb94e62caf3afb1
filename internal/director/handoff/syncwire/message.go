package syncwire

import (
	"bytes"
	"encoding/binary"
	"net"
	"net/netip"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Version 1 of the sync protocol, from net/netfilter/ipvs/ip_vs_sync.c. Numbers are big-endian.
const (
	// A message has a header and records.
	headerSize                                         = 8
	idOffset, lengthOffset, countOffset, versionOffset = 1, 2, 4, 5
	version                                            = 1

	// A record ends with the addresses of the client, the VIP and the server, and then options.
	typeOffset, protocolOffset, sizeOffset, flagsOffset, stateOffset = 0, 1, 2, 4, 8
	portsOffset, markOffset, timeoutOffset, addressesOffset          = 10, 16, 20, 24
	typeIPv6                                                         = 1

	// A Note has a tag, and then its fields in their order.
	kindOffset, groupsOffset, passOffset, numberOffset, noteSize = 4, 8, 12, 16, 20

	// maxSize fits into a packet with the smallest MTU of IPv6.
	maxSize = 1232
)

// noteTag has zeros where a record has its size, so that it cannot be mistaken for a record.
var noteTag = []byte{'L', 'V', 0, 0}

// Message is one datagram. Kernels apply its Records, and ignore its Note.
type Message struct {
	Records []Record
	Note    Note
}

// Note is what directors say to each other. Released versions exchange it, so a change needs a new Kind.
type Note struct {
	// Kind is 0 in a kernel's message. A director ignores a kind that it does not know.
	Kind Kind
	// Groups has a bit for each group of VIPs.
	Groups uint32
	// Pass identifies one reading of the sender's table, and Number counts its messages from 0.
	Pass, Number uint32
	// Targets are made by Target.Record.
	Targets []Record
}

// Kind is the purpose of a Note.
type Kind uint8

// The kinds of notes.
const (
	// Query asks whether the active director has the Targets. It answers with Present and Absent.
	Query Kind = iota + 1
	// Present gives each target's forwarding method. A Timeout is the remainder of its drain.
	Present
	Absent

	// Request asks the active directors of the Groups for all their entries.
	Request
	// Part is a message of a pass. Last ends a pass that had all entries of the Groups, and Truncated one that did not.
	Part
	Last
	Truncated
)

// Batches divides records into parts that each fit into a message with a Note.
func Batches(records []Record) (batches [][]Record) {
	start, size := 0, 0
	for i, r := range records {
		next := recordSize(r.VIP.Addr().BitLen() / 8)
		size += next
		if size > maxSize-headerSize-noteSize {
			batches = append(batches, records[start:i])
			start, size = i, next
		}
	}
	if start < len(records) {
		batches = append(batches, records[start:])
	}
	return batches
}

func recordSize(addressSize int) int { return addressesOffset + 3*addressSize }

// Encode returns the datagram for the daemons with a sync ID. Its records must be one of Batches.
func (m Message) Encode(id uint8) []byte {
	data := make([]byte, headerSize, maxSize)
	data[idOffset] = id
	data[countOffset] = byte(len(m.Records))
	data[versionOffset] = version
	data = appendRecords(data, m.Records)
	if m.Note.Kind != 0 {
		data = append(append(data, noteTag...), byte(m.Note.Kind), 0, 0, 0)
		for _, field := range []uint32{m.Note.Groups, m.Note.Pass, m.Note.Number} {
			data = binary.BigEndian.AppendUint32(data, field)
		}
		data = appendRecords(data, m.Note.Targets)
	}
	binary.BigEndian.PutUint16(data[lengthOffset:], uint16(len(data)))
	return data
}

func appendRecords(data []byte, records []Record) []byte {
	for _, r := range records {
		var family byte
		if r.VIP.Addr().Is6() {
			family = typeIPv6
		}
		data = append(data, family, byte(r.Protocol))
		data = binary.BigEndian.AppendUint16(data, uint16(recordSize(r.VIP.Addr().BitLen()/8)))
		data = binary.BigEndian.AppendUint32(data, uint32(r.Flags))
		for _, field := range []uint16{r.State, r.Client.Port(), r.VIP.Port(), r.Server.Port()} {
			data = binary.BigEndian.AppendUint16(data, field)
		}
		data = binary.BigEndian.AppendUint32(data, r.Mark)
		data = binary.BigEndian.AppendUint32(data, uint32(r.Timeout/time.Second))
		for _, endpoint := range []netip.AddrPort{r.Client, r.VIP, r.Server} {
			data = append(data, endpoint.Addr().AsSlice()...)
		}
	}
	return data
}

// Decode reads a datagram, and stops at a malformed record. The result is empty for another sync ID or protocol version.
func Decode(data []byte, id uint8) (m Message) {
	if len(data) < headerSize || data[0] != 0 || data[versionOffset] != version || data[idOffset] != id {
		return m
	}
	m.Records, data = decodeRecords(data[headerSize:], int(data[countOffset]))
	if len(data) < noteSize || !bytes.HasPrefix(data, noteTag) || data[kindOffset] == 0 {
		return m
	}
	m.Note = Note{
		Kind:   Kind(data[kindOffset]),
		Groups: binary.BigEndian.Uint32(data[groupsOffset:]),
		Pass:   binary.BigEndian.Uint32(data[passOffset:]),
		Number: binary.BigEndian.Uint32(data[numberOffset:]),
	}
	m.Note.Targets, _ = decodeRecords(data[noteSize:], len(data)/recordSize(net.IPv4len))
	return m
}

func decodeRecords(data []byte, limit int) (records []Record, rest []byte) {
	for len(records) < limit && len(data) >= addressesOffset {
		addressSize := net.IPv4len
		if data[typeOffset]&typeIPv6 != 0 {
			addressSize = net.IPv6len
		}
		size := int(binary.BigEndian.Uint16(data[sizeOffset:]))
		if size < recordSize(addressSize) || size > len(data) {
			return records, nil
		}
		if records == nil {
			records = make([]Record, 0, limit)
		}
		records = append(records, decodeRecord(data, addressSize))
		padded := (size + 3) &^ 3
		data = data[min(padded, len(data)):]
	}
	return records, data
}

func decodeRecord(data []byte, addressSize int) Record {
	endpoint := func(index int) netip.AddrPort {
		addr, _ := netip.AddrFromSlice(data[addressesOffset+index*addressSize:][:addressSize])
		return netip.AddrPortFrom(addr, binary.BigEndian.Uint16(data[portsOffset+2*index:]))
	}
	return Record{
		Flow:    Flow{Protocol: netstate.Protocol(data[protocolOffset]), Client: endpoint(0), VIP: endpoint(1)},
		Server:  endpoint(2),
		Flags:   Flags(binary.BigEndian.Uint32(data[flagsOffset:])) &^ sequenceOptions,
		State:   binary.BigEndian.Uint16(data[stateOffset:]),
		Mark:    binary.BigEndian.Uint32(data[markOffset:]),
		Timeout: time.Duration(binary.BigEndian.Uint32(data[timeoutOffset:])) * time.Second,
	}
}
