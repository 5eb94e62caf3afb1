package gossip

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"net/netip"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/lvs-operator/lvs-operator/internal/liveness"
)

// State is what a director publishes about itself.
type State struct {
	// Node is its node's name, and Instance identifies its process.
	Node, Instance string
	// MAC is the address of its announcement interface, or empty.
	MAC string
	liveness.Candidacy
	// APIReachable means that the API server answers it.
	APIReachable bool
	// Claims lists the groups that it announces, sorted and unique.
	Claims []Claim
	// Heartbeat is the pool's heartbeatInterval in whole milliseconds, or 0. Peers measure the director's silence by
	// this value instead of their own, so that the setting can change while directors disagree about it.
	Heartbeat time.Duration
	// Retractions counts how often its process announced a group and then did not get the Lease. The
	// holder must announce again after each.
	Retractions uint64
	// Directors lists the MAC addresses of the peers that its guard knows: sorted, unique and at
	// most MaxDirectors. Nil means unknown, unlike an empty list.
	Directors []MAC
	// Reaches lists the results of its reachability checks of peers: sorted by MAC address, unique
	// and at most MaxReaches.
	Reaches []Reach
	Servers Servers
}

// Servers are the results of a director's probes of real servers.
type Servers struct {
	// Unserved lists the VIPs for which it reaches no real server: sorted and at most MaxUnserved. Nil means
	// that it may be unable to serve any VIP, as while it starts, or if there are too many to list.
	Unserved []AddressHash
	// SilentHosts lists the hosts that have stopped answering its probes, and AnsweringHosts the SilentHosts
	// of its peers that answer it. Each has at most MaxHosts entries.
	SilentHosts, AnsweringHosts []AddressHash
}

// AddressHash identifies an address by its upper 31 bits. The lowest is the flag Unresponsive.
type AddressHash uint32

// Unresponsive marks a VIP with a server that is neighbor.Unresponsive.
const Unresponsive AddressHash = 1

// HashOf is part of the protocol, and must not change between versions.
func HashOf(addr netip.Addr) AddressHash {
	return AddressHash(crc32.ChecksumIEEE(addr.AsSlice())) &^ Unresponsive
}

// Reach is the result of a check whether a director accepts client traffic for its VIPs.
type Reach struct {
	MAC MAC
	// Drops means that something on its node, such as a firewall, drops the traffic before IPVS.
	Drops bool
}

func (r Reach) compare(s Reach) int { return r.MAC.compare(s.MAC) }

// MAC is the link-layer address of an Ethernet interface.
type MAC [6]byte

func (m MAC) compare(n MAC) int { return bytes.Compare(m[:], n[:]) }

// Claim states that a director announces a group.
type Claim struct {
	Group int
	Epoch int64
	// Confirmed means that it holds the group's unexpired Lease.
	Confirmed bool
	// Yielding means that it is handing the group over.
	Yielding bool
}

func (s State) equal(t State) bool {
	return s.Node == t.Node && s.Instance == t.Instance && s.MAC == t.MAC && s.Candidacy == t.Candidacy &&
		s.APIReachable == t.APIReachable && slices.Equal(s.Claims, t.Claims) && s.Retractions == t.Retractions &&
		(s.Directors == nil) == (t.Directors == nil) && slices.Equal(s.Directors, t.Directors) && slices.Equal(s.Reaches, t.Reaches) &&
		s.Servers.equal(t.Servers) && s.Heartbeat == t.Heartbeat
}

func (s Servers) equal(t Servers) bool {
	return (s.Unserved == nil) == (t.Unserved == nil) && slices.Equal(s.Unserved, t.Unserved) &&
		slices.Equal(s.SilentHosts, t.SilentHosts) && slices.Equal(s.AnsweringHosts, t.AnsweringHosts)
}

// Limits of a message. A state at all limits except MaxReaches, MaxUnserved and MaxHosts fits into one packet.
const (
	// MaxGroups bounds Claim.Group, which counts from 0.
	MaxGroups = 32
	// MaxDirectors bounds State.Directors.
	MaxDirectors = 24
	// MaxReaches bounds State.Reaches.
	MaxReaches = 8
	// MaxUnserved bounds Servers.Unserved.
	MaxUnserved = 128
	// MaxHosts bounds Servers.SilentHosts and Servers.AnsweringHosts.
	MaxHosts = 32
	maxName  = 253
	maxMAC   = 64
	maxBytes = 1280
	// maxInterval is the longest time between two messages of a director.
	maxInterval = 5 * time.Second
)

// sequence orders the messages of one node.
type sequence struct {
	// Started is when the sender's gossip started, in Unix nanoseconds by its own clock. Number
	// counts its messages since then.
	Started int64
	Number  uint64
	// Leaving marks the final state message of a graceful shutdown.
	Leaving bool
}

