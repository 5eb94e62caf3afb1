package conntrack

import (
	"encoding/binary"
	"net/netip"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// statusSeenReply is IPS_SEEN_REPLY of linux/netfilter/nf_conntrack_common.h.
const statusSeenReply = 1 << 1

// Flow is a conntrack entry.
type Flow struct {
	Protocol netstate.Protocol
	// Source and Destination are those of the first packet.
	Source, Destination netip.AddrPort
	// Client is the source after SNAT, and Server the destination after DNAT.
	Client, Server netip.AddrPort
	// Replied means that a packet of the server has arrived.
	Replied bool
	// Established is true for a TCP connection between its handshake and its first FIN, and Closed after its end.
	Established, Closed bool
	Mark                uint32
}

// parseFlow reads a struct nfgenmsg and the attributes of one entry. It returns false unless both
// tuples have addresses: a deletion without a tuple would flush the table.
func parseFlow(message []byte) (Flow, bool) {
	if len(message) < nl.SizeofNfgenmsg {
		return Flow{}, false
	}
	attributes, err := mdnetlink.NewAttributeDecoder(message[nl.SizeofNfgenmsg:])
	if err != nil {
		return Flow{}, false
	}
	attributes.ByteOrder = binary.BigEndian
	var original, reply tuple
	var f Flow
	for attributes.Next() {
		switch attributes.Type() {
		case nl.CTA_TUPLE_ORIG:
			attributes.Nested(original.decode)
		case nl.CTA_TUPLE_REPLY:
			attributes.Nested(reply.decode)
		case nl.CTA_STATUS:
			f.Replied = attributes.Uint32()&statusSeenReply != 0
		case nl.CTA_MARK:
			f.Mark = attributes.Uint32()
		case nl.CTA_PROTOINFO:
			f.decodeTCPState(nft.Attribute(attributes.Bytes(), nl.CTA_PROTOINFO_TCP))
		}
	}
	f.Protocol = original.protocol
	f.Source = netip.AddrPortFrom(original.source, original.sourcePort)
	f.Destination = netip.AddrPortFrom(original.dest, original.destPort)
	f.Server = netip.AddrPortFrom(reply.source, reply.sourcePort)
	f.Client = netip.AddrPortFrom(reply.dest, reply.destPort)
	return f, attributes.Err() == nil && original.dest.IsValid() && reply.source.IsValid()
}

func (f *Flow) decodeTCPState(info []byte) {
	if state := nft.Attribute(info, nl.CTA_PROTOINFO_TCP_STATE); len(state) == 1 {
		f.Established = state[0] == nl.TCP_CONNTRACK_ESTABLISHED
		f.Closed = state[0] == nl.TCP_CONNTRACK_TIME_WAIT || state[0] == nl.TCP_CONNTRACK_CLOSE
	}
}

// tuple is one direction of a flow.
type tuple struct {
	source, dest         netip.Addr
	protocol             netstate.Protocol
	sourcePort, destPort uint16
}

func (t *tuple) decode(attributes *mdnetlink.AttributeDecoder) error {
	for attributes.Next() {
		switch attributes.Type() {
		case nl.CTA_TUPLE_IP:
			attributes.Nested(t.decodeAddresses)
		case nl.CTA_TUPLE_PROTO:
			attributes.Nested(t.decodeProtocol)
		}
	}
	return nil
}

func (t *tuple) decodeAddresses(attributes *mdnetlink.AttributeDecoder) error {
	for attributes.Next() {
		switch attributes.Type() {
		case nl.CTA_IP_V4_SRC, nl.CTA_IP_V6_SRC:
			t.source = nft.ParseAddress(attributes.Bytes())
		case nl.CTA_IP_V4_DST, nl.CTA_IP_V6_DST:
			t.dest = nft.ParseAddress(attributes.Bytes())
		}
	}
	return nil
}

func (t *tuple) decodeProtocol(attributes *mdnetlink.AttributeDecoder) error {
	for attributes.Next() {
		switch attributes.Type() {
		case nl.CTA_PROTO_NUM:
			t.protocol = netstate.Protocol(attributes.Uint8())
		case nl.CTA_PROTO_SRC_PORT:
			t.sourcePort = attributes.Uint16()
		case nl.CTA_PROTO_DST_PORT:
			t.destPort = attributes.Uint16()
		}
	}
	return nil
}
