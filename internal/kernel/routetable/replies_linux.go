package routetable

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
	ns         *netns.Namespace
	sysctls    sysctl.Tree
	unnumbered netstate.Networks
	links      []uplink
	sources    []sourceRoute
}

// repliesTable holds the return route of the first interface, and the following tables those of the
// others. repliesRule is the priority of the rules that select them. The preceding rule selects the
// main table without its default route.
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

// Prepare sets up return routes for the given VIP networks, and returns the interfaces that
// replies with netstate.ReplyMark leave on. It uses the gateway that the node's own address on the
// interface uses, so that address needs a source rule, as on any multihomed host. Where the node has
// no address, it uses the gateway of a source rule for the VIPs. Without a rule, replies take the
// default route. Prepare is idempotent; without networks it restores everything.
func (r *Replies) Prepare(ctx context.Context, networks []netip.Prefix) ([]string, error) {
	if err := r.readUnnumbered(ctx, networks); err != nil {
		return nil, err
	}
	all, err := r.uplinks(networks)
	if err != nil {
		return nil, err
	}
	r.links = all
	uplinks, err := r.withoutDefault(slices.Clone(all))
	if err != nil {
		return nil, err
	}
	asymmetric := uplinks
	if slices.ContainsFunc(r.Unnumbered(), func(n netip.Prefix) bool { return slices.ContainsFunc(networks, n.Overlaps) }) {
		// Directors send the packets of that network's clients to an address on another interface.
		asymmetric = all
	}
	if err := r.loosenFilters(ctx, asymmetric); err != nil {
		return nil, fmt.Errorf("accepting packets from the VIP network: %w", err)
	}
	routes, err := r.returnRoutes(uplinks)
	if err != nil {
		return nil, err
	}
	links := r.addSourceRoutes(slices.Sorted(maps.Keys(routes)), routes)
	// A reply's mark holds the index of its interface, and has only a few bits for it. The replies of any further
	// interfaces take the default route.
	links = links[:min(len(links), netstate.ReplyLinkMask+1)]
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		var ofFamily []*netlink.Route
		for _, link := range links {
			ofFamily = append(ofFamily, routes[link][family])
		}
		err := r.setRoutes(family, ofFamily)
		// The kernel may lack IPv6 or policy routing.
		if err != nil && !netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP) {
			return nil, fmt.Errorf("adding the return route to clients: %w", err)
		}
	}
	return links, nil
}

// Unnumbered returns the networks to which the node has only a link route, as of the last Prepare.
func (r *Replies) Unnumbered() (networks []netip.Prefix) {
	for _, network := range r.unnumbered {
		networks = append(networks, network.Address)
	}
	return networks
}

// Uplinks returns the sorted interfaces on the networks of the last Prepare.
func (r *Replies) Uplinks() []string { return namesOf(r.links) }

// LinkOf returns the one of Uplinks that has an address, or the unnumbered interface to which a source
// rule sends the packets of a VIP, or "".
func (r *Replies) LinkOf(addr netip.Addr) string {
	for _, u := range r.links {
		if u.addr == addr {
			return u.name
		}
	}
	for _, source := range r.sources {
		if source.from.Contains(addr) {
			return source.link
		}
	}
	return ""
}

