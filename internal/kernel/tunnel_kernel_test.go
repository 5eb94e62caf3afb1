//go:build kernel

package kernel_test

import (
	"encoding/binary"
	"net"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// remote is a director with a client on its network, and a node with a pod behind a router.
type remote struct {
	client, director, router, node, pod *netlab.NS
	hop                                 *lasthop.LastHop
	tunnels                             *routetable.TunnelEnd
	// far is the node's network, and stateDir holds its tunnel record.
	far      *netlab.Network
	stateDir string
	// directors are the addresses that the node accepts VIPs from.
	directors []netip.Addr
}

// The addresses of the node behind the router.
const remoteNode4, remoteNode6 = "198.51.100.31", "2001:db8:2::31"

// remoteServices are the pod's web, echo and UDP services.
const remoteServices = `
guard 192.0.2.100
guard 2001:db8::100
address 192.0.2.100 dev dummy-lvs src 192.0.2.2
address 2001:db8::100 dev dummy-lvs
guard TCP 192.0.2.100:80
service TCP 192.0.2.100:80 wrr
destination TCP 192.0.2.100:80 198.51.100.31:80 TUN weight 1
guard TCP [2001:db8::100]:80
service TCP [2001:db8::100]:80 wrr
destination TCP [2001:db8::100]:80 [2001:db8:2::31]:80 TUN weight 1
guard TCP 192.0.2.100:7
service TCP 192.0.2.100:7 wrr
destination TCP 192.0.2.100:7 198.51.100.31:7 TUN weight 1
guard TCP [2001:db8::100]:7
service TCP [2001:db8::100]:7 wrr
destination TCP [2001:db8::100]:7 [2001:db8:2::31]:7 TUN weight 1
guard UDP 192.0.2.100:53
service UDP 192.0.2.100:53 wrr
destination UDP 192.0.2.100:53 198.51.100.31:53 TUN weight 1
`

func newRemote(t *testing.T) *remote {
	t.Helper()
	near, far := netlab.NewNetwork(t), netlab.NewNetwork(t)
	r := &remote{
		client: near.Host(client4+"/24", "2001:db8::10/64"), director: near.Host("192.0.2.2/24", "2001:db8::2/64"),
		node: far.Host(remoteNode4+"/24", remoteNode6+"/64"), far: far, stateDir: t.TempDir(),
		directors: []netip.Addr{netip.MustParseAddr(director4), netip.MustParseAddr("2001:db8::2")},
	}
	router := near.Host("192.0.2.1/24", "2001:db8::1/64")
	far.Attach(router, "eth1", "198.51.100.1/24", "2001:db8:2::1/64")
	router.SetSysctl("ipv4/ip_forward", "1")
	router.SetSysctl("ipv6/conf/all/forwarding", "1")
	r.router = router
	for _, host := range []*netlab.NS{r.client, r.director} {
		host.Gateway("192.0.2.1")
		host.Gateway("2001:db8::1")
	}
	r.node.Gateway("198.51.100.1")
	r.node.Gateway("2001:db8:2::1")
	r.node.SetSysctl("ipv4/conf/all/rp_filter", "1")
	r.node.SetSysctl("ipv4/conf/default/rp_filter", "1")

	ip4, ip6 := podAddresses(2, 5)
	r.pod = routedPod(t, r.node, "veth-pod", ip4, ip6)
	r.pod.ServeClientAddr("[::]:8080", "pod")
	r.pod.ServeEcho("[::]:7007")
	r.pod.ServeUDP(ip4+":5353", "pod")

	director := open(t, r.director)
	prepare(t, director, guarded)
	reconcile(t, director, kerneltest.Parse(t, remoteServices))
	// Include the router, so that anything the node sends back would reach the director.
	for _, host := range []*netlab.NS{r.client, router} {
		host.Neighbor("eth0", vip4, r.director.MAC("eth0"))
		host.Neighbor("eth0", vip6, r.director.MAC("eth0"))
	}

	tunnels, err := routetable.NewTunnelEnd(netns.Options{NetNS: r.node.Path(), StateDir: r.stateDir, Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tunnels.Close() })
	r.tunnels, r.hop = tunnels, &lasthop.LastHop{NetNS: r.node.FD(), Timeout: timeout}
	return r
}

// forward enables the tunnels and forwards their traffic to the pod.
func (r *remote) forward(t *testing.T) {
	t.Helper()
	hop := lastHop(2, map[string]int{"pod": 5})
	ip4, _ := podAddresses(2, 5)
	dns := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip4)}, Protocol: netstate.UDP, Port: 53}
	hop.Delivered[dns] = netstate.Present{}
	hop.Services[dns] = netstate.Backends{Pods: []netstate.Backend{{Addr: netip.MustParseAddr(ip4), Port: 5353, Weight: 1}}}
	var err error
	hop.Tunneled, err = r.tunnels.Prepare(t.Context(), []netip.Addr{netip.MustParseAddr(vip4), netip.MustParseAddr(vip6)}, r.directors)
	if err != nil {
		t.Fatal(err)
	}
	want := map[netip.Addr]uint16{netip.MustParseAddr(vip4): 1440, netip.MustParseAddr(vip6): 1400}
	if diff := cmp.Diff(want, hop.Tunneled, cmp.Comparer(func(a, b netip.Addr) bool { return a == b })); diff != "" {
		t.Errorf("MSS (-want +got):\n%s", diff)
	}
	if err := r.hop.Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
}

