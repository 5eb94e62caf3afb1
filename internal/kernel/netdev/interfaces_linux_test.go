package netdev

import (
	"net"
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

func TestInterfacesBesideTheAnnouncementInterface(t *testing.T) {
	node := []struct {
		name, kind, master, parent, address, route string
		want                                       bool
	}{
		{name: "eth0", kind: "device", address: "192.0.2.2/24"},
		{name: "same-network", kind: "device", address: "192.0.2.3/24", want: true},
		{name: "other-network", kind: "device", address: "198.51.100.2/24"},
		{name: "spare", kind: "device", want: true},
		{name: "only-ipv6", kind: "device", address: "2001:db8::2/64", want: true},
		{name: "without-lease", kind: "device", address: "169.254.3.4/16", route: "169.254.0.0/16", want: true},
		{name: "unnumbered", kind: "device", route: "203.0.113.1/32"},
		{name: "link-route", kind: "device", route: "192.0.2.0/24", want: true},
		{name: "bond-port", kind: "device", master: "bond0"},
		{name: "bond0", kind: "bond", want: true},
		{name: "bond0.5", kind: "vlan", parent: "bond0", want: true},
		{name: "bond0.6", kind: "vlan", parent: "bond0", master: "br6"},
		{name: "br6", kind: "bridge", want: true},
		{name: "shim", kind: "macvlan", parent: "eth0", address: "192.0.2.4/32", want: true},
		{name: "container-uplink", kind: "veth", address: "192.0.2.5/24", want: true},
		{name: "bridged-pod", kind: "veth", master: "pod-bridge"},
		{name: "pod-bridge", kind: "bridge"},
		{name: "pod-subnet", kind: "bridge", address: "192.0.2.129/28"},
		{name: "pod-gateway", kind: "veth", address: "192.0.2.145/32"},
		{name: "routed-pod", kind: "veth", route: "192.0.2.146/32"},
		{name: "new-pod", kind: "veth"},
		{name: "kube-ipvs0", kind: "dummy", address: "192.0.2.100/24"},
		{name: "lo", kind: "device"},
	}
	indexes := map[string]int{}
	for i, l := range node {
		indexes[l.name] = i + 1
	}
	var links []netlink.Link
	var routes []netlink.Route
	var want []int
	addresses := map[int][]netip.Prefix{}
	for _, l := range node {
		attrs := netlink.LinkAttrs{
			Index: indexes[l.name], Name: l.name, MasterIndex: indexes[l.master], ParentIndex: indexes[l.parent], NetNsID: -1, EncapType: "ether",
		}
		if l.kind == "dummy" {
			attrs.RawFlags = unix.IFF_NOARP
		} else if l.name == "lo" {
			attrs.EncapType = "loopback"
		}
		links = append(links, &netlink.GenericLink{LinkAttrs: attrs, LinkType: l.kind})
		if l.address != "" {
			addresses[attrs.Index] = []netip.Prefix{netip.MustParsePrefix(l.address)}
		}
		if _, dst, err := net.ParseCIDR(l.route); err == nil {
			routes = append(routes, netlink.Route{LinkIndex: attrs.Index, Dst: dst})
		}
		if l.want {
			want = append(want, attrs.Index)
		}
	}
	all := describe(links, addresses, routes)
	got, complete := all.Beside([]string{"eth0"})
	if diff := cmp.Diff(want, got); diff != "" || !complete {
		t.Errorf("complete = %t; indexes, from 1 (-want +got):\n%s", complete, diff)
	}
	if got, complete := all.Beside([]string{"eth0", "spare"}); complete || slices.Contains(got, indexes["spare"]) {
		t.Errorf("with an announcement interface that has no address, Beside() = %v, %t", got, complete)
	}
}
