package faults

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/google/nftables"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// state describes the node in sorted lines. It omits what differs between equal runs, such as handles and MAC addresses.
func (n *Node) state() []string {
	lines := slices.Concat(n.tables(), n.links(), n.routes(), n.files())
	if n.Observe != nil {
		lines = append(lines, fmt.Sprintf("observed %+v", n.Observe()))
	}
	slices.Sort(lines)
	return lines
}

// dump repeats a netlink dump that the kernel has interrupted.
func dump[T any](n *Node, list func() ([]T, error)) []T {
	n.T.Helper()
	for {
		if items, err := list(); !errors.Is(err, netlink.ErrDumpInterrupted) {
			n.Must(err)
			return items
		}
	}
}

func (n *Node) tables() (lines []string) {
	conn, err := nftables.New(nftables.AsLasting())
	n.Must(err)
	defer func() { n.Must(conn.CloseLasting()) }()
	for _, chain := range dump(n, conn.ListChains) {
		name := fmt.Sprintf("chain %d %s %s", chain.Table.Family, chain.Table.Name, chain.Name)
		lines = append(lines, name)
		// The library cannot decode all rules. The user data of one has its comment and a hash.
		rules, _ := conn.GetRules(chain.Table, chain)
		for i, rule := range rules {
			lines = append(lines, fmt.Sprintf("%s: %d %q", name, i, rule.UserData))
		}
	}
	for _, table := range dump(n, conn.ListTables) {
		lines = append(lines, fmt.Sprintf("table %d %s, flags %x", table.Family, table.Name, table.Flags))
		for _, set := range dump(n, func() ([]*nftables.Set, error) { return conn.GetSets(table) }) {
			if set.Anonymous {
				continue
			}
			name := fmt.Sprintf("set %d %s %s", table.Family, table.Name, set.Name)
			lines = append(lines, name)
			for _, e := range dump(n, func() ([]nftables.SetElement, error) { return conn.GetSetElements(set) }) {
				lines = append(lines, fmt.Sprintf("%s: %x-%x %q", name, e.Key, e.KeyEnd, e.Val))
			}
		}
	}
	return lines
}

func (n *Node) links() (lines []string) {
	for _, link := range dump(n, netlink.LinkList) {
		name := link.Attrs().Name
		lines = append(lines, fmt.Sprintf("link %s: flags %x, MTU %d", name, link.Attrs().RawFlags&(unix.IFF_UP|unix.IFF_NOARP), link.Attrs().MTU))
		for _, address := range dump(n, func() ([]netlink.Addr, error) { return netlink.AddrList(link, netlink.FAMILY_ALL) }) {
			if address.IP.To4() != nil || !address.IP.IsLinkLocalUnicast() {
				lines = append(lines, fmt.Sprintf("link %s: address %s, scope %d", name, address.IPNet, address.Scope))
			}
		}
		for _, neighbor := range dump(n, func() ([]netlink.Neigh, error) { return netlink.NeighList(link.Attrs().Index, netlink.FAMILY_ALL) }) {
			if neighbor.State == netlink.NUD_PERMANENT {
				lines = append(lines, fmt.Sprintf("link %s: neighbor %s", name, neighbor.IP))
			}
		}
		lines = append(lines, n.filters(link)...)
		for _, setting := range []string{"rp_filter", "arp_ignore", "arp_announce", "accept_local", "forwarding"} {
			lines = append(lines, n.file(filepath.Join("/proc/sys/net/ipv4/conf", name), setting))
		}
	}
	return lines
}

func (n *Node) filters(link netlink.Link) (lines []string) {
	name := link.Attrs().Name
	for _, qdisc := range dump(n, func() ([]netlink.Qdisc, error) { return netlink.QdiscList(link) }) {
		if qdisc.Type() == "clsact" {
			lines = append(lines, fmt.Sprintf("link %s: clsact", name))
		}
	}
	for _, hook := range []uint32{netlink.HANDLE_MIN_INGRESS, netlink.HANDLE_MIN_EGRESS} {
		for _, filter := range dump(n, func() ([]netlink.Filter, error) { return netlink.FilterList(link, hook) }) {
			lines = append(lines, fmt.Sprintf("link %s: filter %s at %x", name, filter.Type(), hook))
		}
	}
	return lines
}

func (n *Node) routes() (lines []string) {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		for _, r := range dump(n, func() ([]netlink.Route, error) {
			return netlink.RouteListFiltered(family, &netlink.Route{}, netlink.RT_FILTER_TABLE)
		}) {
			// The kernel adds the routes of IPv6 addresses and links in the background.
			localOrOnLink := r.Table == unix.RT_TABLE_LOCAL || r.Dst.IP.IsLinkLocalUnicast()
			if family == netlink.FAMILY_V6 && localOrOnLink {
				continue
			}
			var device string
			if link, err := netlink.LinkByIndex(r.LinkIndex); err == nil {
				device = link.Attrs().Name
			}
			lines = append(lines, fmt.Sprintf("route %s via %s dev %s, table %d, type %d", r.Dst, r.Gw, device, r.Table, r.Type))
		}
		for _, r := range dump(n, func() ([]netlink.Rule, error) { return netlink.RuleList(family) }) {
			lines = append(lines, fmt.Sprintf("rule %d of family %d: to %s, mark %x, table %d", r.Priority, family, r.Dst, r.Mark, r.Table))
		}
	}
	return lines
}

func (n *Node) files() (lines []string) {
	entries, err := os.ReadDir(n.StateDir)
	n.Must(err)
	for _, entry := range entries {
		lines = append(lines, n.file(n.StateDir, entry.Name()))
	}
	return lines
}

func (n *Node) file(dir, name string) string {
	content, err := os.ReadFile(filepath.Join(dir, name))
	n.Must(err)
	return fmt.Sprintf("file %s: %s", strings.TrimPrefix(filepath.Join(dir, name), n.StateDir), content)
}
