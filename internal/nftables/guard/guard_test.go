package guard

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// Only the elements of the relay's maps change.
func TestAddingRelayedVIPChangesNoRule(t *testing.T) {
	to := map[netip.Addr]netip.Addr{netip.MustParseAddr("192.0.2.100"): netip.MustParseAddr("192.0.2.3")}
	comments := func() []string {
		var list []string
		for _, c := range describe(Settings{Relay: &Relay{Interface: "eth0", Index: 2, To: to}}).Chains {
			for _, r := range c.Rules {
				list = append(list, c.Chain.Table.Name+" "+r.Comment+" "+r.Hash())
			}
		}
		return list
	}
	before := comments()
	to[netip.MustParseAddr("192.0.2.101")] = netip.MustParseAddr("192.0.2.4")
	if diff := cmp.Diff(before, comments()); diff != "" || len(before) == 0 {
		t.Errorf("rules (-before +after):\n%s", diff)
	}
}

func TestHidingRulesAreKeptUntilDirectorsAreKnown(t *testing.T) {
	table := describe(Settings{Features: Marked})
	for _, name := range []string{markChain.Name, revealChain.Name} {
		if !slices.ContainsFunc(table.Chains, func(c nft.Chain) bool { return c.Chain.Name == name && c.KeepRules }) {
			t.Errorf("chain %s does not keep the rules of an earlier process", name)
		}
	}
}
