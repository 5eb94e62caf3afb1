//go:build kernel

package lasthop_test

import (
	"fmt"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/plan/multus"
)

// multusAddresses are the addresses of a multusSite in one family. Those with a prefix length are on interfaces.
type multusAddresses struct {
	vip, distant, everyone             string
	node, neighbor, net1, podLink, pod string
}

var multusFamilies = map[string]multusAddresses{
	"IPv4": {
		vip: "192.0.2.100", distant: "198.51.100.9", everyone: "0.0.0.0/0",
		node: "192.0.2.2/24", neighbor: "192.0.2.1/24", net1: "192.0.2.77/24", podLink: "10.244.0.1/24", pod: "10.244.0.5/24",
	},
	"IPv6": {
		vip: "2001:db8::100", distant: "2001:db8:9::9", everyone: "::/0",
		node: "2001:db8::2/64", neighbor: "2001:db8::1/64", net1: "2001:db8::77/64", podLink: "fd00:244::1/64", pod: "fd00:244::5/64",
	},
}

func addrOf(prefix string) netip.Addr { return netip.MustParsePrefix(prefix).Addr() }

// multusSite is a node whose pod also has a macvlan interface on the LAN. The neighbor sends the VIP to the node, as a director
// does. It is a client with its address on the LAN, and with a distant one.
type multusSite struct {
	multusAddresses
	nodeNS, neighborNS, podNS *netlab.NS
	hop                       *lasthop.LastHop
}

func newMultusSite(t *testing.T, a multusAddresses) multusSite {
	t.Helper()
	lan, pods := netlab.NewNetwork(t), netlab.NewNetwork(t)
	s := multusSite{multusAddresses: a, nodeNS: lan.Host(a.node), neighborNS: lan.Host(a.neighbor), podNS: pods.Host(a.pod)}
	s.hop = &lasthop.LastHop{NetNS: s.nodeNS.FD(), Timeout: time.Minute}
	pods.Attach(s.nodeNS, "pods", a.podLink)
	s.nodeNS.SetSysctl("ipv4/ip_forward", "1")
	s.nodeNS.SetSysctl("ipv6/conf/all/forwarding", "1")
	s.nodeNS.Gateway(addrOf(a.neighbor).String())
	s.neighborNS.Address("lo", netlink.NewIPNet(net.ParseIP(a.distant)).String())
	s.neighborNS.Neighbor("eth0", a.vip, s.nodeNS.MAC("eth0"))

	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.ParentIndex, attrs.Namespace = "net1", s.nodeNS.Link("eth0").Attrs().Index, netlink.NsFd(s.podNS.FD())
	if err := s.nodeNS.Links().LinkAdd(&netlink.Macvlan{LinkAttrs: attrs, Mode: netlink.MACVLAN_MODE_BRIDGE}); err != nil {
		t.Fatal(err)
	}
	s.podNS.Up("net1")
	s.podNS.Address("net1", a.net1)
	s.podNS.ServeClientAddr("[::]:8080", "pod")
	return s
}

// apply programs port 80 for the interface in an entry of the annotation. Port 81 has the same pod, and the policy Local.
func (s multusSite) apply(t *testing.T, entry string) {
	t.Helper()
	node := multus.Node{Networks: []netip.Prefix{netip.MustParsePrefix(s.node)}, SourceFor: func(pod netip.Addr) (source netip.Addr) {
		if err := s.nodeNS.Do(func() error { source = routetable.SourceFor(pod); return nil }); err != nil {
			t.Fatal(err)
		}
		return source
	}}
	cluster := netstate.ServiceKey{Key: netstate.Key{Addr: netip.MustParseAddr(s.vip)}, Protocol: netstate.TCP, Port: 80}
	local := netstate.ServiceKey{Key: cluster.Key, Protocol: netstate.TCP, Port: 81}
	pods := []netstate.Backend{{Addr: addrOf(s.pod), Port: 8080, Weight: 1}}
	setAndWait(t, s.hop, netstate.LastHop{
		Delivered: map[netstate.ServiceKey]netstate.Present{cluster: {}, local: {}}, Uplinks: []string{"eth0"},
		Services: map[netstate.ServiceKey]netstate.Backends{
			cluster: {Pods: pods, Bypasses: multus.Bypasses("["+entry+"]", addrOf(s.pod), node)}, local: {Pods: pods},
		},
	})
}

