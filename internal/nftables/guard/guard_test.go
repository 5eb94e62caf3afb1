package guard

import (
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func TestOnlyElementsThatDifferAreWritten(t *testing.T) {
	elements := func(pairs ...string) []nftables.SetElement {
		var list []nftables.SetElement
		for _, pair := range pairs {
			list = append(list, nftables.SetElement{Key: []byte(pair[:1]), Val: []byte(pair[1:])})
		}
		return list
	}
	for name, tc := range map[string]struct{ have, want, missing, surplus []nftables.SetElement }{
		"the same in another order": {have: elements("a1", "b2"), want: elements("b2", "a1")},
		"one more":                  {have: elements("a1"), want: elements("a1", "b2"), missing: elements("b2")},
		"one less":                  {have: elements("a1", "b2"), want: elements("b2"), surplus: elements("a1")},
		"another value":             {have: elements("a1", "b2"), want: elements("a3", "b2"), missing: elements("a3"), surplus: elements("a1")},
		"one that is listed twice":  {have: elements("a1", "a1", "b2", "b2"), want: elements("b2"), surplus: elements("a1")},
	} {
		t.Run(name, func(t *testing.T) {
			for _, d := range []struct{ what, got, want any }{
				{"missing", nft.Difference(tc.want, tc.have), tc.missing},
				{"surplus", nft.Difference(tc.have, tc.want), tc.surplus},
			} {
				if diff := cmp.Diff(d.want, d.got, cmpEmpty); diff != "" {
					t.Errorf("%s (-want +got):\n%s", d.what, diff)
				}
			}
		})
	}
}

// cmpEmpty takes no elements for no elements.
var cmpEmpty = cmp.Transformer("elements", func(list []nftables.SetElement) map[string]string {
	values := map[string]string{}
	for _, e := range list {
		values[string(e.Key)+string(e.Val)] += "once "
	}
	return values
})

// TestAnotherVIPToHandOnChangesNoRule: only elements of the relay's maps change.
func TestAnotherVIPToHandOnChangesNoRule(t *testing.T) {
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

// TestSetsHaveIdentifiersOfTheirOwn: they go into one transaction.
func TestSetsHaveIdentifiersOfTheirOwn(t *testing.T) {
	seen := map[uint32]string{}
	for _, s := range describe(Settings{Relay: &Relay{}}).Sets {
		if other, again := seen[s.Set.ID]; again || s.Set.ID == 0 {
			t.Errorf("%s has identifier %d, as %s has", s.Set.Name, s.Set.ID, other)
		}
		seen[s.Set.ID] = s.Set.Name
	}
}
