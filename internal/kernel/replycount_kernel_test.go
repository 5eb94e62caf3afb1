//go:build kernel

package kernel_test

import (
	"testing"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
)

// untrackPods exempts packets from pods from connection tracking, as some network plugins do.
func untrackPods(t *testing.T, node *netlab.NS) {
	t.Helper()
	conn := dialNFT(t, node)
	table := conn.AddTable(&nftables.Table{Name: "untracked", Family: nftables.TableFamilyIPv4})
	chain := conn.AddChain(&nftables.Chain{
		Table: table, Name: "prerouting", Type: nftables.ChainTypeFilter,
		Hooknum: nftables.ChainHookPrerouting, Priority: nftables.ChainPriorityRaw,
	})
	conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: []expr.Any{
		&expr.Payload{Base: expr.PayloadBaseNetworkHeader, Offset: 12, Len: 2, DestRegister: 1},
		&expr.Cmp{Op: expr.CmpOpEq, Register: 1, Data: []byte{10, 244}},
		&expr.Notrack{},
	}})
	flush(t, conn)
}

// Only replies that leave with the VIP as their source count.
func TestNodesCountTheRepliesOfTheirPods(t *testing.T) {
	c := newCluster(t)
	traffic := func() (forwarded, answered uint64) {
		t.Helper()
		for _, hop := range c.hops {
			g, a, err := hop.Traffic(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			forwarded, answered = forwarded+g, answered+a
		}
		return forwarded, answered
	}
	const requests = 8
	count(t, c.client, "tcp", vip4+":80", requests)
	forwarded, answered := traffic()
	if forwarded != requests || answered != requests {
		t.Errorf("%d connections were forwarded to pods and %d answered, want %d of both", forwarded, answered, requests)
	}
	for _, node := range c.nodes {
		untrackPods(t, node)
	}
	if _, err := c.client.ConnectFrom(0, "tcp", vip4+":80", 500*time.Millisecond); err == nil {
		t.Error("a connection succeeded although its replies are untracked: the test is ineffective")
	}
	if more, received := traffic(); more != forwarded+1 || received != answered {
		t.Errorf("after a lost reply the counts are %d connections and %d replies, want %d and %d", more, received, forwarded+1, answered)
	}
}
