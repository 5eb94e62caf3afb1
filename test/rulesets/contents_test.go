//go:build kernel

package rulesets

import (
	"fmt"
	"slices"

	"github.com/google/nftables"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// must ends a case of a property test if err is not nil.
func must(t *rapid.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func connect(t *rapid.T, ns *netlab.NS) *nftables.Conn {
	conn, err := nftables.New(nftables.WithNetNSFd(ns.FD()), nftables.AsLasting())
	must(t, err)
	t.Cleanup(func() { _ = conn.CloseLasting() })
	return conn
}

func flush(t *rapid.T, conn *nftables.Conn) {
	conn.FlushRuleset()
	must(t, conn.Flush())
}

// contents returns the rules of each chain and the sorted elements of each named set. A rule is represented by
// its comment, which has the hash of its expressions. Running nft would be too slow for a property test.
func contents(t *rapid.T, conn *nftables.Conn) map[string][]string {
	all := map[string][]string{}
	chains, err := conn.ListChains()
	must(t, err)
	for _, chain := range chains {
		rules, err := conn.GetRules(chain.Table, chain)
		must(t, err)
		comments := []string{}
		for _, rule := range rules {
			comments = append(comments, string(rule.UserData))
		}
		kind := "chain"
		if chain.Hooknum != nil {
			kind = "base-chain"
		}
		all[objectName(kind, chain.Table, chain.Name)] = comments
	}
	tables, err := conn.ListTables()
	must(t, err)
	for _, table := range tables {
		sets, err := conn.GetSets(table)
		must(t, err)
		for _, set := range sets {
			if !set.Anonymous {
				all[objectName("set", table, set.Name)] = elementsOf(t, conn, set)
			}
		}
	}
	return all
}

func objectName(kind string, table *nftables.Table, name string) string {
	return fmt.Sprintf("%s %s in family %d", kind, name, table.Family)
}

func elementsOf(t *rapid.T, conn *nftables.Conn, set *nftables.Set) []string {
	elements, err := conn.GetSetElements(set)
	must(t, err)
	lines := []string{}
	for _, e := range elements {
		lines = append(lines, fmt.Sprintf("%x-%x %q %s", e.Key, e.KeyEnd, e.Val, e.Comment))
	}
	slices.Sort(lines)
	return lines
}

// sometimes is true in a minority of draws, and shrinks to false.
func sometimes(t *rapid.T, label string) bool {
	return rapid.SampledFrom([]bool{false, false, true}).Draw(t, label)
}

func oneOf[T any](t *rapid.T, label string, values ...T) T {
	return rapid.SampledFrom(values).Draw(t, label)
}
