//go:build kernel

package kernel_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

func TestSpoofedNodeAddressesDoNotReachAService(t *testing.T) {
	l := newLab(t)
	l.program(guarded, strings.NewReplacer("TCP", "UDP", "weight 2", "weight 0").Replace(web4))
	received := l.servers[0].ReceiveUDP(vip4 + ":80")
	l.client.SendUDP(l.director.MAC("eth0"), director4+":1000", vip4+":80", "spoofed")
	l.client.SendUDP(l.director.MAC("eth0"), client4+":1000", vip4+":80", "honest")
	if got := received("honest"); len(got) != 1 {
		t.Errorf("the real server received %q", got)
	}
}

// A new process rewrites the rules before it knows any plan.
func TestANewProcessKeepsTheRulesOfExistingEntries(t *testing.T) {
	l := newLab(t)
	l.program(guarded, web4+refusesEleven)
	prepare(t, open(t, l.director), guarded)
	wantAnswers(t, l.client, vip4+":80", map[string]bool{client4: true, "192.0.2.11": false})

	w := newTwins(t)
	w.program("marked ")
	prepare(t, open(t, w.hosts[0]), guarded)
	w.wantNoLoop(families["IPv4"])
}

// Each of these chains costs every IPv4 packet about 4% of what IPVS does. See make bench-datapath.
func TestUnusedBaseChainsAreRemoved(t *testing.T) {
	l := newLab(t)
	conn := dialNFT(t, l.director)
	table := conn.AddTable(&nftables.Table{Name: "lvs-operator", Family: nftables.TableFamilyINet})
	for _, name := range []string{"unmark", "reveal"} {
		conn.AddChain(nft.ChainSpec{Name: name, Hook: nftables.ChainHookInput}.In(table).Chain)
	}
	flush(t, conn)
	l.program(guarded, web4)
	startSync(t, l.kernel, ipvs.Sync{})
	chains, err := conn.ListChainsOfTableFamily(table.Family)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, chain := range chains {
		if chain.Type == nftables.ChainTypeFilter {
			names = append(names, chain.Name)
		}
	}
	slices.Sort(names)
	if diff := cmp.Diff([]string{"after-ipvs", "lost-in", "lost-out", "output", "prerouting"}, names); diff != "" {
		t.Errorf("base chains (-want +got):\n%s", diff)
	}
}
