package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// value is the undecoded value of a field.
type value struct {
	wireType protowire.Type
	varint   uint64
	bytes    []byte
}

var errWireType = errors.New("wrong wire type")

// nextField splits the first field off buf.
func nextField(buf []byte) (field protowire.Number, v value, rest []byte, err error) {
	field, kind, n := protowire.ConsumeTag(buf)
	if n < 0 {
		return 0, v, nil, fmt.Errorf("reading a field: %w", protowire.ParseError(n))
	}
	buf, v.wireType = buf[n:], kind
	switch kind {
	case protowire.VarintType:
		v.varint, n = protowire.ConsumeVarint(buf)
	case protowire.BytesType:
		v.bytes, n = protowire.ConsumeBytes(buf)
	default:
		n = protowire.ConsumeFieldValue(field, kind, buf)
	}
	if n < 0 {
		return 0, v, nil, fmt.Errorf("reading field %d: %w", field, protowire.ParseError(n))
	}
	return field, v, buf[n:], nil
}

// forEachField calls handle for each field. Only the repeated field, 0 for none, may occur twice.
func forEachField(buf []byte, repeated protowire.Number, handle func(protowire.Number, value) error) error {
	seen := make([]protowire.Number, 0, 32)
	for len(buf) > 0 {
		field, v, rest, err := nextField(buf)
		if err != nil {
			return err
		}
		if field != repeated && slices.Contains(seen, field) {
			return fmt.Errorf("duplicate field %d", field)
		}
		buf = rest
		seen = append(seen, field)
		if err := handle(field, v); err != nil {
			return fmt.Errorf("reading field %d: %w", field, err)
		}
	}
	return nil
}

// decodeFields is forEachField for a whole message. It also checks the size and the version.
func decodeFields(buf []byte, repeated protowire.Number, handle func(protowire.Number, value) error) error {
	if len(buf) > maxBytes {
		return fmt.Errorf("message has %d bytes, more than %d", len(buf), maxBytes)
	}
	var version int64
	err := forEachField(buf, repeated, func(field protowire.Number, v value) (err error) {
		if field != fieldMinVersion {
			return handle(field, v)
		}
		version, err = v.int64()
		return err
	})
	if err == nil && version > currentVersion {
		return errNewer
	}
	return err
}

func (v value) number(limit uint64) (uint64, error) {
	switch {
	case v.wireType != protowire.VarintType:
		return 0, errWireType
	case v.varint > limit:
		return 0, fmt.Errorf("%d is too large", v.varint)
	default:
		return v.varint, nil
	}
}

func (v value) int64() (int64, error) {
	n, err := v.number(math.MaxInt64)
	return int64(n), err
}

func (v value) milliseconds() (time.Duration, error) {
	n, err := v.number(uint64(maxInterval / time.Millisecond))
	return time.Duration(n) * time.Millisecond, err
}

func (v value) zigzag() (int32, error) {
	n, err := v.number(math.MaxUint32)
	return int32(protowire.DecodeZigZag(n)), err
}

func (v value) octets(limit int) (string, error) {
	switch {
	case v.wireType != protowire.BytesType:
		return "", errWireType
	case len(v.bytes) > limit:
		return "", errors.New("value is too long")
	default:
		return string(v.bytes), nil
	}
}

func (v value) text(limit int) (string, error) {
	if !utf8.Valid(v.bytes) {
		return "", errors.New("invalid UTF-8")
	}
	return v.octets(limit)
}

// flags is the inverse of packFlags. It ignores additional bits.
func (v value) flags(all ...*bool) error {
	n, err := v.number(math.MaxUint64)
	for i, flag := range all {
		*flag = n&(1<<i) != 0
	}
	return err
}

func (v value) claim() (Claim, error) {
	var claim Claim
	if v.wireType != protowire.BytesType {
		return claim, errWireType
	}
	err := forEachField(v.bytes, 0, func(field protowire.Number, v value) (err error) {
		switch field {
		case claimGroup:
			var n uint64
			n, err = v.number(MaxGroups - 1)
			claim.Group = int(n)
		case claimEpoch:
			claim.Epoch, err = v.int64()
		case claimFlags:
			err = v.flags(&claim.Confirmed, &claim.Yielding)
		default: // Added by a later version.
		}
		return err
	})
	return claim, err
}

func (v value) macs() ([]MAC, error) {
	if v.wireType != protowire.BytesType {
		return nil, errWireType
	}
	if len(v.bytes)%len(MAC{}) != 0 {
		return nil, errors.New("truncated MAC address")
	}
	all := make([]MAC, 0, len(v.bytes)/len(MAC{}))
	for part := range slices.Chunk(v.bytes, len(MAC{})) {
		all = append(all, MAC(part))
	}
	return all, nil
}

func (v value) reaches() ([]Reach, error) {
	const size = len(MAC{}) + 1
	if v.wireType != protowire.BytesType {
		return nil, errWireType
	}
	if len(v.bytes)%size != 0 {
		return nil, errors.New("truncated reachability result")
	}
	var all []Reach
	for part := range slices.Chunk(v.bytes, size) {
		all = append(all, Reach{MAC: MAC(part[:size-1]), Drops: part[size-1]&1 != 0})
	}
	return all, nil
}

func (v value) hashes() ([]AddressHash, error) {
	const size = 4
	if v.wireType != protowire.BytesType || len(v.bytes)%size != 0 {
		return nil, errors.New("invalid list of addresses")
	}
	all := []AddressHash{}
	for part := range slices.Chunk(v.bytes, size) {
		all = append(all, AddressHash(binary.BigEndian.Uint32(part)))
	}
	return all, nil
}

// bundle concatenates messages for memberlist's state sync.
func bundle(messages [][]byte) []byte {
	var buf []byte
	for _, m := range messages {
		buf = protowire.AppendBytes(buf, m)
	}
	return buf
}

// unbundle splits a bundle. It stops at the first malformed entry.
func unbundle(buf []byte) [][]byte {
	var messages [][]byte
	for len(buf) > 0 && len(messages) < maxMembers {
		m, n := protowire.ConsumeBytes(buf)
		if n < 0 {
			break
		}
		messages, buf = append(messages, m), buf[n:]
	}
	return messages
}
