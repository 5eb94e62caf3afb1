package routetable

import (
	"cmp"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
)

// TracksReplies reports whether all packets from a local pod pass connection tracking in the
// caller's network namespace. That holds behind a veth interface, and behind a bridge with
// br_netfilter. It is false for macvlan and ipvlan, and if the route to the pod cannot be read. An
// empty root means netns.DefaultSysctls.
func TracksReplies(root string, pod netip.Addr) bool {
	routes, err := netlink.RouteGet(pod.AsSlice())
	if err != nil || len(routes) == 0 {
		return false
	}
	link, err := netlink.LinkByIndex(routes[0].LinkIndex)
	if err != nil {
		return false
	}
	if link.Type() != "bridge" {
		return link.Type() == "veth" && hasHostRoute(link, pod)
	}
	setting := "bridge/bridge-nf-call-iptables"
	if pod.Is6() {
		setting = "bridge/bridge-nf-call-ip6tables"
	}
	enabled, err := sysctl.Tree{Root: cmp.Or(root, netns.DefaultSysctls)}.ReadInt(setting)
	return err == nil && enabled != 0
}

// hasHostRoute reports whether the pod has a host route on the link. A veth interface without one is
// the uplink of a node that is itself a container.
func hasHostRoute(link netlink.Link, pod netip.Addr) bool {
	routes, err := netlink.RouteListFiltered(netlink.FAMILY_ALL,
		&netlink.Route{LinkIndex: link.Attrs().Index, Dst: netdev.HostNet(pod)}, netlink.RT_FILTER_OIF|netlink.RT_FILTER_DST)
	return err == nil && len(routes) > 0
}
