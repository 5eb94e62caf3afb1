package route

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/racks"
)

// The veth pair to the node's own pods is created with fixed MAC addresses. Otherwise udev would
// replace them, which would invalidate the neighbor entry.
var (
	ownPodsLinkMAC = net.HardwareAddr{0x02, 0x4c, 0x56, 0x53, 0, 0}
	ownPodsEndMAC  = net.HardwareAddr{0x02, 0x4c, 0x56, 0x53, 0, 1}
)

// Routes through netstate.OwnPodsLink need a gateway, and the reverse path filter needs an address
// on the peer.
var (
	ownPodsGateway = map[bool]netip.Addr{true: netstate.OwnPodsGateway4, false: netstate.OwnPodsGateway6}
	ownPodsAddress = netip.MustParseAddr("169.254.78.1")
)

// ownPodsMTU is the maximum of a veth pair. IPVS drops packets that exceed it, so it must not be lower
// than that of any interface on which clients' packets arrive.
const ownPodsMTU = 65535

var moduleVeth = kmod.Missing{Name: "veth", Feature: "the method Node: the director is not ready while a VirtualServer uses it"}

// Delivery maintains a director's routes from delivery addresses to nodes: see
// netstate.DeliveryAddress. It is safe for concurrent use.
type Delivery struct {
	ns    *netns.Namespace
	links *netdev.Links

	// mu is held throughout a Repair, which would otherwise delete the route of a newer node.
	mu        sync.Mutex
	uplink    string
	secondary []string
	racks     bool
	nodes     map[netip.Addr]netip.Addr
	// complete is set by SetNodes. The routes of an earlier process stay until then.
	complete bool
}

// NewDelivery returns a Delivery that changes nothing until it has both an uplink and nodes.
func NewDelivery(ns *netns.Namespace, links *netdev.Links) *Delivery {
	return &Delivery{ns: ns, links: links}
}

// SetUplinks selects the announcement interfaces, and whether nodes may be in other racks.
// It takes effect with the next Repair or SetNodes.
func (d *Delivery) SetUplinks(primary string, secondary []string, hasRacks bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.uplink, d.secondary = primary, secondary
	d.racks = hasRacks
}

// SetNodes routes each delivery address to a node's address on an uplink, and deletes the routes
// of all other delivery addresses.
func (d *Delivery) SetNodes(ctx context.Context, nodes map[netip.Addr]netip.Addr) error {
	d.mu.Lock()
	d.nodes = maps.Clone(nodes)
	d.complete = true
	d.mu.Unlock()
	return d.AddNodes(ctx, nil)
}

// AddNodes is SetNodes for a caller that may not know all nodes yet. It deletes no route.
func (d *Delivery) AddNodes(ctx context.Context, nodes map[netip.Addr]netip.Addr) error {
	d.mu.Lock()
	if d.nodes == nil {
		d.nodes = map[netip.Addr]netip.Addr{}
	}
	maps.Copy(d.nodes, nodes)
	d.mu.Unlock()
	if err := d.Repair(ctx); err != nil {
		return fmt.Errorf("updating the routes to nodes: %w", err)
	}
	return nil
}

// Repair reconciles the routes and the veth pair that leads to the node's own pods.
func (d *Delivery) Repair(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	nodes := d.nodes
	uplink := d.uplink
	secondary := d.secondary
	if nodes == nil || uplink == "" {
		return nil
	}
	if err := d.updateTunnels(); err != nil {
		return err
	}
	have, err := d.deliveryRoutes()
	if err != nil || len(nodes)+len(have) == 0 {
		return err
	}
	if len(nodes) > 0 {
		if err := d.addRoutes(ctx, uplink, secondary, nodes, have); err != nil {
			return err
		}
	}
	for to, route := range have {
		if _, stays := nodes[to]; stays || !d.complete {
			continue
		}
		if err := d.ns.Route.RouteDel(&route); err != nil && !netns.IsErrno(err, unix.ESRCH) {
			return fmt.Errorf("deleting the route to %s: %w", to, err)
		}
	}
	return nil
}

