package kernel

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// Replies has what a node's pods answer leave by the interface that the connection came in by.
// The kernel looks up the route of an answer before it puts the VIP back as its source. So the
// answer would take the default route, and where that is by another interface than the VIPs
// are on, routers often drop it. No rule of an administrator's for the VIP applies either. Its
// methods may be called one at a time.
type Replies struct {
	client  *Client
	sysctls sysctls
}

const (
	// repliesTable has the way back, and repliesRule is the priority of the rule that leads
	// there. The one before it leads to all routes of the main table but the default one.
	repliesTable, repliesRule = 7957, 7957
)

// farAway are addresses that a node has no route of its own for, by RFC 2544 and RFC 5180:
// they are for tests of devices. Nothing is sent there.
var farAway = map[int]netip.Addr{netlink.FAMILY_V4: netip.MustParseAddr("198.18.0.1"), netlink.FAMILY_V6: netip.MustParseAddr("2001:2::1")}

// NewReplies opens a namespace. It changes nothing.
func NewReplies(opts Options) (*Replies, error) {
	client, err := New(opts)
	if err != nil {
		return nil, err
	}
	client.record = newRecord(client.opts.StateDir, repliesRecord)
	return &Replies{client: client, sysctls: sysctls{root: client.opts.Sysctls, record: client.record}}, nil
}

// Close gives up the sockets. What is in the kernel stays.
func (r *Replies) Close() error { return r.client.Close() }

// uplink is an address of the node on a network of the VIPs.
type uplink struct {
	addr  netip.Addr
	index int
	name  string
}

func (u uplink) family() int {
	if u.addr.Is4() {
		return netlink.FAMILY_V4
	}
	return netlink.FAMILY_V6
}

// Prepare makes these all networks that VIPs are on. It returns, in order, the interfaces by
// which answers are to leave that carry netstate.ReplyMark. The router there is the one by
// which the node's own address on the interface answers, so an administrator gives that address
// a rule, as any host needs that has two networks. Without one answers take the default route.
// It repairs, and may be called again at any time. With no network all is put back.
func (r *Replies) Prepare(ctx context.Context, networks []netip.Prefix) ([]string, error) {
	uplinks, err := r.uplinks(networks)
	if err != nil {
		return nil, err
	}
	// Those by which the default route leads need nothing.
	if uplinks, err = r.besidesDefault(uplinks); err != nil {
		return nil, err
	}
	if err := r.takeIn(ctx, uplinks); err != nil {
		return nil, fmt.Errorf("letting in what comes by the network of the VIPs: %w", err)
	}
	var links []string
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		link, err := r.lead(family, uplinks)
		// A kernel may lack IPv6, or routing by rules.
		if err != nil && !isErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP) {
			return nil, fmt.Errorf("making a way back to clients: %w", err)
		}
		if link != "" {
			links = append(links, link)
		}
	}
	slices.Sort(links)
	return slices.Compact(links), nil
}

// Restore puts everything back as it was found.
func (r *Replies) Restore(ctx context.Context) error {
	if _, err := r.Prepare(ctx, nil); err != nil {
		return err
	}
	return r.client.record.remove()
}