// wantSeenAs checks the address that the pod sees for a client.
func (s multusSite) wantSeenAs(t *testing.T, client *netlab.NS, source, port string, want any) {
	t.Helper()
	if got, err := client.Request("tcp", source, net.JoinHostPort(s.vip, port)); err != nil || got != fmt.Sprint("pod ", want) {
		t.Errorf("the client %s gets %q (%v) on port %s, want to be seen as %v", source, got, err, port, want)
	}
}

func (s multusSite) route(t *testing.T, ns *netlab.NS, link, destination, gateway string) {
	t.Helper()
	dst, err := netlink.ParseIPNet(destination)
	if err == nil {
		err = ns.Links().RouteReplace(&netlink.Route{Dst: dst, Gw: net.ParseIP(gateway), LinkIndex: ns.Link(link).Attrs().Index})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestPodWithASecondInterfaceServesAllClients(t *testing.T) {
	for family, a := range multusFamilies {
		t.Run(family, func(t *testing.T) {
			s := newMultusSite(t, a)
			neighbor, node, podLink := addrOf(a.neighbor).String(), addrOf(a.node).String(), addrOf(a.podLink)
			onLAN := fmt.Sprintf(`"ips": [%q]`, addrOf(a.net1))
			s.route(t, s.podNS, "eth0", a.everyone, podLink.String())

			s.apply(t, "")
			s.wantSeenAs(t, s.neighborNS, a.distant, "80", a.distant)
			if _, err := s.neighborNS.ConnectFrom(0, "tcp", net.JoinHostPort(a.vip, "80"), time.Second); err == nil {
				t.Fatal("a client on the LAN is served without masquerading, so the pod does not use its second interface")
			}

			s.apply(t, "{"+onLAN+"}")
			s.wantSeenAs(t, s.neighborNS, neighbor, "80", podLink)
			s.wantSeenAs(t, s.nodeNS, node, "80", podLink)
			s.wantSeenAs(t, s.neighborNS, a.distant, "80", a.distant)

			s.route(t, s.podNS, "net1", a.everyone, neighbor)
			s.apply(t, fmt.Sprintf(`{%s, "gateway": [%q]}`, onLAN, neighbor))
			s.wantSeenAs(t, s.neighborNS, neighbor, "80", podLink)
			s.wantSeenAs(t, s.nodeNS, node, "80", podLink)
			s.wantSeenAs(t, s.neighborNS, a.distant, "80", podLink)

			// The pod now routes its replies itself, as it must with the policy Local.
			s.route(t, s.podNS, "eth0", a.everyone, podLink.String())
			s.wantSeenAs(t, s.neighborNS, a.distant, "81", a.distant)
		})
	}
}

// Calico gives the node's end of a pod's link no address.
func TestPodWithASecondInterfaceIsServedOverALinkWithoutAddress(t *testing.T) {
	for family, a := range multusFamilies {
		t.Run(family, func(t *testing.T) {
			s := newMultusSite(t, a)
			s.nodeNS.DeleteAddress("pods", a.podLink)
			s.route(t, s.nodeNS, "pods", netip.MustParsePrefix(a.pod).Masked().String(), "")
			s.route(t, s.podNS, "eth0", a.everyone, addrOf(a.podLink).String())
			s.podNS.Neighbor("eth0", addrOf(a.podLink).String(), s.nodeNS.MAC("pods"))
			s.nodeNS.Neighbor("pods", addrOf(a.pod).String(), s.podNS.MAC("eth0"))

			s.apply(t, fmt.Sprintf(`{"ips": [%q]}`, addrOf(a.net1)))
			standIn := netstate.DeliveryAddress(addrOf(a.node))
			s.wantSeenAs(t, s.neighborNS, addrOf(a.neighbor).String(), "80", standIn)
			s.wantSeenAs(t, s.nodeNS, addrOf(a.node).String(), "80", standIn)
			s.wantSeenAs(t, s.neighborNS, a.distant, "80", a.distant)

			// Multus also reports a default route that comes after the one of the pod network, and so is not used.
			s.apply(t, fmt.Sprintf(`{"ips": [%q], "gateway": ["<nil>"]}`, addrOf(a.net1)))
			s.wantSeenAs(t, s.neighborNS, addrOf(a.neighbor).String(), "80", standIn)
			s.wantSeenAs(t, s.neighborNS, a.distant, "80", standIn)
		})
	}
}
