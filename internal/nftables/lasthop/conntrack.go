package lasthop

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"time"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

const (
	// conntrackTimeout limits each read from the dump and each deletion.
	conntrackTimeout = time.Minute
	// ctaStatusMask is CTA_STATUS_MASK of linux/netfilter/nfnetlink_conntrack.h. Kernels before
	// 5.15 ignore it, and send all flows.
	ctaStatusMask = 26
)

// flow is a conntrack entry.
type flow struct {
	// service is the original destination, and origin the original source.
	service, origin netstate.ServiceKey
	// replier is the source of replies: the pod, if the destination was translated.
	replier     netip.Addr
	replierPort uint16
	// established is true for a TCP connection between its handshake and its first FIN.
	established bool
	// unanswered is true for one that has only sent SYNs.
	unanswered bool
	// source is the origin after SNAT.
	source netip.AddrPort
}

// deleteFlows is a deleter.
func (h *LastHop) deleteFlows(all bool, match func(flow) bool) error {
	writer, err := nft.Namespace{NetNS: h.NetNS}.Dial()
	if err != nil {
		return err
	}
	defer writer.Close() //nolint:errcheck // every deletion was acknowledged
	var failure error
	var status uint32
	if !all {
		status = nft.StatusDNAT
	}
	err = eachFlow(h.NetNS, status, func(f flow, message []byte) {
		if match(f) {
			failure = cmp.Or(failure, deleteFlow(writer, message))
		}
	})
	return cmp.Or(err, failure)
}

// eachFlow visits the flows with some status bits. It streams the table and retains no flows, because a busy node
// tracks millions. On a kernel without nf_conntrack_netlink it visits none.
func eachFlow(ns int, status uint32, visit func(f flow, message []byte)) error {
	at := netns.None()
	if ns != 0 {
		at = netns.NsHandle(ns)
	}
	reader, err := nl.GetNetlinkSocketAt(at, netns.None(), unix.NETLINK_NETFILTER)
	if err != nil {
		return fmt.Errorf("opening a conntrack socket: %w", err)
	}
	defer reader.Close()
	if err := reader.SetReceiveTimeout(new(unix.NsecToTimeval(conntrackTimeout.Nanoseconds()))); err != nil {
		return fmt.Errorf("setting the conntrack timeout: %w", err)
	}
	request := nl.NewNetlinkRequest(unix.NFNL_SUBSYS_CTNETLINK<<8|nl.IPCTNL_MSG_CT_GET, unix.NLM_F_DUMP)
	request.Sockets = map[int]*nl.SocketHandle{unix.NETLINK_NETFILTER: {Socket: reader}}
	request.AddData(&nl.Nfgenmsg{NfgenFamily: unix.AF_UNSPEC, Version: nl.NFNETLINK_V0})
	if status != 0 {
		request.AddData(nl.NewRtAttr(nl.CTA_STATUS, nl.BEUint32Attr(status)))
		request.AddData(nl.NewRtAttr(ctaStatusMask, nl.BEUint32Attr(status)))
	}
	err = request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
		if f, ok := parseFlow(message); ok {
			visit(f, message)
		}
		return true
	})
	// nfnetlink.c returns EINVAL for an unknown subsystem.
	if nft.IsErrno(err, unix.EINVAL) {
		return nil
	}
	return err
}

// deleteFlow sends the dumped entry back unchanged, so that the request includes its zone and ID.
func deleteFlow(conn *mdnetlink.Conn, message []byte) error {
	if err := conn.SetDeadline(time.Now().Add(conntrackTimeout)); err != nil {
		return err
	}
	_, err := conn.Execute(mdnetlink.Message{
		Header: mdnetlink.Header{Type: unix.NFNL_SUBSYS_CTNETLINK<<8 | nl.IPCTNL_MSG_CT_DELETE, Flags: mdnetlink.Request | mdnetlink.Acknowledge},
		Data:   message,
	})
	if nft.IsErrno(err, unix.ENOENT) {
		return nil // The flow has already ended.
	}
	return err
}

// parseFlow reads a struct nfgenmsg and the attributes of one entry. It returns false unless both
// tuples have addresses: a deletion without a tuple would flush the table.
func parseFlow(message []byte) (flow, bool) {
	if len(message) < nl.SizeofNfgenmsg {
		return flow{}, false
	}
	attributes, err := mdnetlink.NewAttributeDecoder(message[nl.SizeofNfgenmsg:])
	if err != nil {
		return flow{}, false
	}
	attributes.ByteOrder = binary.BigEndian
	var original, reply tuple
	var tcpState []byte
	for attributes.Next() {
		switch attributes.Type() {
		case nl.CTA_TUPLE_ORIG:
			attributes.Nested(original.decode)
		case nl.CTA_TUPLE_REPLY:
			attributes.Nested(reply.decode)
		case nl.CTA_PROTOINFO:
			tcpState = nft.Attribute(nft.Attribute(attributes.Bytes(), nl.CTA_PROTOINFO_TCP), nl.CTA_PROTOINFO_TCP_STATE)
		}
	}
	f := flow{
		service: netstate.ServiceKey{Key: netstate.Key{Addr: original.dest}, Protocol: original.protocol, Port: original.destPort},
		origin:  netstate.ServiceKey{Key: netstate.Key{Addr: original.source}, Protocol: original.protocol, Port: original.sourcePort},
		replier: reply.source, replierPort: reply.sourcePort, established: len(tcpState) == 1 && tcpState[0] == nl.TCP_CONNTRACK_ESTABLISHED,
		unanswered: len(tcpState) == 1 && tcpState[0] == nl.TCP_CONNTRACK_SYN_SENT,
		source:     netip.AddrPortFrom(reply.dest, reply.destPort),
	}
	return f, attributes.Err() == nil && original.dest.IsValid() && reply.source.IsValid()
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