// stateMessage is a State on the wire.
type stateMessage struct {
	State
	Sequence sequence
	// Interval is when to expect the next message.
	Interval time.Duration
}

func (m stateMessage) compare(n stateMessage) int {
	return cmp.Or(cmp.Compare(m.Sequence.Started, n.Sequence.Started), cmp.Compare(m.Sequence.Number, n.Sequence.Number))
}

var errNewer = errors.New("message requires a newer version")

// currentVersion is the newest encoding that this director reads. Each message carries the minimum
// version needed to read it. Fields that older directors can ignore do not raise that minimum.
const (
	currentVersion = 2
	stateVersion   = 1
)

// The encoding is protobuf's (https://protobuf.dev/programming-guides/encoding). Readers ignore
// unknown fields.
const (
	fieldMinVersion protowire.Number = 1
	fieldNode       protowire.Number = 2
	fieldInstance   protowire.Number = 3
	fieldStarted    protowire.Number = 4
	fieldNumber     protowire.Number = 5
	fieldInterval   protowire.Number = 6 // milliseconds
	fieldFlags      protowire.Number = 7
	fieldPriority   protowire.Number = 8 // zigzag
	fieldMAC        protowire.Number = 9
	fieldClaim      protowire.Number = 10 // repeated
	// 11 and 12 belong to health messages.
	fieldDirectors   protowire.Number = 13 // 6 bytes each
	fieldReaches     protowire.Number = 14 // a MAC address and a flags byte each
	fieldRetractions protowire.Number = 15
	fieldUnserved    protowire.Number = 16 // 4 bytes each, as in the next two
	fieldSilent      protowire.Number = 17
	fieldAnswering   protowire.Number = 18
	fieldHeartbeat   protowire.Number = 19 // milliseconds
	claimGroup       protowire.Number = 1
	claimEpoch       protowire.Number = 2
	claimFlags       protowire.Number = 3
)

// encodeState rejects what decodeState would reject.
func encodeState(m stateMessage) ([]byte, error) {
	if err := m.validate(); err != nil {
		return nil, err
	}
	buf := appendNumber(make([]byte, 0, 256), fieldMinVersion, stateVersion)
	buf = appendString(buf, fieldNode, m.Node)
	buf = appendString(buf, fieldInstance, m.Instance)
	buf = appendNumber(buf, fieldStarted, uint64(m.Sequence.Started))
	buf = appendNumber(buf, fieldNumber, m.Sequence.Number)
	buf = appendNumber(buf, fieldInterval, uint64(m.Interval.Milliseconds()))
	buf = appendNumber(buf, fieldFlags, packFlags(m.Candidate, m.Impaired, m.Cordoned, m.Cold, m.APIReachable, m.Sequence.Leaving, m.Excluded))
	buf = appendNumber(buf, fieldPriority, protowire.EncodeZigZag(int64(m.Priority)))
	buf = appendString(buf, fieldMAC, m.MAC)
	buf = appendNumber(buf, fieldRetractions, m.Retractions)
	buf = appendNumber(buf, fieldHeartbeat, uint64(m.Heartbeat.Milliseconds()))
	for _, claim := range m.Claims {
		inner := appendNumber(nil, claimGroup, uint64(claim.Group))
		inner = appendNumber(inner, claimEpoch, uint64(claim.Epoch))
		inner = appendNumber(inner, claimFlags, packFlags(claim.Confirmed, claim.Yielding))
		buf = protowire.AppendBytes(protowire.AppendTag(buf, fieldClaim, protowire.BytesType), inner)
	}
	if m.Directors != nil {
		var all []byte
		for _, mac := range m.Directors {
			all = append(all, mac[:]...)
		}
		buf = protowire.AppendBytes(protowire.AppendTag(buf, fieldDirectors, protowire.BytesType), all)
	}
	if len(m.Reaches) > 0 {
		var all []byte
		for _, reach := range m.Reaches {
			all = append(append(all, reach.MAC[:]...), byte(packFlags(reach.Drops)))
		}
		buf = appendIfItFits(buf, fieldReaches, all)
	}
	if m.Servers.Unserved != nil {
		buf = appendHashes(buf, fieldUnserved, m.Servers.Unserved)
	}
	if len(m.Servers.SilentHosts) > 0 {
		buf = appendHashes(buf, fieldSilent, m.Servers.SilentHosts)
	}
	if len(m.Servers.AnsweringHosts) > 0 {
		buf = appendHashes(buf, fieldAnswering, m.Servers.AnsweringHosts)
	}
	return buf, nil
}

func appendHashes(buf []byte, field protowire.Number, hashes []AddressHash) []byte {
	var all []byte
	for _, hash := range hashes {
		all = binary.BigEndian.AppendUint32(all, uint32(hash))
	}
	return appendIfItFits(buf, field, all)
}

