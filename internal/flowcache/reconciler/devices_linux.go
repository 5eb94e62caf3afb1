package reconciler

import (
	"context"
	"errors"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// topology is the observed state from which the cache's devices follow.
type topology struct {
	devices map[int]netlink.Link
	// networks holds the devices with a link route to more than one address.
	networks map[int]bool
	// pods holds the devices and bridge ports behind which a forwarded pod is.
	pods map[int]bool
}

// selects reports whether a device needs the cache. Other pods' devices must stay untouched: a network
// plugin that is still setting one up could not add its ingress qdisc.
func (t topology) selects(device netlink.Link) bool {
	attrs := device.Attrs()
	master := t.devices[attrs.MasterIndex]
	switch {
	case attrs.EncapType != "ether" || attrs.Name == netstate.OwnPodsEnd:
		return false
	case attrs.Name == netstate.OwnPodsLink:
		return true
	case master != nil:
		return master.Type() == "bridge" && t.selects(master) && (t.pods[attrs.Index] || isUplink(device))
	default:
		return t.pods[attrs.Index] || t.networks[attrs.Index] && (isUplink(device) || device.Type() == "veth")
	}
}

// isUplink excludes tunnels, whose packets can need more than their MAC addresses.
func isUplink(device netlink.Link) bool {
	return slices.Contains([]string{"device", "bond", "team", "vlan", "macvlan", "bridge"}, device.Type())
}

// loop returns the attributes of netstate.OwnPodsEnd, which are zero if the node has none.
func (t topology) loop() *netlink.LinkAttrs {
	for _, device := range t.devices {
		if device.Attrs().Name == netstate.OwnPodsEnd {
			return device.Attrs()
		}
	}
	return &netlink.LinkAttrs{}
}

func observe(ctx context.Context, pods map[netip.Addr]bool) (topology, error) {
	t := topology{devices: map[int]netlink.Link{}, networks: map[int]bool{}, pods: map[int]bool{}}
	devices, devicesErr := netns.Dump(ctx, "listing interfaces", netlink.LinkList)
	for _, device := range devices {
		t.devices[device.Attrs().Index] = device
	}
	routesErr := netlink.RouteListFilteredIter(netlink.FAMILY_ALL, &netlink.Route{}, 0, func(r netlink.Route) bool {
		if r.Dst == nil {
			return true
		}
		if ones, size := r.Dst.Mask.Size(); ones < size && r.Gw == nil && r.Dst.IP.IsGlobalUnicast() {
			t.networks[r.LinkIndex] = true
		}
		return true
	})
	return t, errors.Join(devicesErr, routesErr, t.findPods(ctx, pods))
}

// findPods finds a pod behind a bridge only once it has had traffic.
func (t topology) findPods(ctx context.Context, pods map[netip.Addr]bool) error {
	bridged := false
	for pod := range pods {
		routes, _ := netlink.RouteGet(pod.AsSlice()) // The pod may be gone.
		if len(routes) > 0 && routes[0].Gw == nil && t.devices[routes[0].LinkIndex] != nil {
			t.pods[routes[0].LinkIndex] = true
			bridged = bridged || t.devices[routes[0].LinkIndex].Type() == "bridge"
		}
	}
	if !bridged {
		return nil
	}
	owners, ownersErr := neighbors(ctx)
	ports, err := netns.Dump(ctx, "listing bridge ports", func() ([]netlink.Neigh, error) { return netlink.NeighList(0, unix.AF_BRIDGE) })
	for _, port := range ports {
		for _, addr := range owners[port.HardwareAddr.String()] {
			if _, found := pods[addr]; found {
				t.pods[port.LinkIndex] = true
			}
		}
	}
	return errors.Join(ownersErr, err)
}

// neighbors returns the IP addresses of each MAC address.
func neighbors(ctx context.Context) (map[string][]netip.Addr, error) {
	entries, err := netns.Dump(ctx, "listing neighbors", func() ([]netlink.Neigh, error) { return netlink.NeighList(0, netlink.FAMILY_ALL) })
	owners := map[string][]netip.Addr{}
	for _, entry := range entries {
		if addr, ok := netip.AddrFromSlice(entry.IP); ok {
			mac := entry.HardwareAddr.String()
			owners[mac] = append(owners[mac], addr.Unmap())
		}
	}
	return owners, err
}
