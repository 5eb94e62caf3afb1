package faults

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// MakeTablesDormant turns all nftables tables into saved copies, as if "nft -f" had loaded them at boot.
// The nftables library does not send a table's flags.
func (n *Node) MakeTablesDormant() {
	n.T.Helper()
	conn, err := netlink.Dial(unix.NETLINK_NETFILTER, nil)
	n.Must(err)
	defer func() { n.Must(conn.Close()) }()
	boundary := func(kind netlink.HeaderType) netlink.Message {
		return netlink.Message{Header: netlink.Header{Type: kind, Flags: netlink.Request}, Data: []byte{0, 0, 0, unix.NFNL_SUBSYS_NFTABLES}}
	}
	for _, table := range dump(n, new(nftables.Conn).ListTables) {
		attributes, err := netlink.MarshalAttributes([]netlink.Attribute{
			{Type: unix.NFTA_TABLE_NAME, Data: []byte(table.Name + "\x00")},
			{Type: unix.NFTA_TABLE_FLAGS, Data: binary.BigEndian.AppendUint32(nil, unix.NFT_TABLE_F_DORMANT)},
		})
		n.Must(err)
		update := netlink.Message{
			Header: netlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_NEWTABLE, Flags: netlink.Request | netlink.Acknowledge},
			Data:   append([]byte{byte(table.Family), 0, 0, 0}, attributes...),
		}
		_, err = conn.SendMessages([]netlink.Message{boundary(unix.NFNL_MSG_BATCH_BEGIN), update, boundary(unix.NFNL_MSG_BATCH_END)})
		n.Must(err)
		_, err = conn.Receive()
		n.Must(err)
	}
}
