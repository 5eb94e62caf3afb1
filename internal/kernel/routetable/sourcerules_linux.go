package routetable

import (
	"context"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// sourceRoute is the default route that the administrator's rules select for some VIPs of a network in which the node
// has no address. The kernel cannot be asked for it, because it looks up IPv4 routes only for local source addresses.
type sourceRoute struct {
	from netip.Prefix
	// link is the network's interface. It is empty, and route is nil, if the route uses another one.
	link  string
	route *netlink.Route
}

// readSourceRoutes returns the routes for the unnumbered ones among the networks, in the order of their rules.
func (r *Replies) readSourceRoutes(ctx context.Context, networks []netip.Prefix) (all []sourceRoute, err error) {
	links := netdev.New(r.ns, nil)
	for _, network := range r.unnumbered {
		if !slices.ContainsFunc(networks, network.Address.Overlaps) {
			continue
		}
		family := netdev.Family(network.Address.Addr())
		rules, err := netns.Dump(ctx, "listing routing rules", func() ([]netlink.Rule, error) { return r.ns.Dumps.RuleList(family) })
		// The kernel may lack policy routing.
		if err != nil && !netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP) {
			return nil, err
		}
		if !slices.ContainsFunc(rules, func(rule netlink.Rule) bool { return sourceOfRule(rule).Overlaps(network.Address) }) {
			continue
		}
		link, err := links.Resolve(network.Link)
		if err != nil {
			return nil, err
		}
		routes, err := links.UnicastRoutes(ctx, family)
		if err != nil {
			return nil, err
		}
		all = append(all, sourceRoutes(network.Address, link, rules, routes)...)
	}
	return all, nil
}

// sourceRoutes evaluates rules, which are in the kernel's order, for the addresses of one network.
func sourceRoutes(network netip.Prefix, link netdev.Link, rules []netlink.Rule, routes []netlink.Route) (all []sourceRoute) {
	for _, rule := range rules {
		best := defaultRoutesOf(rule.Table, routes)
		if !selectsBySourceOnly(rule) || len(best) == 0 {
			continue
		}
		from := sourceOfRule(rule)
		if !from.IsValid() {
			break // The node's usual default route precedes the remaining rules.
		}
		if !from.Overlaps(network) {
			continue
		}
		found := sourceRoute{from: network}
		if from.Bits() > network.Bits() {
			found.from = from
		}
		if i := slices.IndexFunc(best, func(route netlink.Route) bool { return route.LinkIndex == link.Index }); i >= 0 {
			found.link, found.route = link.Name, returnRoute(network.Addr(), best[i])
			if gatewayOf(best[i]).IsValid() {
				// Only the administrator's table may have a route to the gateway.
				found.route.Flags = int(netlink.FLAG_ONLINK)
			}
		}
		all = append(all, found)
	}
	return all
}

// selectsBySourceOnly reports whether a rule applies to all packets that the node sends from its source addresses.
func selectsBySourceOnly(rule netlink.Rule) bool {
	byPacket := rule.Dst != nil || rule.Tos != 0 || rule.IPProto != 0 || rule.Sport != nil || rule.Dport != nil
	onlyForwarded := rule.IifName != "" && rule.IifName != "lo"
	byOrigin := rule.Mark != 0 || rule.UIDRange != nil || rule.OifName != "" || onlyForwarded
	return !byPacket && !byOrigin && !rule.Invert && rule.SuppressPrefixlen < 0
}

// sourceOfRule returns the zero Prefix for a rule that matches all sources.
func sourceOfRule(rule netlink.Rule) netip.Prefix {
	if rule.Src == nil {
		return netip.Prefix{}
	}
	bits, _ := rule.Src.Mask.Size()
	return netip.PrefixFrom(netdev.FromIP(rule.Src.IP), bits)
}

// defaultRoutesOf returns the default routes of a table that have the lowest metric. The kernel lists those first.
func defaultRoutesOf(table int, routes []netlink.Route) (best []netlink.Route) {
	for _, route := range routes {
		isBackup := len(best) > 0 && route.Priority != best[0].Priority
		if route.Table == table && isDefault(route) && !isBackup {
			best = append(best, route)
		}
	}
	return best
}

func isDefault(route netlink.Route) bool {
	if route.Dst == nil {
		return true
	}
	bits, _ := route.Dst.Mask.Size()
	return bits == 0
}

// returnRoute returns a default route in the family of addr that has the next hop of another route.
func returnRoute(addr netip.Addr, like netlink.Route) *netlink.Route {
	everywhere := &net.IPNet{IP: make(net.IP, addr.BitLen()/8), Mask: net.CIDRMask(0, addr.BitLen())}
	return &netlink.Route{Dst: everywhere, Gw: like.Gw, Via: like.Via, LinkIndex: like.LinkIndex, Protocol: unix.RTPROT_KERNEL}
}

// addSourceRoutes adds the first source route of each interface and family to routes, and appends new interfaces to links.
// They come last, because a connection with the index 0 gets the index of the interface on which it arrives.
func (r *Replies) addSourceRoutes(links []string, routes map[string]map[int]*netlink.Route) []string {
	for _, source := range r.sources {
		if source.route == nil {
			continue
		}
		if routes[source.link] == nil {
			routes[source.link] = map[int]*netlink.Route{}
			links = append(links, source.link)
		}
		if family := netdev.Family(source.from.Addr()); routes[source.link][family] == nil {
			routes[source.link][family] = source.route
		}
	}
	return links
}
