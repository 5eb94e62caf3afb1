package routetable

import (
	"net/netip"
	"slices"
	"testing"

	mdnetlink "github.com/mdlayher/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"
)

func addressEvent(kind mdnetlink.HeaderType, link uint32, addr string) mdnetlink.Message {
	header := nl.NewIfAddrmsg(unix.AF_INET)
	header.Index = link
	value := nl.NewRtAttr(unix.IFA_ADDRESS, netip.MustParseAddr(addr).AsSlice())
	return mdnetlink.Message{Header: mdnetlink.Header{Type: kind}, Data: slices.Concat(header.Serialize(), value.Serialize())}
}

func TestVIPFilterTracksTheDummyDevice(t *testing.T) {
	const uplink, dummy, vip = 2, 7, "192.0.2.100"
	filter := vipFilter{index: dummy, vips: map[netip.Addr]struct{}{}}
	for _, step := range []struct {
		name  string
		event mdnetlink.Message
		want  bool
	}{
		{"a VIP is added", addressEvent(unix.RTM_NEWADDR, dummy, vip), true},
		{"the uplink gets the VIP", addressEvent(unix.RTM_NEWADDR, uplink, vip), true},
		{"the uplink gets another address", addressEvent(unix.RTM_NEWADDR, uplink, "192.0.2.3"), false},
		{"the VIP is deleted", addressEvent(unix.RTM_DELADDR, dummy, vip), true},
		{"the uplink gets the former VIP", addressEvent(unix.RTM_NEWADDR, uplink, vip), false},
		{"a truncated message", mdnetlink.Message{Header: mdnetlink.Header{Type: unix.RTM_NEWADDR}}, false},
	} {
		if got := filter.matches(step.event); got != step.want {
			t.Errorf("%s: matches() = %t, want %t", step.name, got, step.want)
		}
	}
}
