//go:build kernel

package kernel_test

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// cluster is three nodes with routed pods on port 8080: two directors with one pod each, and a
// worker with two.
type cluster struct {
	t       *testing.T
	network *netlab.Network
	client  *netlab.NS
	nodes   [3]*netlab.NS
	kernels [2]*kernel.Client
	hops    [3]*lasthop.LastHop
	// pods are d1, d2, w1 and w2.
	pods map[string]*netlab.NS
}

// nodeAddresses are the IPv4 and IPv6 address of each node.
var nodeAddresses = [3][2]string{{"192.0.2.2", "2001:db8::2"}, {"192.0.2.3", "2001:db8::3"}, {"192.0.2.31", "2001:db8::31"}}

// podsOf maps the pods of each node to the last number of their addresses.
var podsOf = [3]map[string]int{{"d1": 5}, {"d2": 5}, {"w1": 5, "w2": 6}}

func podAddresses(node, number int) (ip4, ip6 string) {
	return fmt.Sprintf("10.244.%d.%d", node+1, number), fmt.Sprintf("fd00:10:244::%d:%d", node+1, number)
}

func newCluster(t *testing.T) *cluster {
	t.Helper()
	c := &cluster{t: t, network: netlab.NewNetwork(t), pods: map[string]*netlab.NS{}}
	c.client = c.network.Host(client4+"/24", "2001:db8::10/64")
	for i, addresses := range nodeAddresses {
		node := c.network.Host(addresses[0]+"/24", addresses[1]+"/64")
		// Many distributions enable strict filtering.
		node.SetSysctl("ipv4/conf/all/rp_filter", "1")
		node.SetSysctl("ipv4/conf/default/rp_filter", "1")
		c.nodes[i] = node
		for name, number := range podsOf[i] {
			ip4, ip6 := podAddresses(i, number)
			pod := routedPod(t, node, "veth-"+name, ip4, ip6)
			pod.ServeClientAddr("[::]:8080", name)
			pod.ServeEcho("[::]:7007")
			c.pods[name] = pod
		}
		masquerade(t, node)
		c.hops[i] = &lasthop.LastHop{NetNS: node.FD(), Timeout: timeout}
		c.deliver(i, podsOf[i])
	}
	for i := range c.kernels {
		c.kernels[i] = open(t, c.nodes[i])
		prepare(t, c.kernels[i], guarded)
		if err := c.kernels[i].Guard.SetDirectors(t.Context(), []net.HardwareAddr{c.nodes[1-i].MAC("eth0")}); err != nil {
			t.Fatal(err)
		}
		nodes := map[netip.Addr]netip.Addr{}
		for _, addresses := range nodeAddresses {
			for _, text := range addresses {
				node := netip.MustParseAddr(text)
				nodes[netstate.DeliveryAddress(node)] = node
			}
		}
		if err := c.kernels[i].Delivery.SetNodes(t.Context(), nodes); err != nil {
			t.Fatal(err)
		}
		reconcile(t, c.kernels[i], kerneltest.Parse(t, c.services(i)))
	}
	c.activate(0)
	return c
}

// activate makes the client and the worker send to a director.
func (c *cluster) activate(i int) {
	for _, client := range []*netlab.NS{c.client, c.nodes[2]} {
		client.Neighbor("eth0", vip4, c.nodes[i].MAC("eth0"))
		client.Neighbor("eth0", vip6, c.nodes[i].MAC("eth0"))
	}
}

// ports maps service ports to pod ports.
var ports = map[uint16]uint16{80: 8080, 7: 7007}

// services returns a director's state: one destination per node, weighted by its number of pods.
func (c *cluster) services(director int) string {
	text := "address 192.0.2.100 dev dummy-lvs src " + nodeAddresses[director][0] + "\naddress 2001:db8::100 dev dummy-lvs\n" +
		"guard 192.0.2.100\nguard 2001:db8::100\n"
	for port := range ports {
		for family, vip := range []string{vip4, vip6} {
			service := "TCP " + netip.AddrPortFrom(netip.MustParseAddr(vip), port).String()
			text += "guard " + service + "\nservice " + service + " wrr\n"
			for i, addresses := range nodeAddresses {
				to := netstate.DeliveryAddress(netip.MustParseAddr(addresses[family]))
				text += fmt.Sprintf("destination %s %s DR weight %d\n", service, netip.AddrPortFrom(to, port), len(podsOf[i]))
			}
		}
	}
	return text
}

