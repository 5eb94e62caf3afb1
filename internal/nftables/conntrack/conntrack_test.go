package conntrack

import (
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// flowMessage encodes a UDP flow from a client to port 53 of a VIP, translated to a pod.
func flowMessage(vip, pod netip.Addr) []byte {
	message := []byte{unix.AF_INET, 0, 0, 0}
	client := []byte{192, 0, 2, 10}
	for direction, ends := range map[int][2][]byte{nl.CTA_TUPLE_ORIG: {client, vip.AsSlice()}, nl.CTA_TUPLE_REPLY: {pod.AsSlice(), client}} {
		tuple := nl.NewRtAttr(unix.NLA_F_NESTED|direction, nil)
		addresses := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_IP, nil)
		addresses.AddRtAttr(nl.CTA_IP_V4_SRC, ends[0])
		addresses.AddRtAttr(nl.CTA_IP_V4_DST, ends[1])
		protocol := tuple.AddRtAttr(unix.NLA_F_NESTED|nl.CTA_TUPLE_PROTO, nil)
		protocol.AddRtAttr(nl.CTA_PROTO_NUM, []byte{unix.IPPROTO_UDP})
		protocol.AddRtAttr(nl.CTA_PROTO_DST_PORT, []byte{0, 53})
		message = append(message, tuple.Serialize()...)
	}
	return message
}

func FuzzParseFlow(f *testing.F) {
	vip, pod := netip.MustParseAddr("192.0.2.100"), netip.MustParseAddr("10.244.1.5")
	message := flowMessage(vip, pod)
	client := netip.MustParseAddr("192.0.2.10")
	want := Flow{
		Protocol: netstate.UDP, Source: netip.AddrPortFrom(client, 0), Destination: netip.AddrPortFrom(vip, 53),
		Client: netip.AddrPortFrom(client, 53), Server: netip.AddrPortFrom(pod, 0),
	}
	if got, ok := parseFlow(message); !ok || got != want {
		f.Errorf("parseFlow = %+v, %t, want %+v", got, ok, want)
	}
	f.Add(message)
	f.Add(message[:4])
	f.Add(message[:len(message)/2])
	f.Fuzz(func(t *testing.T, message []byte) {
		if got, ok := parseFlow(message); ok && (!got.Server.IsValid() || !got.Destination.IsValid()) {
			t.Errorf("a flow without addresses is accepted: %+v", got)
		}
	})
}
