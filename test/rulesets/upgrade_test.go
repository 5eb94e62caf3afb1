//go:build kernel

package rulesets

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/nftables/failstatic"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// saveAndLoad returns a new node that has loaded the ruleset of another.
func saveAndLoad(t *testing.T, before *netlab.NS) *netlab.NS {
	t.Helper()
	file := filepath.Join(t.TempDir(), "nftables.conf")
	if err := os.WriteFile(file, []byte(run(t, before, "list", "ruleset")), 0o644); err != nil {
		t.Fatal(err)
	}

	// A bond or a VLAN appears only after the firewall has loaded.
	rebooted := netlab.New(t)
	run(t, rebooted, "-f", file)
	if strings.Contains(list(t, rebooted), `device "eth0"`) {
		t.Error("the copy has a hook on a missing device, which only new kernels accept")
	}
	addUplink(t, rebooted)
	return rebooted
}

func TestAgentWithoutPodsDeletesSavedCopy(t *testing.T) {
	before := newNode(t)
	write(t, before, "node-pods")
	rebooted := saveAndLoad(t, before)
	if err := (&lasthop.LastHop{NetNS: rebooted.FD(), Timeout: time.Minute}).Remove(t.Context()); err != nil {
		t.Fatal(err)
	}
	if strings.Contains(list(t, rebooted), lasthop.TableName) {
		t.Error("the copy remains")
	}
}

func TestSavedRulesetLoadsDormantAndIsReplaced(t *testing.T) {
	for node := range nodes {
		t.Run(node, func(t *testing.T) {
			before := newNode(t)
			write(t, before, node)
			run(t, before, "add table inet filter; add chain inet filter input { type filter hook input priority 0; }")
			rebooted := saveAndLoad(t, before)
			tables := tablePattern.FindAllStringSubmatch(list(t, rebooted), -1)
			if len(tables) < 2 {
				t.Fatalf("%d tables were loaded", len(tables))
			}
			for _, table := range tables {
				dormant := strings.Contains(table[2], "\tflags dormant")
				if ours := strings.Contains(table[1], "lvs-operator"); dormant != ours {
					t.Errorf("%s is dormant: %t", strings.Trim(table[1], " {\n"), dormant)
				}
			}
			if (&lasthop.LastHop{NetNS: rebooted.FD(), Timeout: time.Minute}).Exists() {
				t.Error("the copy passes for a working last hop")
			}
			if vips, err := failstatic.Tables(namespace(rebooted)).Armed("eth0"); len(vips) > 0 || err != nil {
				t.Errorf("the copy has armed %v: %v", vips, err)
			}

			write(t, rebooted, node)
			if diff := cmp.Diff(list(t, before), list(t, rebooted)); diff != "" {
				t.Errorf("after the process has started (-before +after):\n%s", diff)
			}
		})
	}
}

func TestChangedExpressionSurvivesNeitherUpgradeNorRollback(t *testing.T) {
	ns := newNode(t)
	table := &nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyIPv4}
	// The library cannot read dup.
	for _, target := range []string{"192.0.2.1", "192.0.2.2", "192.0.2.1"} {
		version := nft.NewTable(table)
		version.AddChain(table, nft.ChainSpec{Name: "relay"}, nft.NewRule("the same comment", nft.DupTo(nft.Address(addr(target)), uplinkIndex)))
		if err := namespace(ns).Ensure(version); err != nil {
			t.Fatal(err)
		}
		if got := list(t, ns); !strings.Contains(got, "dup to "+target) {
			t.Errorf("the kernel does not relay to %s:\n%s", target, got)
		}
	}
}

// The earlier version has the same chains and comments, but all its rules only match the refused clients.
func TestUpgradeReplacesEveryRule(t *testing.T) {
	first, last, _ := refused.Bounds()
	chainPattern := regexp.MustCompile(`(?ms)^\tchain (\S+) {\n(.*?)^\t}`)
	textPattern := regexp.MustCompile(`(?m) comment "(.*) \[\w+\]"$`)
	families := map[string]nftables.TableFamily{
		"inet": nftables.TableFamilyINet, "ip": nftables.TableFamilyIPv4, "ip6": nftables.TableFamilyIPv6, "netdev": nftables.TableFamilyNetdev,
	}
	for node := range nodes {
		t.Run(node, func(t *testing.T) {
			ns := newNode(t)
			write(t, ns, node)
			want := list(t, ns)
			var earlier nft.Table
			for _, table := range tablePattern.FindAllStringSubmatch(want, -1) {
				words := strings.Fields(table[1])
				for _, chain := range chainPattern.FindAllStringSubmatch(table[2], -1) {
					var rules []nft.Rule
					for _, comment := range textPattern.FindAllStringSubmatch(chain[2], -1) {
						rules = append(rules, nft.NewRule(comment[1], nft.IPv4.Saddr().Between(first, last)))
					}
					earlier.AddChain(&nftables.Table{Family: families[words[1]], Name: words[2]}, nft.ChainSpec{Name: chain[1]}, rules...)
				}
			}
			if err := namespace(ns).Ensure(earlier); err != nil || list(t, ns) == want {
				t.Fatalf("the earlier rules were not written: %v", err)
			}
			write(t, ns, node)
			if diff := cmp.Diff(want, list(t, ns)); diff != "" {
				t.Errorf("(-fresh +upgraded):\n%s", diff)
			}
		})
	}
}
