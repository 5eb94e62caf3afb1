//go:build kernel

package probe

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

func TestRemoteProbeFindsTheRules(t *testing.T) {
	network := netlab.NewNetwork(t)
	director := network.Host("192.0.2.1/24", "2001:db8::1/64")
	node := network.Host("192.0.2.2/24", "2001:db8::2/64")
	expect := func(want hosts.Delivery) {
		t.Helper()
		for _, address := range []string{"192.0.2.2:7960", "[2001:db8::2]:7960"} {
			if err := director.Refused("tcp", address); err != nil {
				t.Errorf("an ordinary connection to %s: %v", address, err)
			}
			var got hosts.Delivery
			err := director.Do(func() error {
				got = RemoteDelivery(netip.MustParseAddrPort(address))
				return nil
			})
			if err != nil || got != want {
				t.Errorf("RemoteDelivery(%s) = %d, %v, want %d", address, got, err, want)
			}
		}
	}
	expect(hosts.RulesMissing)
	addRules(t, node)
	expect(hosts.RulesPresent)
}

func addRules(t *testing.T, node *netlab.NS) {
	t.Helper()
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr("192.0.2.100")}, Protocol: netstate.TCP, Port: 80}
	hop := &lasthop.LastHop{NetNS: node.FD(), Timeout: time.Minute}
	must(t, hop.Set(t.Context(), netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{service: {}}}))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// A probe that followed the source-based route would report the router's state instead of the node's.
func TestProbeIgnoresSourceBasedRoutes(t *testing.T) {
	for _, format := range []string{"192.0.2.%d/24", "2001:db8::%d/64"} {
		address := func(n int) netip.Prefix { return netip.MustParsePrefix(fmt.Sprintf(format, n)) }
		for _, tc := range []struct {
			name        string
			withLAN     bool
			hostOfRules int
			want        hosts.Delivery
		}{
			{"the LAN and a default route", true, 2, hosts.RulesPresent},
			{"only a default route", false, 2, hosts.RulesPresent},
			{"only the router has rules", true, 3, hosts.RulesMissing},
		} {
			t.Run(address(1).Addr().String()+" "+tc.name, func(t *testing.T) {
				const director, node, router = 1, 2, 3
				network := netlab.NewNetwork(t)
				hosts := map[int]*netlab.NS{}
				for _, n := range []int{director, node, router} {
					hosts[n] = network.Host(address(n).String())
					hosts[n].SetSysctl("ipv4/ip_forward", "1")
					hosts[n].SetSysctl("ipv4/conf/all/rp_filter", "1")
					hosts[n].SetSysctl("ipv6/conf/all/forwarding", "1")
				}
				for _, n := range []int{director, node} {
					routeBySource(t, hosts[n], address(n), address(router).Addr(), tc.withLAN)
				}
				via := address(node).Addr()
				to := netip.AddrPortFrom(netstate.DeliveryAddress(via), netstate.DeliveryProbePort)
				must(t, hosts[director].Links().RouteAdd(&netlink.Route{Dst: netdev.HostNet(to.Addr()), Gw: via.AsSlice()}))
				addRules(t, hosts[tc.hostOfRules])
				must(t, hosts[director].Ping(via.String()))
				must(t, hosts[director].Do(func() error {
					if got := Delivery(to, false); got != tc.want {
						t.Errorf("Delivery(%s) = %d, want %d", to, got, tc.want)
					}
					return nil
				}))
			})
		}
	}
}

// routeBySource gives packets from a host's own address a separate routing table.
func routeBySource(t *testing.T, host *netlab.NS, own netip.Prefix, router netip.Addr, withLAN bool) {
	t.Helper()
	rule := netlink.NewRule()
	rule.Table = 100
	rule.Src = netdev.HostNet(own.Addr())
	must(t, host.Links().RuleAdd(rule))
	must(t, host.Links().RouteAdd(&netlink.Route{Table: rule.Table, Gw: router.AsSlice()}))
	if withLAN {
		lan, err := netlink.ParseIPNet(own.Masked().String())
		must(t, err)
		must(t, host.Links().RouteAdd(&netlink.Route{Table: rule.Table, Dst: lan, LinkIndex: host.Link("eth0").Attrs().Index}))
	}
}