// deliver makes a node forward to these pods.
func (c *cluster) deliver(node int, pods map[string]int) {
	c.t.Helper()
	if err := c.hops[node].Set(c.t.Context(), lastHop(node, pods)); err != nil {
		c.t.Fatal(err)
	}
	awaitCleanup(c.hops[node])
}

func awaitCleanup(hop *lasthop.LastHop) {
	for hop.Flows().Running() {
		time.Sleep(time.Millisecond)
	}
}

func lastHop(node int, pods map[string]int) netstate.LastHop {
	hop := netstate.LastHop{Delivered: map[netstate.ServiceKey]netstate.Present{}, Services: map[netstate.ServiceKey]netstate.Backends{}}
	for port, target := range ports {
		for family, vip := range []string{vip4, vip6} {
			service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip)}, Protocol: netstate.TCP, Port: port}
			hop.Delivered[service] = netstate.Present{}
			var backends netstate.Backends
			for _, number := range pods {
				ip4, ip6 := podAddresses(node, number)
				backends.Pods = append(backends.Pods, netstate.Backend{
					Addr: netip.MustParseAddr([]string{ip4, ip6}[family]), Port: target, Weight: 1,
				})
			}
			if len(pods) > 0 {
				hop.Services[service] = backends
			}
		}
	}
	return hop
}

// Each director is active in turn. Pods get an equal share whatever their node, and see the
// client's address.
func TestPodsOfEveryNodeAnswerThroughTheirNodes(t *testing.T) {
	c := newCluster(t)
	dropped := []func() uint64{dropInvalid(t, c.nodes[0]), dropInvalid(t, c.nodes[1]), dropInvalid(t, c.nodes[2])}
	for active := range c.kernels {
		c.activate(active)
		for family, address := range families {
			client := map[string]string{"IPv4": client4, "IPv6": "2001:db8::10"}[family]
			want := map[string]int{}
			for name := range c.pods {
				want[name+" "+client] = 4
			}
			t.Run(fmt.Sprintf("%s by director %d", family, active+1), func(t *testing.T) {
				wantCounts(t, count(t, c.client, "tcp", address, 16), want)
			})
		}
	}
	for i, of := range dropped {
		if n := of(); n > 0 {
			t.Errorf("a firewall that drops INVALID dropped %d packets on node %d", n, i+1)
		}
	}
}

// The clients are processes and pods of each node, including pods that are real servers.
func TestEveryClientOnANodeReachesTheVIP(t *testing.T) {
	c := newCluster(t)
	clients := map[string]*netlab.NS{"a process of director 1": c.nodes[0], "a process of director 2": c.nodes[1], "a process of the worker": c.nodes[2]}
	for i, node := range c.nodes {
		ip4, ip6 := podAddresses(i, 9)
		clients[fmt.Sprintf("a pod of node %d", i+1)] = routedPod(t, node, "veth-client", ip4, ip6)
	}
	for name, pod := range c.pods {
		clients["the real server "+name] = pod
	}
	for active := range c.kernels {
		c.activate(active)
		for name, client := range clients {
			for family, address := range families {
				for range 3 {
					if _, err := client.Request("tcp", "", address); err != nil {
						t.Errorf("request from %s over %s while director %d is active: %v", name, family, active+1, err)
						break
					}
				}
			}
		}
	}
	// Clients on a node without pods reach the pods of other nodes.
	for i := range c.nodes {
		c.deliver(i, nil)
		for name, client := range clients {
			if !strings.HasSuffix(name, fmt.Sprintf("node %d", i+1)) && client != c.nodes[i] {
				continue
			}
			for d, k := range c.kernels {
				state := kerneltest.Parse(t, c.services(d))
				for key := range state.Destinations {
					if key.Addr == netstate.DeliveryAddress(netip.MustParseAddr(nodeAddresses[i][0])) || key.Addr == netstate.DeliveryAddress(netip.MustParseAddr(nodeAddresses[i][1])) {
						delete(state.Destinations, key)
					}
				}
				reconcile(t, k, state)
			}
			for family, address := range families {
				if _, err := client.Request("tcp", "", address); err != nil {
					t.Errorf("request from %s over %s, on a node without pods: %v", name, family, err)
				}
			}
		}
		c.deliver(i, podsOf[i])
	}
}

