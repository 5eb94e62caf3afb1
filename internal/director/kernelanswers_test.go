package director

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// busyNode applies changes slowly, as a kernel with thousands of VIPs does.
type busyNode struct{ *fakeNode }

const busyFor = 5 * time.Second

func (n busyNode) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	wakeup.Sleep(ctx, busyFor)
	return n.fakeNode.ApplyAll(ctx, ops)
}

func TestEndOfKernelAnswersIsReportedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		p := startAs(t, "lb-1", n, &manyLeases{}, t.TempDir(), func(c *Config) { c.Kernel = busyNode{n} })
		p.Join(pool())
		advance(time.Second)
		p.plan(oneOfEach(1)...)
		p.SetPeers(peers.Rank{}, nil)
		advance(10 * busyFor)
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true}})
		advance(busyFor - time.Second)
		before, answered := p.changes(), p.kernelAnswers()
		advance(2 * time.Second)
		if answers := p.kernelAnswers(); !answered || answers || p.changes() == before {
			t.Errorf("kernel answers before: %t, after: %t, with %d status changes", answered, answers, p.changes()-before)
		}
	})
}

func TestCopyNeedsCarrierAndTheNodesAddress(t *testing.T) {
	for name, lose := range map[string]func(*netdev.Link){
		"carrier": func(l *netdev.Link) { l.Running = false },
		"address": func(l *netdev.Link) { l.Addresses = nil },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := active(t, &fakeLeases{}, t.TempDir())
				intact, _ := p.node.Link(t.Context(), "eth0")
				broken := intact
				lose(&broken)
				p.node.linkUpdates <- broken
				advance(time.Second)
				expect(t, p.node.fake, plantest.Plan(vip1, rs1, rs2).State)
				p.node.linkUpdates <- intact
				advance(5 * time.Second)
				expect(t, p.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))
			})
		})
	}
}
