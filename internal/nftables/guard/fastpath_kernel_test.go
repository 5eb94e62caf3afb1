//go:build kernel

package guard_test

import (
	"context"
	"net"
	"slices"
	"testing"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/guard"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// treatment counts the packets that have passed the guard's prerouting chain, by their state.
type treatment struct{ passed, untracked, fromDirector, local uint64 }

// treat sends three datagrams from host 2.
func (f *rangeFixture) treat() (got treatment) {
	f.t.Helper()
	table := &nftables.Table{Name: "observer", Family: nftables.TableFamilyINet}
	family := nft.FamilyOf(f.port.VIP)
	observed := nft.All(family.Saddr().Between(f.host(2), f.host(2)), nft.IsUDP())
	chain := nft.ChainSpec{Name: "observer", Hook: nftables.ChainHookPrerouting, Priority: -295}.In(table,
		family.Rule("passed", observed, nft.Counter()),
		family.Rule("untracked", observed, nft.IsUntracked(), nft.Counter()),
		family.Rule("director", observed, nft.IsFromDirector(), nft.Counter()),
		family.Rule("local", observed, nft.IsFromLocalClient(), nft.Counter()),
		family.Rule("done", observed, nft.Drop()))
	f.nft.AddTable(table)
	f.must(nft.Table{Chains: []nft.Chain{chain}}.Queue(f.nft))
	f.must(f.nft.Flush())
	for range 3 {
		f.must(f.send(2))
	}
	// The kernel may process packets after they were sent, but keeps their order.
	f.must(f.send(1))
	_, err := f.receive()
	f.must(err)
	for prefix, count := range map[string]*uint64{"passed": &got.passed, "untracked": &got.untracked, "director": &got.fromDirector, "local": &got.local} {
		*count, err = nft.CountedPackets(f.nft, chain.Chain, prefix)
		f.must(err)
	}
	return got
}

// rebuild replaces the guard with one that has further entries for the port.
func (f *rangeFixture) rebuild(directors []net.HardwareAddr, entries []netstate.GuardKey) {
	f.t.Helper()
	f.nft.FlushRuleset()
	f.must(f.nft.Flush())
	settings := guard.Settings{Uplink: "eth0", Directors: &directors, Missing: restrictedUplink.Missing}
	_, err := f.guard.Ensure(f.t.Context(), settings, func(context.Context) ([]netstate.GuardKey, error) {
		return append(entries, netstate.GuardKey{VIP: f.port.VIP}, f.port), nil
	})
	f.must(err)
}

func TestPacketsFromDirectorsSkipOnlyRulesWithoutEffect(t *testing.T) {
	withRangeFixture(t, func(t *testing.T, f *rangeFixture) {
		t.Helper()
		with := func(change func(*netstate.GuardKey)) []netstate.GuardKey {
			k := f.port
			change(&k)
			return []netstate.GuardKey{k}
		}
		refusing := func(host int) []netstate.GuardKey {
			return with(func(k *netstate.GuardKey) { k.Refused = netstate.NewClientRange(f.host(host), f.host(host)) })
		}
		limited := with(func(k *netstate.GuardKey) {
			k.Limit = netstate.Limit{PerSecond: 1, Of: netstate.ServicePort{Protocol: k.Protocol, Number: k.Port}}
		})
		scheduled := treatment{passed: 3, untracked: 3, fromDirector: 3}
		others := slices.Repeat([]net.HardwareAddr{{2, 0, 0, 0, 0, 1}}, 4)
		for name, tc := range map[string]struct {
			entries []netstate.GuardKey
			want    treatment
		}{
			"plain":       {nil, scheduled},
			"admitted":    {refusing(3), scheduled},
			"refused":     {refusing(2), treatment{}},
			"limited":     {limited, scheduled},
			"masqueraded": {with(func(k *netstate.GuardKey) { k.Masqueraded = true }), treatment{passed: 3, untracked: 3, local: 3}},
			"proxied":     {with(func(k *netstate.GuardKey) { k.Proxied = true }), treatment{passed: 3}},
		} {
			for _, directors := range [][]net.HardwareAddr{{others[0], f.sender}, append(others, f.sender)} {
				f.rebuild(directors, tc.entries)
				if got := f.treat(); got != tc.want {
					t.Errorf("%s, %d directors: got %+v, want %+v", name, len(directors), got, tc.want)
				}
				if name == "proxied" {
					continue
				}
				f.nft.FlushChain(f.chain("classify"))
				if got := f.treat(); got != tc.want {
					t.Errorf("%s, %d directors, with only the fast path: got %+v, want %+v", name, len(directors), got, tc.want)
				}
			}
		}
	})
}
