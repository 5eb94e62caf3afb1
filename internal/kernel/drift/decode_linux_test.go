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

func TestPodsAndVIPsAttachNoNetwork(t *testing.T) {
	link := func(family byte, kind string) mdnetlink.Message {
		info, _ := mdnetlink.MarshalAttributes([]mdnetlink.Attribute{{Type: unix.IFLA_INFO_KIND, Data: []byte(kind + "\x00")}})
		data, _ := mdnetlink.MarshalAttributes([]mdnetlink.Attribute{{Type: unix.IFLA_LINKINFO, Data: info}})
		header := make([]byte, unix.SizeofIfInfomsg)
		header[0] = family
		return mdnetlink.Message{Header: mdnetlink.Header{Type: unix.RTM_NEWLINK}, Data: slices.Concat(header, data)}
	}
	address := func(family, bits byte) mdnetlink.Message {
		return mdnetlink.Message{Header: mdnetlink.Header{Type: unix.RTM_NEWADDR}, Data: []byte{family, bits, 0, 0}}
	}
	for name, tc := range map[string]struct {
		message mdnetlink.Message
		want    []Change
	}{
		"an adapter":        {link(unix.AF_UNSPEC, ""), []Change{{Kind: Link, Uplink: true}}},
		"a bond":            {link(unix.AF_UNSPEC, "bond"), []Change{{Kind: Link, Uplink: true}}},
		"a pod's interface": {link(unix.AF_UNSPEC, "veth"), []Change{{Kind: Link}}},
		"a bridge's port":   {link(unix.AF_BRIDGE, ""), []Change{{Kind: Link}}},
		"a node's address":  {address(unix.AF_INET, 24), []Change{{Kind: Network}}},
		"a VIP":             {address(unix.AF_INET, 32), nil},
		"an IPv6 address":   {address(unix.AF_INET6, 64), nil},
	} {
		if got := decodeRoute(tc.message); !slices.Equal(got, tc.want) {
			t.Errorf("%s: changes = %#v, want %#v", name, got, tc.want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for _, kind := range []uint16{unix.RTM_DELLINK, unix.RTM_NEWADDR, unix.RTM_DELADDR, unix.RTM_DELROUTE, unix.RTM_DELRULE, unix.RTM_DELNEIGH} {
		f.Add(kind, make([]byte, 5))
	}
	f.Fuzz(func(t *testing.T, kind uint16, data []byte) {
		m := mdnetlink.Message{Header: mdnetlink.Header{Type: mdnetlink.HeaderType(kind)}, Data: data}
		if changes := slices.Concat(decodeRoute(m), new(transaction).decode(m)); len(changes) > 1 || slices.Contains(changes, Change{Kind: Lost}) {
			t.Errorf("one message yields %v", changes)
		}
	})
}
