package guard

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// Only the elements of the relay's maps change.
func TestAddingRelayedVIPChangesNoRule(t *testing.T) {
	to := map[netip.Addr]netip.Addr{netip.MustParseAddr("192.0.2.100"): netip.MustParseAddr("192.0.2.3")}
	comments := func() []string {
		var list []string
		for _, c := range describe(Settings{Relay: &Relay{Interface: "eth0", Index: 2, To: to}}).Chains {
			for _, r := range c.Rules {
				list = append(list, c.Chain.Table.Name+" "+r.Comment)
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
	for _, c := range describe(Settings{Features: Marked}).Chains {
		if name := c.Chain.Name; (name == "mark" || name == "reveal") && (!c.KeepRules || len(c.Rules) > 0) {
			t.Errorf("%d rules replace those of an earlier process in chain %s", len(c.Rules), name)
		}
	}
}