// The test sends full frames, which the tunnel header makes too large.
func TestPodsBehindARouterAnswer(t *testing.T) {
	r := newRemote(t)
	r.forward(t)
	for family, address := range families {
		client := map[string]string{"IPv4": client4, "IPv6": "2001:db8::10"}[family]
		wantCounts(t, count(t, r.client, "tcp", address, 4), map[string]int{"pod " + client: 4})
	}
	fragments := r.node.Sniff("eth0", isFragment)
	for _, address := range echoAddresses {
		if err := r.client.Connect("tcp", address).EchoMany(1 << 20); err != nil {
			t.Errorf("1 MB to %s and back: %v", address, err)
		}
	}
	if n := fragments(); n > 0 {
		t.Errorf("%d TCP packets were fragmented", n)
	}
	// 28 bytes are headers.
	if answer, err := r.client.RequestUDP(vip4+":53", 1500-28); answer != "pod" {
		t.Errorf("a datagram that fills a frame gets %q, %v", answer, err)
	}
}

// The clients are a process and a pod on the director's node. Replies to the pod take the network
// plugin's route.
func TestPodsOfADirectorReachPodsBehindARouter(t *testing.T) {
	r := newRemote(t)
	r.forward(t)
	ip4, ip6 := podAddresses(0, 9)
	client := routedPod(t, r.director, "veth-client", ip4, ip6)
	masquerade(t, r.director)
	masquerade(t, r.node)
	for _, route := range [][2]string{{ip4 + "/32", "192.0.2.2"}, {ip6 + "/128", "2001:db8::2"}} {
		_, to, err := net.ParseCIDR(route[0])
		if err != nil {
			t.Fatal(err)
		}
		if err := r.router.Links().RouteAdd(&netlink.Route{Dst: to, Gw: net.ParseIP(route[1])}); err != nil {
			t.Fatal(err)
		}
	}
	for name, from := range map[string]*netlab.NS{"a process": r.director, "a pod": client} {
		for family, address := range families {
			source := ""
			if name == "a process" && family == "IPv6" {
				source = "2001:db8::2" // The kernel would select the VIP.
			}
			if answer, err := from.Request("tcp", source, address); err != nil {
				t.Errorf("request from %s over %s: %q, %v", name, family, answer, err)
			}
		}
	}
}

// isFragment matches IPv4 and IPv6 fragments.
func isFragment(frame []byte) bool {
	switch {
	case len(frame) < 54:
		return false
	case binary.BigEndian.Uint16(frame[12:]) == unix.ETH_P_IPV6:
		return frame[20] == unix.IPPROTO_FRAGMENT
	default:
		return binary.BigEndian.Uint16(frame[20:])&0x3fff != 0
	}
}

// The director does not know yet that the pod was deleted. Packets that the node routed back would
// loop.
func TestANodeBehindARouterSendsNothingBack(t *testing.T) {
	r := newRemote(t)
	r.forward(t)
	hop := lastHop(2, nil)
	if err := r.hop.Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
	back := r.director.Sniff("eth0", func(frame []byte) bool {
		return len(frame) > 34 && binary.BigEndian.Uint16(frame[12:]) == unix.ETH_P_IP && [4]byte(frame[30:34]) == netip.MustParseAddr(vip4).As4() &&
			[4]byte(frame[26:30]) == netip.MustParseAddr(client4).As4()
	})
	for _, address := range families {
		if err := r.client.Refused("tcp", address); err != nil {
			t.Error(err)
		}
	}
	// Allow the client's own SYN and one retransmission.
	if n := back(); n > 2 {
		t.Errorf("the director gets %d packets for the VIP", n)
	}
}

// The node has the kernel's fallback device and a network plugin's device.
func TestRestoreUndoesTunnelChanges(t *testing.T) {
	r := newRemote(t)
	r.forward(t)
	if r.node.Link("tunl0").Attrs().Flags&unix.IFF_UP == 0 || r.node.Sysctl("ipv4/conf/tunl0/rp_filter") != "2" {
		t.Fatal("tunl0 is not in use")
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name = "flannel.ipip"
	if err := r.node.Links().LinkAdd(&netlink.Iptun{LinkAttrs: attrs, Local: netip.MustParseAddr(remoteNode4).AsSlice(), Proto: unix.IPPROTO_IPIP}); err != nil {
		t.Fatal(err)
	}
	r.node.Up("flannel.ipip")
	// The plugin's device now receives the packets for the node's address.
	r.forward(t)
	if answer, err := r.client.Request("tcp", "", families["IPv4"]); err != nil {
		t.Errorf("beside a plugin's device: %q, %v", answer, err)
	}
	if err := r.tunnels.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r.node.Link("tunl0").Attrs().Flags&unix.IFF_UP != 0 {
		t.Error("tunl0 stays up")
	}
	if r.node.Link("flannel.ipip").Attrs().Flags&unix.IFF_UP == 0 {
		t.Error("the plugin's device is down")
	}
	for _, device := range []string{"tunl0", "flannel.ipip"} {
		if got := r.node.Sysctl("ipv4/conf/" + device + "/rp_filter"); got != "1" {
			t.Errorf("rp_filter of %s is %s", device, got)
		}
	}
	// A plugin gives tunl0 an address after Prepare.
	r.forward(t)
	r.node.Address("tunl0", "10.244.3.1/32")
	if err := r.tunnels.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if r.node.Link("tunl0").Attrs().Flags&unix.IFF_UP == 0 {
		t.Error("tunl0 is down although a plugin uses it")
	}
}
