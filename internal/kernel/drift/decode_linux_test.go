package drift

import (
	"slices"
	"testing"

	mdnetlink "github.com/mdlayher/netlink"
	"golang.org/x/sys/unix"
)

func TestOnlyTransactionsOfOtherProgramsAreReported(t *testing.T) {
	message := func(kind mdnetlink.HeaderType, attribute uint16, text string) mdnetlink.Message {
		data, _ := mdnetlink.MarshalAttributes([]mdnetlink.Attribute{{Type: attribute, Data: []byte(text + "\x00")}})
		return mdnetlink.Message{Header: mdnetlink.Header{Type: unix.NFNL_SUBSYS_NFTABLES<<8 | kind}, Data: append(make([]byte, 4), data...)}
	}
	decoder := transaction{self: "director"}
	var got []Change
	for _, m := range []mdnetlink.Message{
		message(unix.NFT_MSG_DELTABLE, unix.NFTA_TABLE_NAME, "first"),
		message(unix.NFT_MSG_NEWGEN, unix.NFTA_GEN_PROC_NAME, "director"),
		message(unix.NFT_MSG_DELRULE, unix.NFTA_RULE_TABLE, "second"),
		message(unix.NFT_MSG_DELSETELEM, unix.NFTA_SET_ELEM_LIST_TABLE, "second"),
		message(unix.NFT_MSG_NEWGEN, unix.NFTA_GEN_PROC_NAME, "nft"),
	} {
		got = append(got, decoder.decode(m)...)
	}
	if want := []Change{{Kind: Table, Name: "second"}}; !slices.Equal(got, want) {
		t.Errorf("changes = %v, want %v", got, want)
	}
}

func FuzzDecode(f *testing.F) {
	for _, kind := range []uint16{unix.RTM_DELLINK, unix.RTM_DELADDR, unix.RTM_DELROUTE, unix.RTM_DELRULE, unix.RTM_DELNEIGH} {
		f.Add(kind, make([]byte, 5))
	}
	f.Fuzz(func(t *testing.T, kind uint16, data []byte) {
		m := mdnetlink.Message{Header: mdnetlink.Header{Type: mdnetlink.HeaderType(kind)}, Data: data}
		if changes := slices.Concat(decodeRoute(m), new(transaction).decode(m)); len(changes) > 1 || slices.Contains(changes, Change{Kind: Lost}) {
			t.Errorf("one message yields %v", changes)
		}
	})
}
