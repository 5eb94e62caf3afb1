package kernel

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// The ends of the pair for the node's own pods. Their MAC addresses are given when they are
// made: what changes them afterwards, as udev does, would not change the neighbour entry.
var (
	ownPodsLinkMAC = net.HardwareAddr{0x02, 0x4c, 0x56, 0x53, 0, 0}
	ownPodsEndMAC  = net.HardwareAddr{0x02, 0x4c, 0x56, 0x53, 0, 1}
)

// The addresses behind netstate.OwnPodsLink: routes need one to lead to, and the reverse
// path filter wants the other end to have one.
var (
	ownPodsGateway = map[bool]netip.Addr{true: netip.MustParseAddr("169.254.77.2"), false: netip.MustParseAddr("fe80::4c56:5302")}
	ownPodsAddress = netip.MustParseAddr("169.254.78.1")
)

// unreachableMetric is behind every other route.
const unreachableMetric = 1 << 30

// SetNodes says to which node each delivery address leads, by the node's address on the
// announcement interface. Routes of others go. It can be called before Prepare, which
// makes and repairs them. Without any nothing is made.
func (c *Client) SetNodes(ctx context.Context, nodes map[netip.Addr]netip.Addr) error {
	c.mu.Lock()
	c.told.nodes = maps.Clone(nodes)
	prepared := c.told.node != nil
	c.mu.Unlock()
	if !prepared {
		return nil
	}
	if err := c.prepareNodes(ctx); err != nil {
		return fmt.Errorf("making routes to nodes: %w", err)
	}
	return nil
}

// prepareNodes makes the routes, and the pair of interfaces that leads to the node's own pods.
func (c *Client) prepareNodes(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	c.mu.Lock()
	nodes, told := c.told.nodes, c.told.node
	c.mu.Unlock()
	if nodes == nil || told == nil {
		return nil // An earlier process made them, and what is wanted is not known yet.
	}
	have, err := c.deliveryRoutes()
	if err != nil || len(nodes)+len(have) == 0 {
		return err
	}
	if len(nodes) > 0 {
		if err := c.makeNodeRoutes(ctx, told.Interface, nodes, have); err != nil {
			return err
		}
	}
	for to, route := range have {
		if _, stays := nodes[to]; stays {
			continue
		}
		if err := c.route.RouteDel(&route); err != nil && !isErrno(err, unix.ESRCH) {
			return fmt.Errorf("deleting the route to %s: %w", to, err)
		}
	}
	return nil
}

// makeNodeRoutes makes the routes that are not among have.
func (c *Client) makeNodeRoutes(ctx context.Context, uplink string, nodes map[netip.Addr]netip.Addr, have map[netip.Addr]netlink.Route) error {
	link, err := c.linkByName(uplink)
	if err != nil {
		return err
	}
	own, err := c.prepareOwnPods(ctx)
	if err != nil {
		return fmt.Errorf("preparing %s: %w", netstate.OwnPodsLink, err)
	}
	if err := c.preferNothing(); err != nil {
		return err
	}
	for to, via := range nodes {
		wanted := &netlink.Route{
			Dst: hostNet(to), Gw: via.AsSlice(), LinkIndex: link.Attrs().Index, Flags: int(netlink.FLAG_ONLINK),
			// systemd-networkd removes what has another protocol than the kernel's.
			Protocol: protoKernel, Table: unix.RT_TABLE_MAIN,
		}
		if reach, err := c.lookUp(via); err != nil {
			return err
		} else if reach.Local {
			wanted.Gw, wanted.LinkIndex = ownPodsGateway[via.Is4()].AsSlice(), own
		}
		if before, there := have[to]; there && before.LinkIndex == wanted.LinkIndex && before.Gw.Equal(wanted.Gw) {
			continue
		}
		if err := c.route.RouteReplace(wanted); err != nil {
			return fmt.Errorf("making the route to %s: %w", via, err)
		}
	}
	return nil
}

// deliveryRoutes returns the routes to single delivery addresses.
func (c *Client) deliveryRoutes() (map[netip.Addr]netlink.Route, error) {
	found := map[netip.Addr]netlink.Route{}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		routes, err := c.route.RouteListFiltered(family,
			&netlink.Route{Table: unix.RT_TABLE_MAIN, Protocol: protoKernel}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
		if err != nil && !isErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP) {
			return nil, fmt.Errorf("listing routes: %w", err)
		}
		for _, route := range routes {
			if route.Dst == nil {
				continue
			}
			to, _ := netip.AddrFromSlice(route.Dst.IP)
			if ones, bits := route.Dst.Mask.Size(); ones == bits && netstate.IsDeliveryAddress(to.Unmap()) {
				found[to.Unmap()] = route
			}
		}
	}
	return found, nil
}