// uplinks returns the node's own addresses on these networks. VIPs have no network: their
// prefix is as long as the address.
func (r *Replies) uplinks(networks []netip.Prefix) ([]uplink, error) {
	if len(networks) == 0 {
		return nil, nil
	}
	links, err := r.client.route.LinkList()
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("listing interfaces: %w", err)
	}
	var found []uplink
	for _, link := range links {
		addresses, err := r.client.route.AddrList(link, netlink.FAMILY_ALL)
		if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
			return nil, fmt.Errorf("listing the addresses of %s: %w", link.Attrs().Name, err)
		}
		for _, address := range addresses {
			addr, ones := fromIP(address.IP), 0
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

// besidesDefault returns the uplinks that the default route of their family does not lead by.
func (r *Replies) besidesDefault(uplinks []uplink) ([]uplink, error) {
	usual := map[int]int{}
	for family := range farAway {
		route, err := r.router(family, nil)
		if err != nil {
			return nil, err
		}
		if route != nil {
			usual[family] = route.LinkIndex
		}
	}
	return slices.DeleteFunc(uplinks, func(u uplink) bool { return usual[u.family()] == u.index }), nil
}

// takeIn makes strict reverse path filters of the uplinks loose, and puts back those of others:
// clients may be reached by another interface.
func (r *Replies) takeIn(ctx context.Context, uplinks []uplink) error {
	file, err := r.client.record.read()
	if err != nil {
		return err
	}
	return r.client.netns.run(ctx, func() error {
		used := map[string]bool{}
		for _, u := range uplinks {
			if !u.addr.Is4() {
				continue
			}
			used[confPath(u.name, "rp_filter")] = true
			if err := r.sysctls.loosen(u.name); err != nil {
				return err
			}
		}
		for name, was := range file.Settings {
			if used[name] {
				continue
			}
			if err := r.sysctls.restoreOne(name, was); err != nil {
				return err
			}
		}
		return nil
	})
}

// lead makes the way back of one family by the first uplink that has one of its own, and
// returns its name. Where there is none, nothing is left of an earlier one.
func (r *Replies) lead(family int, uplinks []uplink) (string, error) {
	for _, u := range uplinks {
		if u.family() != family {
			continue
		}
		own, err := r.router(family, u.addr.AsSlice())
		if err != nil {
			return "", err
		}
		if own == nil || own.LinkIndex != u.index || !gatewayOf(*own).IsValid() {
			continue
		}
		// The rules come first and go last: where there is none there is no route.
		if err := r.makeRules(family); err != nil {
			return "", err
		}
		everywhere := &net.IPNet{IP: make(net.IP, u.addr.BitLen()/8), Mask: net.CIDRMask(0, u.addr.BitLen())}
		return u.name, r.client.route.RouteReplace(&netlink.Route{
			Dst: everywhere, Gw: own.Gw, Via: own.Via, LinkIndex: u.index, Table: repliesTable, Protocol: protoKernel,
		})
	}
	return "", r.leadNowhere(family)
}

// router returns the route from an address of the node, or of none, to far away; nil if there
// is none.
func (r *Replies) router(family int, from net.IP) (*netlink.Route, error) {
	routes, err := r.client.route.RouteGetWithOptions(farAway[family].AsSlice(), &netlink.RouteGetOptions{SrcAddr: from})
	if isErrno(err, unix.ENETUNREACH, unix.EHOSTUNREACH, unix.EACCES, unix.EINVAL) || err == nil && len(routes) == 0 {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("looking up the default route: %w", err)
	}
	return &routes[0], nil
}

// leadNowhere takes the route and the rules of a family away.
func (r *Replies) leadNowhere(family int) error {
	rules, err := r.rules(family)
	if err != nil || len(rules) == 0 {
		return err
	}
	routes, err := r.client.route.RouteListFiltered(family, &netlink.Route{Table: repliesTable}, netlink.RT_FILTER_TABLE)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return fmt.Errorf("listing routes: %w", err)
	}
	for _, route := range routes {
		if err := r.client.route.RouteDel(&route); err != nil && !isErrno(err, unix.ESRCH) {
			return fmt.Errorf("deleting a route: %w", err)
		}
	}
	for _, rule := range rules {
		if err := r.client.route.RuleDel(&rule); err != nil && !isErrno(err, unix.ENOENT) {
			return fmt.Errorf("deleting a routing rule: %w", err)
		}
	}
	return nil
}

// rules returns those of a family that are ours.
func (r *Replies) rules(family int) ([]netlink.Rule, error) {
	all, err := r.client.route.RuleList(family)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, fmt.Errorf("listing routing rules: %w", err)
	}
	return slices.DeleteFunc(all, func(rule netlink.Rule) bool { return !isReplyRule(rule) }), nil
}

// isReplyRule reports whether a rule is one of the two that makeRules adds. Other programs may
// use the same mark.
func isReplyRule(rule netlink.Rule) bool {
	marked := rule.Mark == netstate.ReplyMark && rule.Mask != nil && *rule.Mask == netstate.ReplyMark
	if !marked || rule.Protocol != unix.RTPROT_KERNEL {
		return false
	}
	return rule.Priority == repliesRule && rule.Table == repliesTable ||
		rule.Priority == repliesRule-1 && rule.Table == unix.RT_TABLE_MAIN && rule.SuppressPrefixlen == 0
}

// makeRules makes the rules of a family that are missing. Only the default route is another one for
// answers: all others lead where an administrator wants them to.
func (r *Replies) makeRules(family int) error {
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
		if err := r.client.route.RuleAdd(rule); err != nil && !isErrno(err, unix.EEXIST) {
			return fmt.Errorf("making a routing rule: %w", err)
		}
	}
	return nil
}
