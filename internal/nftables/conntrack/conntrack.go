// Package conntrack reads and deletes the entries of the kernel's connection tracking. Start with Table.
package conntrack

import (
	"cmp"
	"fmt"
	"time"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// conntrackTimeout limits each read from the dump and each deletion.
const conntrackTimeout = time.Minute

// Table is the conntrack table of a network namespace.
type Table struct {
	// NetNS is the file descriptor of the namespace, or 0 for that of the calling thread.
	NetNS int
}

// Each visits the flows that a filter selects. It streams the table and retains no flows, because a busy node tracks
// millions. On a kernel without nf_conntrack_netlink it visits none.
func (t Table) Each(filter Filter, visit func(Flow)) error {
	return dump(t.NetNS, filter, func(f Flow, _ []byte) { visit(f) })
}

// Delete is like Each, and deletes the flows that match.
func (t Table) Delete(filter Filter, match func(Flow) bool) error {
	// The flows are too many to retain, so each is deleted while the dump is still running. The dump occupies its own
	// socket, and the deletions need a second one.
	writer, err := nft.Namespace{NetNS: t.NetNS}.Dial()
	if err != nil {
		return err
	}
	defer writer.Close() //nolint:errcheck // every deletion was acknowledged
	var failure error
	err = dump(t.NetNS, filter, func(f Flow, message []byte) {
		if match(f) {
			failure = cmp.Or(failure, deleteFlow(writer, message))
		}
	})
	return cmp.Or(err, failure)
}

func dump(ns int, filter Filter, visit func(f Flow, message []byte)) error {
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
	filter.addTo(request)
	err = request.ExecuteIter(unix.NETLINK_NETFILTER, 0, func(message []byte) bool {
		// Older kernels ignore the filter, and no kernel can apply every part of it. Each flow is therefore tested
		// again here.
		if f, ok := parseFlow(message); ok && filter.Selects(f) {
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
