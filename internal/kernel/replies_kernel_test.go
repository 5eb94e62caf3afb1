//go:build kernel

package kernel_test

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
)

// twoUplinks is a node on the VIP network whose default route uses another network, and a client
// behind the VIP network's router.
type twoUplinks struct {
	client, node *netlab.NS
	hop          *lasthop.LastHop
	replies      *routetable.Replies
}

// The node's addresses on the management network.
const managed4, managed6 = "198.51.100.31", "2001:db8:2::31"

func newTwoUplinks(t *testing.T) *twoUplinks {
	t.Helper()
	near, far, management := netlab.NewNetwork(t), netlab.NewNetwork(t), netlab.NewNetwork(t)
	director, router := near.Host("192.0.2.2/24", "2001:db8::2/64"), near.Host("192.0.2.1/24", "2001:db8::1/64")
	far.Attach(router, "eth1", "203.0.113.1/24", "2001:db8:3::1/64")
	router.SetSysctl("ipv4/ip_forward", "1")
	router.SetSysctl("ipv6/conf/all/forwarding", "1")
	n := &twoUplinks{client: far.Host("203.0.113.10/24", "2001:db8:3::10/64"), node: management.Host(managed4+"/24", managed6+"/64")}
	n.client.Gateway("203.0.113.1")
	n.client.Gateway("2001:db8:3::1")
	n.node.SetSysctl("ipv4/conf/all/rp_filter", "1")
	n.node.SetSysctl("ipv4/conf/default/rp_filter", "1")
	near.Attach(n.node, "eth1", nodeAddresses[2][0]+"/24", nodeAddresses[2][1]+"/64")
	// This router has no route to the client, like one that drops packets with foreign sources.
	management.Host("198.51.100.1/24", "2001:db8:2::1/64")
	n.node.Gateway("198.51.100.1")
	n.node.Gateway("2001:db8:2::1")

	ip4, ip6 := podAddresses(2, 5)
	pod := routedPod(t, n.node, "veth-pod", ip4, ip6)
	pod.ServeClientAddr("[::]:8080", "pod")
	prepared := open(t, director)
	prepare(t, prepared, guarded)
	nodes := map[netip.Addr]netip.Addr{}
	text := "address 192.0.2.100 dev dummy-lvs src 192.0.2.2\naddress 2001:db8::100 dev dummy-lvs\nguard 192.0.2.100\nguard 2001:db8::100\n"
	for family, vip := range []string{vip4, vip6} {
		node, service := netip.MustParseAddr(nodeAddresses[2][family]), "TCP "+netip.AddrPortFrom(netip.MustParseAddr(vip), 80).String()
		to := netstate.DeliveryAddress(node)
		nodes[to] = node
		text += fmt.Sprintf("guard %s\nservice %s wrr\ndestination %s %s DR weight 1\n", service, service, service, netip.AddrPortFrom(to, 80))
	}
	if err := prepared.Delivery.SetNodes(t.Context(), nodes); err != nil {
		t.Fatal(err)
	}
	reconcile(t, prepared, kerneltest.Parse(t, text))
	for _, vip := range []string{vip4, vip6} {
		router.Neighbor("eth0", vip, director.MAC("eth0"))
	}
	replies, err := routetable.NewReplies(netns.Options{NetNS: n.node.Path(), StateDir: t.TempDir(), Timeout: timeout})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = replies.Close() })
	n.replies, n.hop = replies, &lasthop.LastHop{NetNS: n.node.FD(), Timeout: timeout}
	return n
}

// forward prepares the node and returns the interfaces that replies leave on.
func (n *twoUplinks) forward(t *testing.T) []string {
	t.Helper()
	hop := lastHop(2, map[string]int{"pod": 5})
	var err error
	hop.Returning, err = n.replies.Prepare(t.Context(), []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24"), netip.MustParsePrefix("2001:db8::/64")})
	if err != nil {
		t.Fatal(err)
	}
	if err := n.hop.Set(t.Context(), hop); err != nil {
		t.Fatal(err)
	}
	return hop.Returning
}

// The administrator adds a source rule for the node's address, as on any multihomed host.
func TestRepliesLeaveOnTheVIPNetwork(t *testing.T) {
	n := newTwoUplinks(t)
	if links := n.forward(t); len(links) > 0 {
		t.Errorf("without a source rule replies leave on %v, want none", links)
	}
	if got := n.node.Sysctl("ipv4/conf/eth1/rp_filter"); got != "2" {
		t.Errorf("rp_filter of eth1 is %s, want 2", got)
	}
	for family, of := range map[int][2]string{
		netlink.FAMILY_V4: {nodeAddresses[2][0], "192.0.2.1"}, netlink.FAMILY_V6: {nodeAddresses[2][1], "2001:db8::1"},
	} {
		fromOwn := netlink.NewRule()
		fromOwn.Family, fromOwn.Priority, fromOwn.Table = family, 100, 100
		fromOwn.Src = single(of[0])
		everywhere := &net.IPNet{IP: make(net.IP, len(fromOwn.Src.IP)), Mask: net.CIDRMask(0, 8*len(fromOwn.Src.IP))}
		if err := n.node.Links().RuleAdd(fromOwn); err != nil {
			t.Fatal(err)
		}
		if err := n.node.Links().RouteAdd(&netlink.Route{
			Dst: everywhere, Gw: net.ParseIP(of[1]), LinkIndex: n.node.Link("eth1").Attrs().Index, Table: 100,
		}); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // Prepare is idempotent.
		if links := n.forward(t); !slices.Equal(links, []string{"eth1"}) {
			t.Errorf("replies leave on %v, want eth1", links)
		}
	}
	for family, address := range families {
		client := map[string]string{"IPv4": "203.0.113.10", "IPv6": "2001:db8:3::10"}[family]
		wantCounts(t, count(t, n.client, "tcp", address, 4), map[string]int{"pod " + client: 4})
	}
	if err := n.replies.Restore(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := n.node.Sysctl("ipv4/conf/eth1/rp_filter"); got != "1" {
		t.Errorf("after Restore, rp_filter of eth1 is %s", got)
	}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		rules, err := n.node.Links().RuleList(family)
		if err != nil {
			t.Fatal(err)
		}
		if i := slices.IndexFunc(rules, func(r netlink.Rule) bool { return r.Mark != 0 }); i >= 0 {
			t.Errorf("after Restore, the rule %v is left", rules[i])
		}
	}
}

// single returns the host network of an address.
func single(text string) *net.IPNet {
	addr := netip.MustParseAddr(text)
	return &net.IPNet{IP: addr.AsSlice(), Mask: net.CIDRMask(addr.BitLen(), addr.BitLen())}
}
