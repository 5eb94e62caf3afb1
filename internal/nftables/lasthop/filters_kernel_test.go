//go:build kernel

package lasthop_test

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// The kernel answers a malformed filter like a missing module, and the dump would then be empty.
func TestConntrackFilters(t *testing.T) {
	for _, prefix := range []string{"192.0.2.", "2001:db8::"} {
		own, vip := netip.MustParseAddr(prefix+"2"), netip.MustParseAddr(prefix+"100")
		ns := netlab.New(t)
		for _, addr := range []netip.Addr{own, vip} {
			ns.Address("lo", netip.PrefixFrom(addr, addr.BitLen()).String())
		}
		service := netstate.ServiceKey{Key: netstate.Key{Addr: vip}, Protocol: netstate.UDP, Port: 53}
		setAndWait(t, &lasthop.LastHop{NetNS: ns.FD(), Timeout: time.Minute}, netstate.LastHop{
			Delivered: map[netstate.ServiceKey]netstate.Present{service: {}},
			Services:  map[netstate.ServiceKey]netstate.Backends{service: {Pods: []netstate.Backend{{Addr: own, Port: 5353, Weight: 1}}}},
		})
		if err := ns.Do(func() error {
			socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: own.AsSlice(), Port: 500})
			for _, to := range []netip.AddrPort{netip.AddrPortFrom(vip, 53), netip.AddrPortFrom(vip, 54), netip.AddrPortFrom(own, 53)} {
				if err == nil {
					_, err = socket.WriteToUDPAddrPort(nil, to)
				}
			}
			return errors.Join(err, socket.Close())
		}); err != nil {
			t.Fatal(err)
		}
		toVIP, toPort := conntrack.Filter{Addr: vip}, conntrack.Filter{Addr: vip, Protocol: netstate.UDP, Port: 53}
		toOwnPort := toPort
		toOwnPort.Addr = own
		for _, tc := range []struct {
			filter conntrack.Filter
			want   int
		}{
			{conntrack.Filter{}, 3},
			{conntrack.Filter{DNAT: true}, 1},
			{conntrack.Filter{Addr: vip, Protocol: netstate.TCP}, 0},
			{conntrack.Filter{Addr: own, From: true}, 3},
			{conntrack.Filter{Addr: own, From: true, Protocol: netstate.UDP, Port: 500}, 3},
			{toVIP, 2},
			{toPort, 1},
			{toPort.Union(toOwnPort), 2},
			{toVIP.Union(toOwnPort), 3},
		} {
			got := 0
			if err := (conntrack.Table{NetNS: ns.FD()}).Each(tc.filter, func(conntrack.Flow) { got++ }); err != nil || got != tc.want {
				t.Errorf("%+v selects %d flows with the error %v, want %d", tc.filter, got, err, tc.want)
			}
		}
	}
}
