package agent

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

func parseFields(text string) (all []netip.Prefix) {
	for field := range strings.FieldsSeq(text) {
		all = append(all, netip.MustParsePrefix(field))
	}
	return all
}

// Each step lists the node's addresses in order of preference, and the one that directors must use. A new process
// handles each step.
func TestDirectorsKeepKnowingTheNodeByOneAddress(t *testing.T) {
	type step struct{ addresses, want string }
	for name, tc := range map[string]struct {
		vip, networks string
		// reported is the status that a previous agent left.
		reported string
		steps    []step
	}{
		"keepalived's address comes and goes": {"192.0.2.200", "192.0.2.0/24", "", []step{
			{"192.0.2.31/24", "192.0.2.31"},
			{"192.0.2.5/24 192.0.2.31/24", "192.0.2.31"},
			{"192.0.2.31/24", "192.0.2.31"},
		}},
		"privacy addresses rotate": {"fd00::200", "fd00::/64", "", []step{
			{"192.0.2.31/24 fd00::9/64 fd00::5/64", "fd00::9"},
			{"192.0.2.31/24 fd00::9/64 fd00::3/64 fd00::5/64", "fd00::9"},
			{"192.0.2.31/24 fd00::3/64 fd00::9/64", "fd00::9"}, // All are deprecated.
		}},
		"a provider's prefix appears and changes": {"fd00::200", "2001:db8:1::/64 2001:db8:2::/64 fd00::/64", "", []step{
			{"fd00::9/64", "fd00::9"},
			{"2001:db8:2::7/64 fd00::9/64", "fd00::9"},
			{"2001:db8:1::8/64 fd00::9/64", "fd00::9"},
		}},
		"the choice in a second network stays": {"198.51.100.200", "198.51.100.0/24", "", []step{
			{"192.0.2.31/24 198.51.100.31/24", "198.51.100.31"},
			{"192.0.2.32/24 198.51.100.5/24 198.51.100.31/24", "198.51.100.31"},
		}},
		"an upgrade keeps a secondary address": {"192.0.2.200", "192.0.2.0/24", "192.0.2.5/24 192.0.2.6/24 192.0.2.31/24", []step{
			{"192.0.2.31/24 192.0.2.5/24 192.0.2.6/24", "192.0.2.5"},
			{"192.0.2.31/24 192.0.2.6/24", "192.0.2.31"},
			{"192.0.2.31/24 192.0.2.5/24 192.0.2.6/24", "192.0.2.31"},
		}},
		"a host address does not succeed the choice": {"192.0.2.200", "192.0.2.0/24", "", []step{
			{"192.0.2.31/24 192.0.2.5/32", "192.0.2.31"},
			{"192.0.2.32/24 192.0.2.5/32", "192.0.2.32"},
		}},
		"a host address does not outlast a gap": {"192.0.2.200", "192.0.2.0/24", "", []step{
			{"192.0.2.31/24 192.0.2.250/32", "192.0.2.31"},
			{"192.0.2.250/32", "192.0.2.250"},
			{"192.0.2.31/24 192.0.2.250/32", "192.0.2.31"},
		}},
		"a node has only host addresses": {"192.0.2.200", "192.0.2.0/24", "", []step{
			{"192.0.2.31/32", "192.0.2.31"},
			{"192.0.2.5/32 192.0.2.31/32", "192.0.2.31"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.reconcileAfter(0)
			node := f.node()
			node.Status.Addresses = strings.Fields(tc.reported)
			if err := f.api.Status().Update(t.Context(), &node); err != nil {
				t.Fatal(err)
			}
			directors := topology.Topology{VIP: netip.MustParseAddr(tc.vip), Primary: parseFields(tc.networks)}
			for _, step := range tc.steps {
				f.addresses = parseFields(step.addresses)
				f.restart()
				f.reconcileAfter(time.Second)
				reported := f.node().Status.Addresses
				got := directors.RouteTo(topology.Node{Addresses: addrsOf(reported)}).Addr
				if got.String() != step.want || len(reported) != len(f.addresses) {
					t.Errorf("with %s, the status lists %v and directors use %s, want %s", step.addresses, reported, got, step.want)
				}
			}
		})
	}
}

func addrsOf(prefixes []string) (all []netip.Addr) {
	for _, text := range prefixes {
		all = append(all, netip.MustParsePrefix(text).Addr())
	}
	return all
}
