//go:build kernel

package modules

import (
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// twoPods forwards port 80 with persistence and source ranges, and port 81 without, to two ports of the node.
func twoPods(node netip.Addr) netstate.LastHop {
	pods := []netstate.Backend{{Addr: node, Port: 8080, Weight: 1}, {Addr: node, Port: 8081, Weight: 1}}
	other := webService
	other.Port = 81
	return netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{webService: {}, other: {}},
		Services: map[netstate.ServiceKey]netstate.Backends{
			webService: {Pods: pods, Persistence: time.Minute, PersistencePrefix: 32, Refused: []netstate.ClientRange{refused + "-" + refused}},
			other:      {Pods: pods},
		},
	}
}

func TestANodeForwardsToItsPodsWithoutAnOptionalModule(t *testing.T) {
	for _, module := range []string{"nft_hash", "nft_numgen", "nft_masq", "nft_fib_inet", "nft_reject_inet"} {
		t.Run(module, func(t *testing.T) {
			block(t, module)
			l := newLab(t)
			node := l.network.Host("192.0.2.31/24")
			node.ServeTCP(":8080", "first")
			node.ServeTCP(":8081", "second")
			l.client.Neighbor("eth0", vip, node.MAC("eth0"))
			hop := &lasthop.LastHop{NetNS: node.FD(), Timeout: timeout}
			if err := hop.Set(t.Context(), twoPods(netip.MustParseAddr("192.0.2.31"))); err != nil {
				t.Fatal(err)
			}
			l.wantWeb(true, false)
			if _, err := l.client.Request("tcp", "", vip+":81"); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestANodeReportsAMissingRequiredModule(t *testing.T) {
	for _, module := range []string{"nft_nat", "nf_tables"} {
		t.Run(module, func(t *testing.T) {
			block(t, module)
			hop := &lasthop.LastHop{NetNS: netlab.New(t).FD(), Timeout: timeout}
			if err := hop.Set(t.Context(), twoPods(netip.MustParseAddr("192.0.2.31"))); err == nil || !strings.Contains(err.Error(), module) {
				t.Errorf("Set = %v, want an error that names the module", err)
			}
		})
	}
}

func TestIPv4TunnelsOpenWithoutTheModuleForIPv6(t *testing.T) {
	block(t, "ip6_tunnel")
	node := netlab.NewNetwork(t).Host("192.0.2.31/24", "2001:db8::31/64")
	tunnels, err := routetable.NewTunnelEnd(netns.Options{NetNS: node.Path(), StateDir: t.TempDir(), Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tunnels.Close() })
	sizes, err := tunnels.Prepare(t.Context(), []netip.Addr{key.Addr, netip.MustParseAddr("2001:db8::100")}, nil)
	if module, _ := errors.AsType[kmod.Missing](err); module.Name != "ip6_tunnel" || len(sizes) != 1 || sizes[key.Addr] == 0 {
		t.Errorf("Prepare = %v, %v, want a size for IPv4 and the module for IPv6", sizes, err)
	}
}
