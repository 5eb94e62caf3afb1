package route

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/sysctl"
	"github.com/lvs-operator/lvs-operator/internal/kernel/undo"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Replies routes the replies of a node's pods out of the interface that the connection came in on.
// The kernel routes a reply before it restores the VIP as its source. The reply would therefore
// ignore policy rules for the VIP and take the default route, where routers often drop it. It is
// not safe for concurrent use.
type Replies struct {
	ns      *netns.Namespace
	sysctls sysctl.Tree
}

// repliesTable holds the return route, and repliesRule is the priority of the rule that selects it.
// The preceding rule selects the main table without its default route.
const repliesTable, repliesRule = 7957, 7957

// remoteAddrs are benchmarking addresses (RFC 2544, RFC 5180), which only a default route matches.
// They are used for lookups only.
var remoteAddrs = map[int]netip.Addr{netlink.FAMILY_V4: netip.MustParseAddr("198.18.0.1"), netlink.FAMILY_V6: netip.MustParseAddr("2001:2::1")}

// NewReplies opens a namespace without changing it.
func NewReplies(opts netns.Options) (*Replies, error) {
	ns, err := netns.Open(opts)
	if err != nil {
		return nil, err
	}
	return &Replies{ns: ns, sysctls: sysctl.Tree{Root: ns.Sysctls, Record: undo.New(ns.StateDir, undo.Replies)}}, nil
}

// Close releases the sockets. Kernel state is not affected.
func (r *Replies) Close() error { return r.ns.Close() }

// uplink is an address of the node on a VIP network.
type uplink struct {
	addr  netip.Addr
	index int
	name  string
}

// Prepare sets up return routes for the given VIP networks, and returns the sorted interfaces that
// replies with netstate.ReplyMark leave on. It uses the gateway that the node's own address on the
// interface uses, so that address needs a source rule, as on any multihomed host. Without one,
// replies take the default route. Prepare is idempotent; without networks it restores everything.
func (r *Replies) Prepare(ctx context.Context, networks []netip.Prefix) ([]string, error) {
	uplinks, err := r.uplinks(networks)
	if err != nil {
		return nil, err
	}
	if uplinks, err = r.withoutDefault(uplinks); err != nil {
		return nil, err
	}
	if err := r.loosenFilters(ctx, uplinks); err != nil {
		return nil, fmt.Errorf("accepting packets from the VIP network: %w", err)
	}
	var links []string
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		link, err := r.ensureRoute(family, uplinks)
		// The kernel may lack IPv6 or policy routing.
		if err != nil && !netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP) {
			return nil, fmt.Errorf("adding the return route to clients: %w", err)
		}
		if link != "" {
			links = append(links, link)
		}
	}
	slices.Sort(links)
	return slices.Compact(links), nil
}

// Restore undoes all changes.
func (r *Replies) Restore(ctx context.Context) error {
	if _, err := r.Prepare(ctx, nil); err != nil {
		return err
	}
	return r.sysctls.Record.Remove()
}

// uplinks returns the node's addresses on the networks. It skips host addresses, such as VIPs.
func (r *Replies) uplinks(networks []netip.Prefix) ([]uplink, error) {
	if len(networks) == 0 {
		return nil, nil
	}
	links, err := r.ns.Route.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("listing interfaces: %w", err)
	}
	var found []uplink
	for _, link := range links {
		addresses, err := r.ns.Route.AddrList(link, netlink.FAMILY_ALL)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("listing the addresses of %s: %w", link.Attrs().Name, err)
		}
		for _, address := range addresses {
			addr, ones := netdev.FromIP(address.IP), 0
			if address.Mask != nil {
				ones, _ = address.Mask.Size()
			}
			if ones < addr.BitLen() && slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(addr) }) {
				found = append(found, uplink{addr, link.Attrs().Index, link.Attrs().Name})
			}
		}
	}
	return found, nil
}

// withoutDefault drops the uplinks that already carry the default route of their family.
func (r *Replies) withoutDefault(uplinks []uplink) ([]uplink, error) {
	defaultLink := map[int]int{}
	for family := range remoteAddrs {
		route, err := r.defaultRoute(family, nil)
		if err != nil {
			return nil, err
		}
		if route != nil {
			defaultLink[family] = route.LinkIndex
		}
	}
	return slices.DeleteFunc(uplinks, func(u uplink) bool { return defaultLink[netdev.Family(u.addr)] == u.index }), nil
}

// loosenFilters loosens the reverse path filter of the uplinks, because the route to a client may
// use another interface. It restores the filters of former uplinks.
func (r *Replies) loosenFilters(ctx context.Context, uplinks []uplink) error {
	file, err := r.sysctls.Record.Read()
	if err != nil {
		return err
	}
	return r.ns.Run(ctx, func() error {
		used := map[string]bool{}
		for _, u := range uplinks {
			if !u.addr.Is4() {
				continue
			}
			used[sysctl.ConfPath(u.name, "rp_filter")] = true
			if err := r.sysctls.LoosenRPFilter(u.name); err != nil {
				return err
			}
		}
		maps.DeleteFunc(file.Settings, func(name string, _ undo.Setting) bool { return used[name] })
		return r.sysctls.Revert(slices.Collect(maps.Keys(file.Settings))...)
	})
}

