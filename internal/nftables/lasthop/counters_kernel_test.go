//go:build kernel

package lasthop_test

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// The pod is in the host network, so a local client's packets pass both of the counting chains.
func TestCountersCountEachPacketOnce(t *testing.T) {
	for _, tc := range []struct{ vip, node, client, bits string }{
		{"192.0.2.100", "192.0.2.31", "192.0.2.10", "/24"},
		{"2001:db8::100", "2001:db8::31", "2001:db8::10", "/64"},
	} {
		t.Run(tc.vip, func(t *testing.T) {
			must := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			network := netlab.NewNetwork(t)
			node, client := network.Host(tc.node+tc.bits), network.Host(tc.client+tc.bits)
			client.Neighbor("eth0", tc.vip, node.MAC("eth0"))
			vip, pod := netip.AddrPortFrom(netip.MustParseAddr(tc.vip), 53), netip.AddrPortFrom(netip.MustParseAddr(tc.node), 5353)
			node.ServeUDP(pod.String(), "pod")
			service := netstate.ServiceKey{Key: netstate.Key{Addr: vip.Addr()}, Protocol: netstate.UDP, Port: vip.Port()}
			must((&lasthop.LastHop{NetNS: node.FD(), Timeout: time.Minute}).Set(t.Context(), netstate.LastHop{
				Delivered: map[netstate.ServiceKey]netstate.Present{service: {}},
				Services:  map[netstate.ServiceKey]netstate.Backends{service: {Pods: []netstate.Backend{{Addr: pod.Addr(), Port: pod.Port(), Weight: 1}}}},
			}))
			counters := lasthop.Counters{NetNS: node.FD(), Timeout: time.Minute}
			key := func(port uint16) netstate.DestinationKey {
				return netstate.DestinationKey{Service: service, Addr: pod.Addr(), Port: port}
			}
			must(counters.Set([]netstate.DestinationKey{key(5353), key(1)}, nil))
			for _, host := range []*netlab.NS{client, node} {
				for _, address := range []netip.AddrPort{vip, pod} {
					_, err := host.Request("udp", "", address.String())
					must(err)
				}
			}
			must(counters.Set([]netstate.DestinationKey{key(5353), key(2)}, nil))
			all, err := counters.Read()
			must(err)
			flows, err := counters.Connections(nil)
			must(err)
			got := map[uint16][4]uint64{}
			for key, traffic := range all {
				got[key.Port] = [4]uint64{traffic.Connections, traffic.Received.Packets, traffic.Sent.Packets, uint64(flows[key].Inactive)}
			}
			if diff := cmp.Diff(map[uint16][4]uint64{5353: {2, 2, 2, 2}, 2: {}}, got); diff != "" {
				t.Errorf("connections, received, sent and flows by port (-want +got):\n%s", diff)
			}
			must(counters.Remove(t.Context()))
			if all, err := counters.Read(); err != nil || len(all) > 0 {
				t.Errorf("after Remove, got %v, %v", all, err)
			}
		})
	}
}
