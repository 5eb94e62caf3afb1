//go:build kernel

package routetable_test

import (
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
)

func TestOnlyOurRulesWithTheReplyMarkAreDeleted(t *testing.T) {
	ns := netlab.New(t)
	add := func(family, priority, table, suppress int, protocol uint8) {
		t.Helper()
		rule := netlink.NewRule()
		rule.Family, rule.Priority, rule.Table, rule.SuppressPrefixlen, rule.Protocol = family, priority, table, suppress, protocol
		rule.Mark, rule.Mask = 0x1000, new(uint32(0x1000))
		if err := ns.Links().RuleAdd(rule); err != nil {
			t.Fatal(err)
		}
	}
	both := []int{netlink.FAMILY_V4, netlink.FAMILY_V6}
	for _, family := range both {
		// Our rules.
		add(family, 7956, unix.RT_TABLE_MAIN, 0, unix.RTPROT_KERNEL)
		add(family, 7957, 7957, -1, unix.RTPROT_KERNEL)
		// The rules of other programs.
		add(family, 100, 100, -1, unix.RTPROT_KERNEL)
		add(family, 200, unix.RT_TABLE_MAIN, 0, unix.RTPROT_STATIC)
		add(family, 7957, 300, -1, unix.RTPROT_STATIC)
	}
	replies, err := routetable.NewReplies(netns.Options{NetNS: ns.Path(), StateDir: t.TempDir(), Timeout: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = replies.Close() })
	if _, err := replies.Prepare(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	for _, family := range both {
		rules, err := ns.Links().RuleList(family)
		if err != nil {
			t.Fatal(err)
		}
		var tables []int
		for _, rule := range rules {
			if rule.Mark != 0 {
				tables = append(tables, rule.Table)
			}
		}
		if want := []int{100, unix.RT_TABLE_MAIN, 300}; !slices.Equal(tables, want) {
			t.Errorf("family %d: the remaining rules lead to the tables %v, want %v", family, tables, want)
		}
	}
}