func (d *Delivery) updateTunnels() error {
	tunnels := racks.Tunnels{NetNS: d.ns.FD(), Timeout: d.ns.Timeout}
	if !d.racks {
		return tunnels.Remove()
	}
	return tunnels.Set(d.nodes, d.complete)
}

// addRoutes adds or corrects the routes that differ from have.
func (d *Delivery) addRoutes(ctx context.Context, uplink string, secondary []string, nodes map[netip.Addr]netip.Addr, have map[netip.Addr]netlink.Route) error {
	link, err := d.links.ByName(uplink)
	if err != nil {
		return err
	}
	own, err := d.prepareOwnPods(ctx)
	if err != nil {
		return fmt.Errorf("preparing %s: %w", netstate.OwnPodsLink, err)
	}
	if err := d.addUnreachable(); err != nil {
		return err
	}
	find := d.links.CachingFinder()
	for to, via := range nodes {
		desired := &netlink.Route{
			Dst: netdev.HostNet(to), Gw: via.AsSlice(), LinkIndex: link.Attrs().Index, Flags: int(netlink.FLAG_ONLINK),
			// systemd-networkd deletes routes of any other protocol.
			Protocol: unix.RTPROT_KERNEL, Table: unix.RT_TABLE_MAIN,
		}
		switch reach, err := lookUp(d.ns, via); {
		case err != nil:
			return err
		case reach.Local:
			desired.Gw, desired.LinkIndex = ownPodsGateway[via.Is4()].AsSlice(), own
		case !reach.Gateway.IsValid() && slices.Contains(secondary, reach.Link):
			other, err := find(reach.Link)
			if err != nil {
				return err
			}
			desired.LinkIndex = other.Attrs().Index
		case d.racks && (reach.Gateway.IsValid() || reach.Link != uplink):
			// The route only gives IPVS a source and an MTU. The packet is routed again with the node's address.
			desired.Gw = nil
			desired.Flags = 0
		case !d.racks && to != netstate.DeliveryAddress(via):
			continue // The secondary interface is down, and IPv6 may reject its neighbors on the primary.
		}
		if before, ok := have[to]; ok && before.LinkIndex == desired.LinkIndex && before.Gw.Equal(desired.Gw) {
			continue
		}
		if err := d.ns.Route.RouteReplace(desired); err != nil {
			return fmt.Errorf("adding the route to %s: %w", via, err)
		}
	}
	return nil
}

func (d *Delivery) deliveryRoutes() (map[netip.Addr]netlink.Route, error) {
	found := map[netip.Addr]netlink.Route{}
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		routes, err := d.ns.Route.RouteListFiltered(family,
			&netlink.Route{Table: unix.RT_TABLE_MAIN, Protocol: unix.RTPROT_KERNEL}, netlink.RT_FILTER_TABLE|netlink.RT_FILTER_PROTOCOL)
		if err != nil && !netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP) {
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

// addUnreachable rejects packets for delivery addresses without a route. They would otherwise loop
// through the default gateway.
func (d *Delivery) addUnreachable() error {
	for _, network := range netstate.DeliveryNetworks() {
		// Replacing an IPv6 route causes an event even without a change, and all routes to real servers would be looked up again.
		err := d.ns.Route.RouteAdd(unreachableRoute(network))
		if netns.IsErrno(err, unix.EEXIST) {
			continue
		}
		if err != nil && (network.Addr().Is4() || !netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP)) {
			return fmt.Errorf("making %s unreachable: %w", network, err)
		}
	}
	return nil
}

func unreachableRoute(network netip.Prefix) *netlink.Route {
	const lowestPreference = 1 << 30
	return &netlink.Route{
		Dst:  &net.IPNet{IP: network.Addr().AsSlice(), Mask: net.CIDRMask(network.Bits(), network.Addr().BitLen())},
		Type: unix.RTN_UNREACHABLE, Protocol: unix.RTPROT_KERNEL, Table: unix.RT_TABLE_MAIN, Priority: lowestPreference,
	}
}