func namesOf(uplinks []uplink) (names []string) {
	for _, u := range uplinks {
		names = append(names, u.name)
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (r *Replies) readUnnumbered(ctx context.Context, networks []netip.Prefix) error {
	unnumbered, err := netdev.New(r.ns, nil).UnnumberedNetworks(ctx)
	if err != nil {
		return err
	}
	r.unnumbered = unnumbered
	r.sources, err = r.readSourceRoutes(ctx, networks)
	return err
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

// returnRoutes returns a default route for each uplink that has its own gateway, by name and family.
func (r *Replies) returnRoutes(uplinks []uplink) (map[string]map[int]*netlink.Route, error) {
	routes := map[string]map[int]*netlink.Route{}
	for _, u := range uplinks {
		family := netdev.Family(u.addr)
		own, err := r.defaultRoute(family, u.addr.AsSlice())
		if err != nil {
			return nil, err
		}
		if own == nil || own.LinkIndex != u.index || !gatewayOf(*own).IsValid() || routes[u.name][family] != nil {
			continue
		}
		if routes[u.name] == nil {
			routes[u.name] = map[int]*netlink.Route{}
		}
		routes[u.name][family] = returnRoute(u.addr, *own)
	}
	return routes, nil
}

// setRoutes sets the return route of each interface, which may be nil, and deletes all others of the
// family. Rules are added first and deleted last, so there is never a route without its rule.
func (r *Replies) setRoutes(family int, routes []*netlink.Route) error {
	have, err := r.rules(family)
	if err != nil {
		return err
	}
	want := replyRules(family, routes)
	// A later call finds the routes that it must delete only through their rules. If an interruption left a route
	// without a rule, that route would stay forever.
	for _, rule := range rulesWithout(want, have) {
		if err := r.ns.Route.RuleAdd(&rule); err != nil && !netns.IsErrno(err, unix.EEXIST) {
			return fmt.Errorf("adding a routing rule: %w", err)
		}
	}
	used := map[int]bool{unix.RT_TABLE_MAIN: true}
	for i, route := range routes {
		if route == nil {
			continue
		}
		route.Table, used[repliesTable+i] = repliesTable+i, true
		if err := r.ns.Route.RouteReplace(route); err != nil {
			return err
		}
	}
	for _, rule := range rulesWithout(have, want) {
		if err := r.deleteRule(family, rule, used[rule.Table]); err != nil {
			return err
		}
	}
	return nil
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

// deleteRule deletes a rule and, unless keepTable is set, the routes that it selects.
func (r *Replies) deleteRule(family int, rule netlink.Rule, keepTable bool) error {
	if !keepTable {
		routes, err := r.ns.Route.RouteListFiltered(family, &netlink.Route{Table: rule.Table}, netlink.RT_FILTER_TABLE)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return fmt.Errorf("listing routes: %w", err)
		}
		for _, route := range routes {
			if err := r.ns.Route.RouteDel(&route); err != nil && !netns.IsErrno(err, unix.ESRCH) {
				return fmt.Errorf("deleting a route: %w", err)
			}
		}
	}
	if err := r.ns.Route.RuleDel(&rule); err != nil && !netns.IsErrno(err, unix.ENOENT) {
		return fmt.Errorf("deleting a routing rule: %w", err)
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

// isReplyRule reports whether setRoutes added a rule. Other programs may use the same mark.
func isReplyRule(rule netlink.Rule) bool {
	marked := rule.Mark&^netstate.ReplyLinkMask == netstate.ReplyMark && rule.Mask != nil && *rule.Mask&^netstate.ReplyLinkMask == netstate.ReplyMark
	if !marked || rule.Protocol != unix.RTPROT_KERNEL {
		return false
	}
	return rule.Priority == repliesRule && rule.Table == repliesTable+int(rule.Mark&netstate.ReplyLinkMask) ||
		rule.Priority == repliesRule-1 && rule.Table == unix.RT_TABLE_MAIN && rule.SuppressPrefixlen == 0
}

// replyRules returns the rules for the arguments of setRoutes. They replace only the default route,
// so all other routes of the administrator still apply to replies.
func replyRules(family int, routes []*netlink.Route) (rules []netlink.Rule) {
	newRule := func(priority, table int, mark, mask uint32) netlink.Rule {
		rule := netlink.NewRule()
		rule.Family = family
		rule.Priority = priority
		rule.Table = table
		rule.Protocol = unix.RTPROT_KERNEL
		rule.Mark, rule.Mask = netstate.ReplyMark|mark, new(netstate.ReplyMark|mask)
		return *rule
	}
	var mask uint32
	if len(routes) > 1 {
		mask = netstate.ReplyLinkMask
	}
	for i, route := range routes {
		if route != nil {
			rules = append(rules, newRule(repliesRule, repliesTable+i, uint32(i), mask))
		}
	}
	if len(rules) == 0 {
		return nil
	}
	specific := newRule(repliesRule-1, unix.RT_TABLE_MAIN, 0, 0)
	specific.SuppressPrefixlen = 0
	return append(rules, specific)
}

// rulesWithout returns those of our rules that are not among others.
func rulesWithout(rules, others []netlink.Rule) []netlink.Rule {
	return slices.DeleteFunc(slices.Clone(rules), func(a netlink.Rule) bool {
		return slices.ContainsFunc(others, func(b netlink.Rule) bool { return a.Table == b.Table && *a.Mask == *b.Mask })
	})
}

// IsLocal reports whether the node has an address, as a director has its VIPs.
func (r *Replies) IsLocal(addr netip.Addr) (bool, error) {
	reach, err := lookUp(r.ns, addr)
	return reach.Local, err
}

// Asymmetric6 reports whether remote IPv6 clients arrive on one of Uplinks although the default route does not use it.
func (r *Replies) Asymmetric6(link string) (bool, error) {
	others := slices.DeleteFunc(slices.Clone(r.links), func(u uplink) bool { return u.name != link || !u.addr.Is6() })
	others, err := r.withoutDefault(others)
	if err != nil {
		return false, err
	}
	routes, err := r.returnRoutes(others)
	return routes[link][netlink.FAMILY_V6] != nil, err
}