// There are connections to the pods of every node. Connection sync is off, so they depend on the
// relay.
func TestOpenConnectionsOutliveAHandoverBetweenDirectors(t *testing.T) {
	newCluster(t).wantHandoversUnnoticed()
}

func (c *cluster) wantHandoversUnnoticed() {
	t := c.t
	for i, k := range c.kernels {
		from := nodeAddresses[1-i]
		relay := guard.Relay{Interface: "eth0", To: both(from[0], from[1]), Directors: []net.HardwareAddr{c.nodes[1-i].MAC("eth0")}}
		if err := k.Guard.SetRelay(t.Context(), relay); err != nil {
			t.Fatal(err)
		}
	}
	var open []*netlab.Conn
	connect := func() {
		for _, address := range echoAddresses {
			for range len(c.pods) {
				conn := c.client.Connect("tcp", address)
				conn.Echo("hello")
				open = append(open, conn)
			}
		}
	}
	connect()
	for _, active := range []int{1, 0} {
		c.activate(active)
		for i, conn := range open {
			if _, err := conn.Try("still there"); err != nil {
				t.Errorf("connection %d of %d after director %d took over: %v", i+1, len(open), active+1, err)
			}
		}
		connect()
	}
}

// The director does not know yet that the node's pods were deleted.
func TestANodeWithoutPodsSendsNothingBack(t *testing.T) {
	c := newCluster(t)
	open := c.client.Connect("tcp", vip4+":7")
	open.Echo("hello")
	for i := range c.nodes {
		c.deliver(i, nil)
	}
	director, client, vip := c.nodes[0].MAC("eth0"), c.client.MAC("eth0"), netip.MustParseAddr(vip4).AsSlice()
	back := c.nodes[0].Sniff("eth0", func(frame []byte) bool {
		return len(frame) > 34 && bytes.Equal(frame[:6], director) && !bytes.Equal(frame[6:12], client) && bytes.Equal(frame[30:34], vip)
	})
	for _, address := range families {
		for range 4 {
			if err := c.client.Refused("tcp", address); err != nil {
				t.Error(err)
			}
		}
	}
	if n := back(); n > 0 {
		t.Errorf("the director gets %d packets for the VIP back", n)
	}
	if answer := open.Echo("I am not new"); answer != "I am not new" {
		t.Errorf("an existing connection echoed %q", answer)
	}
}

// One pod of each node is marked as failed, but still responds.
func TestConnectionsToAFailedPodAreReset(t *testing.T) {
	c := newCluster(t)
	var open []*netlab.Conn
	for _, address := range echoAddresses {
		for range len(c.pods) {
			conn := c.client.Connect("tcp", address)
			conn.Echo("hello")
			open = append(open, conn)
		}
	}
	for i, node := range podsOf {
		hop := lastHop(i, node)
		for service, backends := range hop.Services {
			backends.Failed = []netip.Addr{failing(i, service.Key.Addr)}
			hop.Services[service] = backends
		}
		if err := c.hops[i].Set(t.Context(), hop); err != nil {
			t.Fatal(err)
		}
		awaitCleanup(c.hops[i])
	}
	live := 0
	for _, conn := range open {
		if _, err := conn.Try("still there"); err == nil {
			live++
		} else if !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("a connection to a failed pod ended with %v, want a reset", err)
		}
	}
	// The worker's other pod has not failed.
	if want := len(echoAddresses); live != want {
		t.Errorf("%d of %d connections survived, want %d", live, len(open), want)
	}
}

