package nft

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"
)

func TestDifference(t *testing.T) {
	elements := func(pairs ...string) []nftables.SetElement {
		var list []nftables.SetElement
		for _, pair := range pairs {
			list = append(list, nftables.SetElement{Key: []byte(pair[:1]), Val: []byte(pair[1:])})
		}
		return list
	}
	for name, tc := range map[string]struct{ have, want, missing, surplus []nftables.SetElement }{
		"different order": {have: elements("a1", "b2"), want: elements("b2", "a1")},
		"added":           {have: elements("a1"), want: elements("a1", "b2"), missing: elements("b2")},
		"removed":         {have: elements("a1", "b2"), want: elements("b2"), surplus: elements("a1")},
		"changed value":   {have: elements("a1", "b2"), want: elements("a3", "b2"), missing: elements("a3"), surplus: elements("a1")},
		"duplicates":      {have: elements("a1", "a1", "b2", "b2"), want: elements("b2"), surplus: elements("a1")},
	} {
		t.Run(name, func(t *testing.T) {
			for _, d := range []struct{ what, got, want any }{
				{"missing", Difference(tc.want, tc.have), tc.missing},
				{"surplus", Difference(tc.have, tc.want), tc.surplus},
			} {
				if diff := cmp.Diff(d.want, d.got, cmpElements); diff != "" {
					t.Errorf("%s (-want +got):\n%s", d.what, diff)
				}
			}
		})
	}
}

// cmpElements compares elements as multisets.
var cmpElements = cmp.Transformer("elements", func(list []nftables.SetElement) map[string]string {
	values := map[string]string{}
	for _, e := range list {
		values[string(e.Key)+string(e.Val)] += "once "
	}
	return values
})
