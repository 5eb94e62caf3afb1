package netlab

import (
	"encoding/binary"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

// Generation returns the nftables generation, which counts transactions (NFT_MSG_GETGEN).
func (n *NS) Generation() uint32 {
	n.t.Helper()
	conn, err := mdnetlink.Dial(unix.NETLINK_NETFILTER, &mdnetlink.Config{NetNS: n.FD()})
	if err != nil {
		n.t.Fatal(err)
	}
	defer conn.Close() //nolint:errcheck // nothing was written
	const getGeneration = unix.NFNL_SUBSYS_NFTABLES<<8 | unix.NFT_MSG_GETGEN
	answers, err := conn.Execute(mdnetlink.Message{
		Header: mdnetlink.Header{Type: getGeneration, Flags: mdnetlink.Request}, Data: make([]byte, 4),
	})
	if err != nil || len(answers) != 1 {
		n.t.Fatalf("reading the generation: %v, %v", answers, err)
	}
	attributes, err := mdnetlink.NewAttributeDecoder(answers[0].Data[4:])
	if err != nil {
		n.t.Fatal(err)
	}
	for attributes.Next() {
		if attributes.Type() == unix.NFTA_GEN_ID {
			return binary.BigEndian.Uint32(attributes.Bytes())
		}
	}
	n.t.Fatal("the reply has no generation")
	return 0
}