// ensureRoute adds the return route through the first uplink that has its own gateway, and returns
// the uplink's name. If there is none, it deletes the route and the rules.
func (r *Replies) ensureRoute(family int, uplinks []uplink) (string, error) {
	for _, u := range uplinks {
		if netdev.Family(u.addr) != family {
			continue
		}
		own, err := r.defaultRoute(family, u.addr.AsSlice())
		if err != nil {
			return "", err
		}
		if own == nil || own.LinkIndex != u.index || !gatewayOf(*own).IsValid() {
			continue
		}
		// The rules are added first and deleted last, so there is never a route without them.
		if err := r.ensureRules(family); err != nil {
			return "", err
		}
		everywhere := &net.IPNet{IP: make(net.IP, u.addr.BitLen()/8), Mask: net.CIDRMask(0, u.addr.BitLen())}
		return u.name, r.ns.Route.RouteReplace(&netlink.Route{
			Dst: everywhere, Gw: own.Gw, Via: own.Via, LinkIndex: u.index, Table: repliesTable, Protocol: unix.RTPROT_KERNEL,
		})
	}
	return "", r.deleteRoute(family)
}

// defaultRoute returns the default route for a source address, which may be nil, or nil if there is
// none.
func (r *Replies) defaultRoute(family int, from net.IP) (*netlink.Route, error) {
	routes, err := r.ns.Route.RouteGetWithOptions(remoteAddrs[family].AsSlice(), &netlink.RouteGetOptions{SrcAddr: from})
	if isNoRoute(err) || err == nil && len(routes) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("looking up the default route: %w", err)
	}
	return &routes[0], nil
}

// deleteRoute deletes the return route and the rules of a family.
func (r *Replies) deleteRoute(family int) error {
	rules, err := r.rules(family)
	if err != nil || len(rules) == 0 {
		return err
	}
	routes, err := r.ns.Route.RouteListFiltered(family, &netlink.Route{Table: repliesTable}, netlink.RT_FILTER_TABLE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("listing routes: %w", err)
	}
	for _, route := range routes {
		if err := r.ns.Route.RouteDel(&route); err != nil && !netns.IsErrno(err, unix.ESRCH) {
			return fmt.Errorf("deleting a route: %w", err)
		}
	}
	for _, rule := range rules {
		if err := r.ns.Route.RuleDel(&rule); err != nil && !netns.IsErrno(err, unix.ENOENT) {
			return fmt.Errorf("deleting a routing rule: %w", err)
		}
	}
	return nil
}

// rules returns our rules of a family.
func (r *Replies) rules(family int) ([]netlink.Rule, error) {
	all, err := r.ns.Route.RuleList(family)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("listing routing rules: %w", err)
	}
	return slices.DeleteFunc(all, func(rule netlink.Rule) bool { return !isReplyRule(rule) }), nil
}

// isReplyRule reports whether ensureRules added a rule. Other programs may use the same mark.
func isReplyRule(rule netlink.Rule) bool {
	marked := rule.Mark == netstate.ReplyMark && rule.Mask != nil && *rule.Mask == netstate.ReplyMark
	if !marked || rule.Protocol != unix.RTPROT_KERNEL {
		return false
	}
	return rule.Priority == repliesRule && rule.Table == repliesTable ||
		rule.Priority == repliesRule-1 && rule.Table == unix.RT_TABLE_MAIN && rule.SuppressPrefixlen == 0
}

// ensureRules adds the missing rules. They replace only the default route, so all other routes of
// the administrator still apply to replies.
func (r *Replies) ensureRules(family int) error {
	have, err := r.rules(family)
	if err != nil {
		return err
	}
	for priority, table := range map[int]int{repliesRule - 1: unix.RT_TABLE_MAIN, repliesRule: repliesTable} {
		if slices.ContainsFunc(have, func(rule netlink.Rule) bool { return rule.Priority == priority && rule.Table == table }) {
			continue
		}
		rule := netlink.NewRule()
		rule.Family, rule.Priority, rule.Table, rule.Protocol = family, priority, table, unix.RTPROT_KERNEL
		rule.Mark, rule.Mask = netstate.ReplyMark, new(uint32(netstate.ReplyMark))
		if table == unix.RT_TABLE_MAIN {
			rule.SuppressPrefixlen = 0
		}
		if err := r.ns.Route.RuleAdd(rule); err != nil && !netns.IsErrno(err, unix.EEXIST) {
			return fmt.Errorf("adding a routing rule: %w", err)
		}
	}
	return nil
}
