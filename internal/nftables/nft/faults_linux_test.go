package nft_test

import (
	"testing"
	"time"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/faults"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

var (
	namespace = nft.Namespace{Timeout: time.Minute}
	table     = &nftables.Table{Name: "test", Family: nftables.TableFamilyINet}
	input     = nft.ChainSpec{Name: "input", Hook: nftables.ChainHookInput}
	output    = nft.ChainSpec{Name: "output", Hook: nftables.ChainHookOutput}
)

// filter has a rule in the used chain, and omits the other.
func filter(used, unused nft.ChainSpec, links ...string) nft.Table {
	t := nft.NewTable(table)
	t.Sets = []nft.Set{nft.InterfaceSet(table, "links", links...)}
	t.AddChain(table, used, nft.NewRule("listed", nft.IIFName.In("links"), nft.Accept()))
	t.Omit(table, unused)
	return t
}

func TestFailedRequests(t *testing.T) {
	update := func() error { return namespace.Ensure(filter(output, input, "eth1", "eth2")) }
	existing := func(n *faults.Node) { n.Must(namespace.Ensure(filter(input, output, "eth0", "eth1"))) }
	for name, scenario := range map[string]faults.Scenario{
		"create": func(*faults.Node) func() error { return update },
		"update": func(n *faults.Node) func() error {
			existing(n)
			// The library hides why a chain was not found. The next Ensure deletes the unused chain.
			n.BestEffort = []string{"nft.Table.queueRemovals"}
			return update
		},
		"replace a saved copy": func(n *faults.Node) func() error {
			t := filter(input, output)
			t.AddChain(table, nft.ChainSpec{Name: "outdated"})
			n.Must(namespace.Ensure(t))
			n.MakeTablesDormant()
			return update
		},
		"delete": func(n *faults.Node) func() error {
			existing(n)
			return func() error { return namespace.DeleteTableOf(nft.InterfaceSet(table, "links").Set) }
		},
	} {
		t.Run(name, func(t *testing.T) { faults.Sweep(t, scenario) })
	}
}
