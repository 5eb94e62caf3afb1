package routetable

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
)

// The kernel looks up local addresses at priority 0, and evaluates rules of one priority in the order of their
// creation. The rule of a VIP therefore has priority 0 too, and the kernel's is added again behind it.

// standInPriority is that of a rule that looks up local addresses meanwhile.
const standInPriority = 1

// kernelRule has the protocol that systemd-networkd does not remove.
func kernelRule(vip netip.Addr, priority, table int) *netlink.Rule {
	rule := netlink.NewRule()
	rule.Family = netdev.Family(vip)
	rule.Priority = priority
	rule.Table = table
	rule.Protocol = unix.RTPROT_KERNEL
	return rule
}

// vipRule matches only packets of local processes, and the reverse path of replies from another server.
func vipRule(vip netip.Addr) *netlink.Rule {
	rule := kernelRule(vip, 0, localClientsTable)
	rule.IifName = "lo"
	rule.Dst = netdev.HostNet(vip)
	return rule
}

func (c *LocalClients) prepareRule(vip netip.Addr) error {
	if err := c.addRule(vipRule(vip)); err != nil {
		return err
	}
	rules, err := c.ns.Route.RuleList(netdev.Family(vip))
	if err != nil {
		return fmt.Errorf("listing routing rules: %w", err)
	}
	own := slices.IndexFunc(rules, func(r netlink.Rule) bool {
		return r.Table == localClientsTable && r.Dst != nil && r.Dst.IP.Equal(vip.AsSlice())
	})
	local := slices.IndexFunc(rules, func(r netlink.Rule) bool { return r.Table == unix.RT_TABLE_LOCAL && r.Priority <= 0 })
	if local >= 0 && local < own {
		// A rule can be moved only by deleting it and adding it again, and without this one the host would not
		// recognize its own addresses. The stand-in covers that gap, even if the process is killed in between.
		if err := c.addRule(kernelRule(vip, standInPriority, unix.RT_TABLE_LOCAL)); err != nil {
			return err
		}
		original := kernelRule(vip, 0, unix.RT_TABLE_LOCAL)
		original.Protocol = rules[local].Protocol
		if err := c.ns.Route.RuleDel(original); err != nil {
			return fmt.Errorf("moving the rule for local addresses: %w", err)
		}
	}
	return c.replaceStandIn(vip)
}

// replaceStandIn completes a move of the rule for local addresses, also that of a process that was killed.
func (c *LocalClients) replaceStandIn(vip netip.Addr) error {
	standIn := kernelRule(vip, standInPriority, unix.RT_TABLE_LOCAL)
	rules, err := c.ns.Route.RuleList(standIn.Family)
	if err != nil {
		return fmt.Errorf("listing routing rules: %w", err)
	}
	if !slices.ContainsFunc(rules, func(r netlink.Rule) bool {
		return r.Table == standIn.Table && r.Priority == standIn.Priority && r.Protocol == standIn.Protocol
	}) {
		return nil
	}
	if err := c.addRule(kernelRule(vip, 0, unix.RT_TABLE_LOCAL)); err != nil {
		return err
	}
	return c.ns.Route.RuleDel(standIn)
}

func (c *LocalClients) addRule(rule *netlink.Rule) error {
	if err := c.ns.Route.RuleAdd(rule); err != nil && !netns.IsErrno(err, unix.EEXIST) {
		return fmt.Errorf("adding a routing rule: %w", err)
	}
	return nil
}

func (c *LocalClients) deleteRule(vip netip.Addr) error {
	err := c.ns.Route.RuleDel(vipRule(vip))
	switch {
	case netns.IsErrno(err, unix.EAFNOSUPPORT, unix.EOPNOTSUPP):
		return nil // Prepare has failed on a kernel without policy routing.
	case netns.IsErrno(err, unix.ENOENT):
		err = nil
	}
	return errors.Join(err, c.replaceStandIn(vip))
}