// appendIfItFits appends an optional field. It only fails to fit beside very long names or many claims.
func appendIfItFits(buf []byte, field protowire.Number, value []byte) []byte {
	if longer := protowire.AppendBytes(protowire.AppendTag(buf, field, protowire.BytesType), value); len(longer) <= maxBytes {
		return longer
	}
	return buf
}

// appendNumber appends a varint field, unless it is zero.
func appendNumber(buf []byte, field protowire.Number, value uint64) []byte {
	if value == 0 {
		return buf
	}
	return protowire.AppendVarint(protowire.AppendTag(buf, field, protowire.VarintType), value)
}

// appendString appends a string field, unless it is empty.
func appendString(buf []byte, field protowire.Number, value string) []byte {
	if value == "" {
		return buf
	}
	return protowire.AppendString(protowire.AppendTag(buf, field, protowire.BytesType), value)
}

// packFlags returns a bit mask with the first flag in the lowest bit.
func packFlags(flags ...bool) uint64 {
	var all uint64
	for i, flag := range flags {
		if flag {
			all |= 1 << i
		}
	}
	return all
}

// decodeState parses and validates a state message. It ignores unknown fields.
func decodeState(buf []byte) (stateMessage, error) {
	var m stateMessage
	err := decodeFields(buf, fieldClaim, func(field protowire.Number, v value) (err error) {
		switch field {
		case fieldNode:
			m.Node, err = v.text(maxName)
		case fieldInstance:
			m.Instance, err = v.text(maxName)
		case fieldStarted:
			m.Sequence.Started, err = v.int64()
		case fieldNumber:
			m.Sequence.Number, err = v.number(math.MaxUint64)
		case fieldInterval:
			m.Interval, err = v.milliseconds()
		case fieldFlags:
			err = v.flags(&m.Candidate, &m.Impaired, &m.Cordoned, &m.Cold, &m.APIReachable, &m.Sequence.Leaving, &m.Excluded)
		case fieldPriority:
			m.Priority, err = v.zigzag()
		case fieldMAC:
			m.MAC, err = v.text(maxMAC)
		case fieldClaim:
			var claim Claim
			claim, err = v.claim()
			m.Claims = append(m.Claims, claim)
		case fieldHeartbeat:
			m.Heartbeat, err = v.milliseconds()
		case fieldRetractions:
			m.Retractions, err = v.number(math.MaxUint64)
		case fieldDirectors:
			m.Directors, err = v.macs()
		case fieldReaches:
			m.Reaches, err = v.reaches()
		case fieldUnserved:
			m.Servers.Unserved, err = v.hashes()
		case fieldSilent:
			m.Servers.SilentHosts, err = v.hashes()
		case fieldAnswering:
			m.Servers.AnsweringHosts, err = v.hashes()
		default: // Added by a later version.
		}
		return err
	})
	if err == nil {
		err = m.validate()
	}
	if err != nil {
		return stateMessage{}, err
	}
	return m, nil
}

func validName(name string) bool { return name != "" && len(name) <= maxName && utf8.ValidString(name) }

func (m stateMessage) validate() error {
	switch {
	case !validName(m.Node):
		return errors.New("invalid node name")
	case !validName(m.Instance):
		return errors.New("invalid instance name")
	case len(m.MAC) > maxMAC || !utf8.ValidString(m.MAC):
		return errors.New("invalid MAC address")
	case len(m.Servers.Unserved) > MaxUnserved || !slices.IsSorted(m.Servers.Unserved):
		return errors.New("unserved VIPs are unsorted or too many")
	case len(m.Servers.SilentHosts) > MaxHosts || len(m.Servers.AnsweringHosts) > MaxHosts:
		return errors.New("too many hosts")
	case m.Sequence.Started <= 0 || m.Sequence.Number == 0:
		return errors.New("missing sequence number")
	case m.Interval < time.Millisecond || m.Interval > maxInterval:
		return fmt.Errorf("invalid message interval %s", m.Interval)
	}
	last := -1
	for _, claim := range m.Claims {
		if claim.Group <= last || claim.Group >= MaxGroups || claim.Epoch < 0 {
			return errors.New("claims are unsorted or out of range")
		}
		last = claim.Group
	}
	if len(m.Directors) > MaxDirectors || !slices.IsSortedFunc(m.Directors, MAC.compare) || len(slices.Compact(slices.Clone(m.Directors))) < len(m.Directors) {
		return errors.New("directors are unsorted, repeated or too many")
	}
	for i, reach := range m.Reaches {
		if i >= MaxReaches || i > 0 && m.Reaches[i-1].compare(reach) >= 0 {
			return errors.New("reachability results are unsorted, repeated or too many")
		}
	}
	return nil
}