// prepareOwnPods creates the veth pair and returns the index of its sending end.
func (d *Delivery) prepareOwnPods(ctx context.Context) (int, error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.HardwareAddr = netstate.OwnPodsLink, ownPodsLinkMAC
	err := d.links.Add(&netlink.Veth{LinkAttrs: attrs, PeerName: netstate.OwnPodsEnd, PeerHardwareAddr: ownPodsEndMAC}, moduleVeth)
	if err != nil {
		return 0, err
	}
	link, err := d.links.ByName(netstate.OwnPodsLink)
	if err != nil {
		return 0, err
	}
	end, err := d.links.ByName(netstate.OwnPodsEnd)
	if err != nil {
		return 0, err
	}
	if err := d.applySettings(ctx, nil); err != nil {
		return 0, err
	}
	if err := d.ns.Route.AddrReplace(end, &netlink.Addr{IPNet: netdev.HostNet(ownPodsAddress)}); err != nil {
		return 0, err
	}
	for _, l := range []netlink.Link{link, end} {
		if err := errors.Join(d.ns.Route.LinkSetMTU(l, ownPodsMTU), d.ns.Route.LinkSetUp(l)); err != nil {
			return 0, err
		}
	}
	for is4, gateway := range ownPodsGateway {
		// Use the current MAC address, in case something has changed it.
		err := d.ns.Route.NeighSet(&netlink.Neigh{
			LinkIndex: link.Attrs().Index, Family: netdev.Family(gateway), State: netlink.NUD_PERMANENT,
			IP: gateway.AsSlice(), HardwareAddr: end.Attrs().HardwareAddr,
		})
		if err != nil && (is4 || !netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP)) {
			return 0, err
		}
	}
	return link.Attrs().Index, nil
}

// RepairSettings restores the sysctls of the veth pair, and passes each changed one to repaired.
func (d *Delivery) RepairSettings(ctx context.Context, repaired func(what string)) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.nodes) == 0 {
		return nil
	}
	return d.applySettings(ctx, repaired)
}

func (d *Delivery) applySettings(ctx context.Context, repaired func(string)) error {
	s := sysctl.Tree{Root: d.ns.Sysctls, OnSet: repaired}
	return d.ns.Run(ctx, func() error {
		for name, value := range map[string]string{"accept_local": "1", "rp_filter": "2", "forwarding": "1"} {
			if err := s.Set(sysctl.ConfPath(netstate.OwnPodsEnd, name), value); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
		return nil
	})
}

// Needs reports whether the object of a change that AffectsDelivery must exist.
func (d *Delivery) Needs(c drift.Change) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.Kind == drift.Route && c.Prefix.IsSingleIP() {
		return d.nodes[c.Prefix.Addr()].IsValid()
	}
	return len(d.nodes) > 0
}

// Remove deletes the routes and the veth pair, and forgets the uplink and the nodes.
func (d *Delivery) Remove() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.uplink = ""
	d.secondary = nil
	d.nodes = nil
	d.complete = false
	d.racks = false
	if err := d.updateTunnels(); err != nil {
		return err
	}
	have, err := d.deliveryRoutes()
	if err != nil {
		return err
	}
	for _, route := range have {
		if err := d.ns.Route.RouteDel(&route); err != nil && !netns.IsErrno(err, unix.ESRCH) {
			return err
		}
	}
	for _, network := range netstate.DeliveryNetworks() {
		err := d.ns.Route.RouteDel(unreachableRoute(network))
		if err != nil && !netns.IsErrno(err, unix.ESRCH, unix.EAFNOSUPPORT, unix.EOPNOTSUPP, unix.ENOENT) {
			return err
		}
	}
	return d.links.Delete(netstate.OwnPodsLink)
}
