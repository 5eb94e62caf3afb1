package routetable

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
)

// localClientsTable has a route for each VIP, and rejects all other destinations.
const localClientsTable = 7956

// acceptLocal lets the active server receive its own clients' packets from the director.
var acceptLocal = sysctl.ConfPath("all", "accept_local")

// LocalClients sends the packets that a real server's own processes address to a VIP to the director, although
// the VIP is a local address. A rule for each VIP precedes the lookup of local addresses. It is not safe for
// concurrent use.
type LocalClients struct {
	ns      *netns.Namespace
	sysctls sysctl.Tree
	vips    []netip.Addr
}

// NewLocalClients opens a namespace without changing it.
func NewLocalClients(opts netns.Options, vips []netip.Addr) (*LocalClients, error) {
	ns, err := netns.Open(opts)
	if err != nil {
		return nil, err
	}
	record := undo.New(ns.StateDir, undo.LocalClients)
	return &LocalClients{ns: ns, vips: vips, sysctls: sysctl.Tree{Root: ns.Sysctls, Record: record}}, nil
}

// Close releases the sockets. Kernel state is not affected.
func (c *LocalClients) Close() error { return c.ns.Close() }

// Forwarded returns the VIPs that a Prepare with this state directory has recorded.
func (c *LocalClients) Forwarded() ([]netip.Addr, error) {
	file, err := c.sysctls.Record.Read()
	return file.Addresses, err
}

// Watch reports the changes that may need a repair. IPv4 routes vanish with their link without a notification.
func (c *LocalClients) Watch(ctx context.Context) <-chan []drift.Change {
	return drift.Watch(ctx, c.ns.FD(), func(change drift.Change) bool {
		ours := change.RoutingTable == localClientsTable
		return ours && change.Removed || !ours && change.Kind != drift.Table && change.Kind != drift.Neighbor
	})
}

// Prepare forwards the clients of the VIPs, and keeps forwarding those of earlier VIPs until Prune. Call it before
// the VIPs are added to lo. It is idempotent. A VIP without a route to the directors is unreachable, and causes an error.
func (c *LocalClients) Prepare(ctx context.Context) error {
	err := c.sysctls.Record.Update(func(file *undo.File) bool {
		before := len(file.Addresses)
		file.Addresses = slices.Concat(file.Addresses, c.vips)
		slices.SortFunc(file.Addresses, netip.Addr.Compare)
		file.Addresses = slices.Compact(file.Addresses)
		return len(file.Addresses) != before
	})
	if err != nil {
		return err
	}
	if slices.ContainsFunc(c.vips, netip.Addr.Is4) {
		err = c.ns.Run(ctx, func() error { return c.sysctls.Set(acceptLocal, "1") })
	}
	for _, vip := range c.vips {
		if vipErr := errors.Join(c.prepareRoutes(vip), c.prepareRule(vip)); vipErr != nil {
			err = errors.Join(err, fmt.Errorf("forwarding the local clients of %s: %w", vip, vipErr))
		}
	}
	return err
}

// Problems lists what Prepare would have to repair.
func (c *LocalClients) Problems(ctx context.Context) (problems []string, err error) {
	for _, vip := range c.vips {
		problem, err := c.problem(vip)
		if err != nil {
			return nil, fmt.Errorf("checking the local clients of %s: %w", vip, err)
		}
		if problem != "" {
			problems = append(problems, fmt.Sprintf("local clients of %s %s", vip, problem))
		}
	}
	err = c.ns.Run(ctx, func() error {
		value, err := c.sysctls.ReadInt(acceptLocal)
		if value == 0 && slices.ContainsFunc(c.vips, netip.Addr.Is4) {
			problems = append(problems, "net.ipv4.conf.all.accept_local is 0")
		}
		return err
	})
	return problems, err
}

func (c *LocalClients) problem(vip netip.Addr) (string, error) {
	current, err := c.lookUp(vip)
	if err != nil {
		return "", err
	}
	desired, err := c.routeTo(vip)
	if err != nil {
		return "", err
	}
	routes, err := c.routes(netdev.Family(vip))
	switch {
	case err != nil:
		return "", err
	case current != nil && current.Type == unix.RTN_LOCAL:
		return "reach this host directly", nil
	case current == nil || desired == nil:
		return "have no route to the directors", nil
	case current.LinkIndex != desired.LinkIndex || !current.Src.Equal(desired.Src) || gatewayOf(*current) != gatewayOf(*desired):
		return "have an outdated route", nil
	case !slices.ContainsFunc(routes, func(r netlink.Route) bool { return r.Type == unix.RTN_UNREACHABLE }):
		return "would reach this host directly without their route", nil
	default:
		return "", nil
	}
}

// Prune stops forwarding the clients of all other VIPs. Call it after those have left lo. Without VIPs, it undoes all changes.
func (c *LocalClients) Prune(ctx context.Context) error {
	recorded, err := c.Forwarded()
	if err != nil || slices.Equal(recorded, slices.SortedFunc(slices.Values(c.vips), netip.Addr.Compare)) {
		return err
	}
	for _, vip := range recorded {
		if slices.Contains(c.vips, vip) {
			continue
		}
		if err := errors.Join(c.deleteRule(vip), c.deleteRoutes(vip)); err != nil {
			return fmt.Errorf("restoring the route to %s: %w", vip, err)
		}
	}
	if !slices.ContainsFunc(c.vips, netip.Addr.Is4) {
		if err := c.ns.Run(ctx, c.sysctls.Restore); err != nil {
			return err
		}
	}
	if len(c.vips) == 0 {
		return c.sysctls.Record.Remove()
	}
	return c.sysctls.Record.Update(func(file *undo.File) bool {
		file.Addresses = slices.SortedFunc(slices.Values(c.vips), netip.Addr.Compare)
		return true
	})
}

