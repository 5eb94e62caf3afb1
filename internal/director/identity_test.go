package director

import (
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// setAddresses replaces the addresses of eth0. The prefix ~ marks a transient address, and + a leased one.
func (n *fakeNode) setAddresses(list string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.link.Addresses, n.link.Ranks = nil, netstate.AddressRanks{}
	for field := range strings.FieldsSeq(list) {
		text, transient := strings.CutPrefix(field, "~")
		text, leased := strings.CutPrefix(text, "+")
		prefix := netip.MustParsePrefix(text)
		if leased {
			n.link.Ranks[prefix] = netstate.LeasedAddress
		}
		n.link.Addresses = append(n.link.Addresses, prefix)
		if transient {
			n.link.Ranks[prefix] = netstate.TransientAddress
		}
	}
	n.linkUpdates <- n.link
}

func (w *fakeGossip) boundTo() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cfg.Bind.String()
}

func TestDirectorKeepsItsAddress(t *testing.T) {
	type step struct{ addresses, want string }
	for name, tc := range map[string]struct {
		// reported is the address in the status that an earlier process left.
		reported string
		steps    []step
	}{
		"keepalived": {"", []step{
			{"~192.168.11.5/24 192.168.11.21/24", "192.168.11.21"},
			{"10.0.0.5/24 192.168.11.21/24", "192.168.11.21"},
		}},
		"a public network for the VIPs": {"", []step{{"10.0.0.21/24 203.0.113.2/28", "10.0.0.21"}}},
		"privacy addresses": {"", []step{
			{"~fd00:11::5/64 fd00:11::21/64", "fd00:11::21"},
			{"~fd00:11::3/64 ~fd00:11::21/64", "fd00:11::21"},
		}},
		"a unique local network for the VIPs": {"", []step{{"2001:db8:1::7/64 fd00:11::21/64", "2001:db8:1::7"}}},
		"keepalived in a provider's prefix":   {"", []step{{"+2001:db8:1::7/64 2001:db8:1::53/64 fd00:11::21/64", "fd00:11::21"}}},
		"a second unique local network":       {"", []step{{"+fd00:1::7/64 fd00:11::21/64", "fd00:1::7"}}},
		"a new prefix": {"", []step{
			{"+2001:db8:1::7/64 fd00:11::21/64", "fd00:11::21"},
			{"~2001:db8:1::7/64 2001:db8:2::8/64 fd00:11::21/64", "fd00:11::21"},
		}},
		"an upgrade": {"2001:db8:1::7", []step{
			{"2001:db8:1::7/64 fd00:11::21/64", "2001:db8:1::7"},
			{"~2001:db8:1::7/64 2001:db8:2::8/64 fd00:11::21/64", "2001:db8:1::7"},
			{"+2001:db8:2::8/64 fd00:11::21/64", "fd00:11::21"},
		}},
		"a gap without addresses": {"fd00:11::21", []step{
			{"fd00:11::5/64 fd00:11::21/64", "fd00:11::21"},
			{"fe80::1/64", ""},
			{"fd00:11::5/64 fd00:11::21/64", "fd00:11::21"},
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				node, g, leases, dir := newNode(21), &fakeGossip{}, &fakeLeases{}, t.TempDir()
				node.setAddresses(tc.steps[0].addresses)
				p, settings := startGossiping(t, node, g, leases, dir), pool()
				settings.Within = []netip.Addr{netip.MustParseAddr("fd00:11::200"), netip.MustParseAddr("203.0.113.8")}
				p.Join(settings)
				p.SetGossipKeys([][]byte{keylist.NewKey()})
				p.SetPeers(peers.Rank{}, nil)
				p.plan(vip1)
				p.KeepAddresses(&v1alpha1.DirectorStatus{Address: tc.reported})
				for _, step := range tc.steps {
					node.setAddresses(step.addresses)
					advance(time.Second)
					got := p.Status()
					if step.want != "" && (got.Address.String() != step.want || g.boundTo() != step.want) {
						t.Errorf("with %s, it reports %s and gossips from %s, want %s", step.addresses, got.Address, g.boundTo(), step.want)
					}
					p.KeepAddresses(&v1alpha1.DirectorStatus{Address: got.Address.String(), IPv6Address: got.IPv6Address.String()})
				}

				p.stop()
				leases.setUnavailable(true)
				g = &fakeGossip{}
				startGossiping(t, node, g, leases, dir)
				advance(time.Second)
				if want := tc.steps[len(tc.steps)-1].want; g.boundTo() != want {
					t.Errorf("after a restart without the API server, it gossips from %s, want %s", g.boundTo(), want)
				}
			})
		})
	}
}