// preferNothing makes what is for a delivery address without a route unreachable: packets
// would go to the gateway, and come back.
func (c *Client) preferNothing() error {
	for _, network := range netstate.DeliveryNetworks() {
		err := c.route.RouteReplace(&netlink.Route{
			Dst:  &net.IPNet{IP: network.Addr().AsSlice(), Mask: net.CIDRMask(network.Bits(), network.Addr().BitLen())},
			Type: unix.RTN_UNREACHABLE, Protocol: protoKernel, Table: unix.RT_TABLE_MAIN, Priority: unreachableMetric,
		})
		if err != nil && (network.Addr().Is4() || !isErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP)) {
			return fmt.Errorf("making %s unreachable: %w", network, err)
		}
	}
	return nil
}

// prepareOwnPods makes the pair of interfaces and returns the index of the one to send by.
func (c *Client) prepareOwnPods(ctx context.Context) (int, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.HardwareAddr = netstate.OwnPodsLink, ownPodsLinkMAC
	err := c.addLink(&netlink.Veth{LinkAttrs: attrs, PeerName: netstate.OwnPodsEnd, PeerHardwareAddr: ownPodsEndMAC}, moduleVeth)
	if err != nil {
		return 0, err
	}
	link, err := c.linkByName(netstate.OwnPodsLink)
	if err != nil {
		return 0, err
	}
	end, err := c.linkByName(netstate.OwnPodsEnd)
	if err != nil {
		return 0, err
	}
	s := sysctls{root: c.opts.Sysctls}
	if err := c.netns.run(ctx, func() error {
		return join(
			s.write(confPath(netstate.OwnPodsEnd, "accept_local"), "1"), s.write(confPath(netstate.OwnPodsEnd, "rp_filter"), "2"),
			s.write(confPath(netstate.OwnPodsEnd, "forwarding"), "1"),
		)
	}); err != nil {
		return 0, err
	}
	if err := c.route.AddrReplace(end, &netlink.Addr{IPNet: hostNet(ownPodsAddress)}); err != nil {
		return 0, err
	}
	for _, l := range []netlink.Link{link, end} {
		if err := c.route.LinkSetUp(l); err != nil {
			return 0, err
		}
	}
	for is4, gateway := range ownPodsGateway {
		family := netlink.FAMILY_V6
		if is4 {
			family = netlink.FAMILY_V4
		}
		// The MAC address as it is now, whoever changed it.
		err := c.route.NeighSet(&netlink.Neigh{
			LinkIndex: link.Attrs().Index, Family: family, State: netlink.NUD_PERMANENT, IP: gateway.AsSlice(), HardwareAddr: end.Attrs().HardwareAddr,
		})
		if err != nil && (is4 || !isErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP)) {
			return 0, err
		}
	}
	return link.Attrs().Index, nil
}

// deleteNodes takes the routes and the pair away.
func (c *Client) deleteNodes() error {
	have, err := c.deliveryRoutes()
	if err != nil {
		return err
	}
	for _, route := range have {
		if err := c.route.RouteDel(&route); err != nil && !isErrno(err, unix.ESRCH) {
			return err
		}
	}
	for _, network := range netstate.DeliveryNetworks() {
		err := c.route.RouteDel(&netlink.Route{
			Dst:  &net.IPNet{IP: network.Addr().AsSlice(), Mask: net.CIDRMask(network.Bits(), network.Addr().BitLen())},
			Type: unix.RTN_UNREACHABLE, Protocol: protoKernel, Table: unix.RT_TABLE_MAIN, Priority: unreachableMetric,
		})
		if err != nil && !isErrno(err, unix.ESRCH, unix.EAFNOSUPPORT, unix.EOPNOTSUPP, unix.ENOENT) {
			return err
		}
	}
	link, err := c.linkByName(netstate.OwnPodsLink)
	if errors.Is(err, ErrNoLink) {
		return nil
	}
	if err != nil {
		return err
	}
	return c.route.LinkDel(link)
}
