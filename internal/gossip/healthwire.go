package gossip

import (
	"errors"
	"math"
	"net/netip"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// kind is the type of a message. A director ignores unknown kinds, except that versions from before
// kinds existed reject everything but states.
type kind uint64

const (
	// kindState is implied by a missing fieldKind.
	kindState  kind = 0
	kindHealth kind = 1
)

// healthVersion is the encoding version that introduced kinds.
const healthVersion = 2

// A health message has these fields, plus fieldMinVersion, fieldNode, fieldStarted and fieldNumber.
// State messages do not use these numbers.
const (
	fieldKind   protowire.Number = 11
	fieldReport protowire.Number = 12 // repeated
)

// Fields of a HealthReport.
const (
	reportVIP      protowire.Number = 1 // 4 or 16 bytes
	reportProtocol protowire.Number = 2
	reportPort     protowire.Number = 3
	reportFlags    protowire.Number = 4
	reportServers  protowire.Number = 5
	reportDown     protowire.Number = 6
	reportPods     protowire.Number = 7
	reportPodsDown protowire.Number = 8
	reportTable    protowire.Number = 9
)

// kindOf returns a message's kind without validating the rest.
func kindOf(buf []byte) (kind, error) {
	for len(buf) > 0 {
		field, v, rest, err := nextField(buf)
		if err != nil {
			return 0, err
		}
		if field == fieldKind && v.wireType == protowire.VarintType {
			return kind(v.varint), nil
		}
		buf = rest
	}
	return kindState, nil
}

// healthMessage carries some or all of a director's health reports. Messages are ordered like
// stateMessage.
type healthMessage struct {
	Node    string
	Started int64
	Number  uint64
	Reports []HealthReport
}

// encodeHealth splits the reports over as many packets as needed, numbered from m.Number. It
// rejects what decodeHealth would reject.
func encodeHealth(m healthMessage) ([][]byte, error) {
	if err := m.validate(); err != nil {
		return nil, err
	}
	var messages [][]byte
	var buf []byte
	for _, v := range m.Reports {
		part := protowire.AppendBytes(protowire.AppendTag(nil, fieldReport, protowire.BytesType), v.encode())
		if buf == nil || len(buf)+len(part) > maxBytes {
			if buf != nil {
				messages = append(messages, buf)
				m.Number++
			}
			buf = m.header()
		}
		buf = append(buf, part...)
	}
	if buf != nil {
		messages = append(messages, buf)
	}
	return messages, nil
}

func (m healthMessage) header() []byte {
	buf := appendNumber(nil, fieldMinVersion, healthVersion)
	buf = appendString(buf, fieldNode, m.Node)
	buf = appendNumber(buf, fieldStarted, uint64(m.Started))
	buf = appendNumber(buf, fieldNumber, m.Number)
	return appendNumber(buf, fieldKind, uint64(kindHealth))
}

func (v HealthReport) encode() []byte {
	buf := appendString(nil, reportVIP, string(v.Service.VIP.AsSlice()))
	buf = appendNumber(buf, reportProtocol, uint64(v.Service.Protocol))
	buf = appendNumber(buf, reportPort, uint64(v.Service.Port))
	buf = appendNumber(buf, reportFlags, packFlags(v.Service.Marked))
	buf = appendNumber(buf, reportServers, v.Servers)
	buf = appendString(buf, reportDown, v.Down)
	buf = appendNumber(buf, reportPods, v.Pods)
	buf = appendString(buf, reportPodsDown, v.PodsDown)
	return appendNumber(buf, reportTable, uint64(v.Table))
}

// size is an upper bound for the report's size in a message.
func (v HealthReport) size() int {
	if v.Pods == 0 {
		return 54 + len(v.Down)
	}
	return 68 + len(v.Down) + len(v.PodsDown)
}

// decodeHealth parses and validates a health message. It ignores unknown fields.
func decodeHealth(buf []byte) (healthMessage, error) {
	var m healthMessage
	err := decodeFields(buf, fieldReport, func(field protowire.Number, v value) (err error) {
		switch field {
		case fieldNode:
			m.Node, err = v.text(maxName)
		case fieldStarted:
			m.Started, err = v.int64()
		case fieldNumber:
			m.Number, err = v.number(math.MaxUint64)
		case fieldReport:
			var report HealthReport
			report, err = v.healthReport()
			m.Reports = append(m.Reports, report)
		default: // Added by a later version.
		}
		return err
	})
	if err == nil {
		err = m.validate()
	}
	if err != nil {
		return healthMessage{}, err
	}
	return m, nil
}

func (v value) healthReport() (HealthReport, error) {
	var all HealthReport
	if v.wireType != protowire.BytesType {
		return all, errWireType
	}
	err := forEachField(v.bytes, 0, func(field protowire.Number, v value) (err error) {
		var n uint64
		switch field {
		case reportVIP:
			all.Service.VIP, err = v.addr()
		case reportProtocol:
			n, err = v.number(math.MaxUint8)
			all.Service.Protocol = uint8(n)
		case reportPort:
			n, err = v.number(math.MaxUint16)
			all.Service.Port = uint16(n)
		case reportFlags:
			err = v.flags(&all.Service.Marked)
		case reportServers:
			all.Servers, err = v.number(math.MaxUint64)
		case reportDown:
			all.Down, err = v.octets(MaxServers / 8)
		case reportPods:
			all.Pods, err = v.number(math.MaxUint64)
		case reportTable:
			n, err = v.number(math.MaxUint32)
			all.Table = uint32(n)
		case reportPodsDown:
			all.PodsDown, err = v.octets(MaxServers / 8)
		default: // Added by a later version.
		}
		return err
	})
	return all, err
}

func (v value) addr() (netip.Addr, error) {
	addr, ok := netip.AddrFromSlice(v.bytes)
	if v.wireType != protowire.BytesType || !ok {
		return netip.Addr{}, errors.New("invalid IP address")
	}
	return addr, nil
}

func (m healthMessage) validate() error {
	switch {
	case !validName(m.Node):
		return errors.New("invalid node name")
	case m.Started <= 0 || m.Number == 0:
		return errors.New("missing sequence number")
	}
	for _, v := range m.Reports {
		if err := v.validate(); err != nil {
			return err
		}
	}
	return nil
}

func (v HealthReport) validate() error {
	switch {
	case !v.Service.VIP.IsValid() || v.Service.VIP.Zone() != "":
		return errors.New("a service has no VIP")
	case v.Service.Protocol == 0:
		return errors.New("a service has no protocol")
	case len(v.Down)+len(v.PodsDown) > MaxServers/8:
		return errors.New("a service has too many servers")
	case strings.HasSuffix(v.Down, "\x00"), strings.HasSuffix(v.PodsDown, "\x00"):
		return errors.New("a server bitmap has trailing zeros")
	default:
		return nil
	}
}