// lookUp returns the route that a local process gets for an address, or nil.
func (c *LocalClients) lookUp(addr netip.Addr) (*netlink.Route, error) {
	routes, err := c.ns.Route.RouteGet(addr.AsSlice())
	if isNoRoute(err) || err == nil && len(routes) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("looking up the route to %s: %w", addr, err)
	}
	return &routes[0], nil
}

// lookUpShared is lookUp, but returns nil if the matching entry of the routing table does not contain the VIP.
func (c *LocalClients) lookUpShared(addr, vip netip.Addr) (*netlink.Route, error) {
	entries, err := c.ns.Route.RouteGetWithOptions(addr.AsSlice(), &netlink.RouteGetOptions{FIBMatch: true})
	if err != nil && !isNoRoute(err) {
		return nil, fmt.Errorf("looking up the route to %s: %w", addr, err)
	}
	if !slices.ContainsFunc(entries, func(entry netlink.Route) bool { return entry.Dst == nil || entry.Dst.Contains(vip.AsSlice()) }) {
		return nil, nil
	}
	return c.lookUp(addr)
}

// routeTo returns the desired route to a VIP, or nil. A lookup of a local address cannot show it, so it is that of
// the nearest address whose route covers the VIP too. It names the source, because IPv6 would choose the VIP itself.
func (c *LocalClients) routeTo(vip netip.Addr) (*netlink.Route, error) {
	for distance := 1; distance < 256; distance++ {
		octets := vip.AsSlice()
		octets[len(octets)-1] ^= byte(distance)
		nearby, _ := netip.AddrFromSlice(octets)
		if slices.Contains(c.vips, nearby) {
			continue
		}
		// A nearby address can have a route of its own, such as a host route through another interface. That says
		// nothing about the VIP, so the search continues.
		found, err := c.lookUpShared(nearby, vip)
		if err != nil {
			return nil, err
		}
		if found != nil && found.Type == unix.RTN_UNICAST && found.Table != localClientsTable {
			route := &netlink.Route{Dst: netdev.HostNet(vip), Table: localClientsTable, LinkIndex: found.LinkIndex}
			route.Src = found.Src
			route.Gw = found.Gw
			route.Via = found.Via
			route.Protocol = unix.RTPROT_KERNEL
			if !gatewayOf(*route).IsValid() {
				route.Scope = netlink.SCOPE_LINK
			}
			return route, nil
		}
	}
	return nil, nil
}

func (c *LocalClients) prepareRoutes(vip netip.Addr) error {
	// The route to a VIP vanishes when its link goes down, and the lookup would then continue to the local addresses.
	// The clients on a spare database would silently write to that spare, so the table rejects them instead.
	everywhere := netdev.HostNet(vip)
	clear(everywhere.IP)
	clear(everywhere.Mask)
	reject := &netlink.Route{Dst: everywhere, Table: localClientsTable, Type: unix.RTN_UNREACHABLE, Protocol: unix.RTPROT_KERNEL}
	if err := c.ns.Route.RouteAdd(reject); err != nil && !netns.IsErrno(err, unix.EEXIST) {
		return fmt.Errorf("adding a route: %w", err)
	}
	route, err := c.routeTo(vip)
	if err != nil {
		return err
	}
	if route == nil {
		return errors.New("this host has no route to its network")
	}
	// Without a usable IPv6 address, a lookup yields the source ::1, which the kernel rejects as an "invalid argument".
	if route.Src.Equal(net.IPv6loopback) {
		return errors.New("this host has no usable IPv6 address; try again when duplicate address detection has succeeded")
	}
	return c.ns.Route.RouteReplace(route)
}

func (c *LocalClients) routes(family int) ([]netlink.Route, error) {
	routes, err := c.ns.Route.RouteListFiltered(family, &netlink.Route{Table: localClientsTable}, netlink.RT_FILTER_TABLE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("listing routes: %w", err)
	}
	return routes, nil
}

// deleteRoutes deletes the route to a VIP, and the whole table unless other VIPs of its family stay.
func (c *LocalClients) deleteRoutes(vip netip.Addr) error {
	routes, err := c.routes(netdev.Family(vip))
	inUse := slices.ContainsFunc(c.vips, func(other netip.Addr) bool { return other.Is4() == vip.Is4() })
	for _, route := range routes {
		if inUse && (route.Dst == nil || !route.Dst.IP.Equal(vip.AsSlice())) {
			continue
		}
		route.Flags = 0 // The kernel rejects the flags that it has reported, such as linkdown.
		if deleteErr := c.ns.Route.RouteDel(&route); !netns.IsErrno(deleteErr, unix.ESRCH) {
			err = errors.Join(err, deleteErr)
		}
	}
	return err
}
