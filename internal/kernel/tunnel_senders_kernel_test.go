//go:build kernel

package kernel_test

import (
	"net"
	"net/netip"
	"testing"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// The addresses of a host on the node's network that is not a director.
const sender4, sender6 = "198.51.100.66", "2001:db8:2::66"

// tunnelSender adds that host. It tunnels packets for the VIPs and the pod to the node, as a
// network plugin on another node would. Replies return without a tunnel.
func (r *remote) tunnelSender(t *testing.T) *netlab.NS {
	t.Helper()
	host := r.far.Host(sender4+"/24", sender6+"/64")
	host.SetSysctl("ipv4/conf/all/rp_filter", "0")
	host.SetSysctl("ipv4/conf/eth0/rp_filter", "0")
	four, six := netlink.NewLinkAttrs(), netlink.NewLinkAttrs()
	four.Name, six.Name = "to-node4", "to-node6"
	for _, tunnel := range []netlink.Link{
		&netlink.Iptun{LinkAttrs: four, Local: net.ParseIP(sender4), Remote: net.ParseIP(remoteNode4), Proto: unix.IPPROTO_IPIP, PMtuDisc: 1},
		&netlink.Ip6tnl{LinkAttrs: six, Local: net.ParseIP(sender6), Remote: net.ParseIP(remoteNode6), Proto: unix.IPPROTO_IPV6, Ttl: 64},
	} {
		if err := host.Links().LinkAdd(tunnel); err != nil {
			t.Fatal(err)
		}
		host.Up(tunnel.Attrs().Name)
	}
	ip4, ip6 := podAddresses(2, 5)
	for prefix, device := range map[string]string{vip4 + "/32": four.Name, ip4 + "/32": four.Name, vip6 + "/128": six.Name, ip6 + "/128": six.Name} {
		onLink(t, host, device, prefix)
	}
	return host
}

// wantThroughTunnels checks whether the host gets answers from the VIPs, and from the pod's own addresses.
func wantThroughTunnels(t *testing.T, host *netlab.NS, fromVIPs, fromPod bool) {
	t.Helper()
	ip4, ip6 := podAddresses(2, 5)
	wantAnswers(t, host, vip4+":80", map[string]bool{sender4: fromVIPs})
	wantAnswers(t, host, "["+vip6+"]:80", map[string]bool{sender6: fromVIPs})
	wantAnswers(t, host, ip4+":8080", map[string]bool{sender4: fromPod})
	wantAnswers(t, host, "["+ip6+"]:8080", map[string]bool{sender6: fromPod})
}

func (r *remote) wantClientAnswered(t *testing.T) {
	t.Helper()
	for _, address := range families {
		wantAnswers(t, r.client, address, map[string]bool{"": true})
	}
}

func TestATunnelDeviceOfTheAgentAcceptsOnlyVIPsFromDirectors(t *testing.T) {
	r := newRemote(t)
	host := r.tunnelSender(t)
	r.forward(t)
	r.wantClientAnswered(t)
	wantThroughTunnels(t, host, false, false)

	// The host becomes a director.
	r.directors = append(r.directors, netip.MustParseAddr(sender4), netip.MustParseAddr(sender6))
	r.forward(t)
	wantThroughTunnels(t, host, true, false)

	// An empty list keeps the previous directors.
	r.directors = nil
	r.forward(t)
	r.wantClientAnswered(t)

	if err := r.tunnels.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := dialNFT(t, r.node).ListTableOfFamily("lvs-operator-tunnels", nftables.TableFamilyINet); err == nil {
		t.Error("the filter's table is left behind")
	}
}

func TestATunnelDeviceOfANetworkPluginKeepsItsOtherTraffic(t *testing.T) {
	for name, pluginIsFirst := range map[string]bool{"the plugin set it up": true, "the plugin came later": false} {
		t.Run(name, func(t *testing.T) {
			r := newRemote(t)
			host := r.tunnelSender(t)
			if pluginIsFirst {
				r.node.Up("tunl0")
				r.node.Up("ip6tnl0")
			} else {
				r.forward(t)
				r.node.Address("tunl0", "10.244.3.1/32")
				r.node.Address("ip6tnl0", "fd00:10:244::3:1/128")
			}
			r.forward(t)
			r.wantClientAnswered(t)
			wantThroughTunnels(t, host, false, true)
		})
	}
}