// failing returns the address of a node's pod number 5, in the family of vip.
func failing(node int, vip netip.Addr) netip.Addr {
	ip4, ip6 := podAddresses(node, 5)
	if vip.Is4() {
		return netip.MustParseAddr(ip4)
	}
	return netip.MustParseAddr(ip6)
}

// The test simulates udev with MACAddressPolicy=persistent, and systemd-networkd with a catch-all
// .network file, which deletes foreign addresses and all routes but the kernel's.
func TestDevicesAndRoutesSurviveUdevAndNetworkd(t *testing.T) {
	c := newCluster(t)
	links := c.nodes[0].Links()
	for i, name := range []string{netstate.OwnPodsLink, netstate.OwnPodsEnd} {
		if err := links.LinkSetHardwareAddr(c.nodes[0].Link(name), net.HardwareAddr{0x5e, 0x11, 0x22, 0x33, 0x44, byte(i)}); err != nil {
			t.Fatal(err)
		}
		for _, addr := range c.nodes[0].Addresses(name, netlink.FAMILY_V4) {
			if err := links.AddrDel(c.nodes[0].Link(name), &addr); err != nil {
				t.Fatal(err)
			}
		}
	}
	const kernels = 2 // RTPROT_KERNEL
	for _, name := range []string{"eth0", netstate.OwnPodsLink, netstate.OwnPodsEnd} {
		for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
			routes, err := netlab.Dump(func() ([]netlink.Route, error) { return links.RouteList(c.nodes[0].Link(name), family) })
			if err != nil {
				t.Fatal(err)
			}
			for _, route := range routes {
				if route.Protocol == kernels {
					continue
				}
				if err := links.RouteDel(&route); err != nil {
					t.Fatalf("deleting %s: %v", route, err)
				}
			}
		}
	}
	prepare(t, c.kernels[0], guarded) // as the audit does
	for family, address := range families {
		if got := count(t, c.client, "tcp", address, 8); len(got) != len(c.pods) {
			t.Errorf("over %s the pods %v answer, want all %d", family, got, len(c.pods))
		}
	}
}

// The client always sends from the same port.
func TestAUDPClientLeavesADeletedPod(t *testing.T) {
	network := netlab.NewNetwork(t)
	client, node := network.Host(client4+"/24"), network.Host("192.0.2.31/24")
	client.Neighbor("eth0", vip4, node.MAC("eth0"))
	service := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(vip4)}, Protocol: netstate.UDP, Port: 53}
	hop := &lasthop.LastHop{NetNS: node.FD(), Timeout: timeout}
	forwardTo := func(ip4 string) {
		t.Helper()
		if err := hop.Set(t.Context(), netstate.LastHop{
			Delivered: map[netstate.ServiceKey]netstate.Present{service: {}},
			Services: map[netstate.ServiceKey]netstate.Backends{
				service: {Pods: []netstate.Backend{{Addr: netip.MustParseAddr(ip4), Port: 5353, Weight: 1}}},
			},
		}); err != nil {
			t.Fatal(err)
		}
		awaitCleanup(hop)
	}
	for i, name := range []string{"old", "new"} {
		ip4, ip6 := podAddresses(2, i+5)
		routedPod(t, node, "veth-"+name, ip4, ip6).ServeUDP(ip4+":5353", name)
	}
	old, _ := podAddresses(2, 5)
	forwardTo(old)
	conn, err := client.ConnectFrom(5140, "udp", vip4+":53", timeout)
	if err != nil {
		t.Fatal(err)
	}
	if answer := conn.Echo("who"); answer != "old" {
		t.Fatalf("%q answers, want the old pod", answer)
	}
	replacement, _ := podAddresses(2, 6)
	forwardTo(replacement)
	if answer := conn.Echo("who"); answer != "new" {
		t.Errorf("%q answers after the old pod was deleted", answer)
	}
}
