package director

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// busyNode takes long for each change, as a kernel with thousands of VIPs does.
type busyNode struct{ *node }

const busyFor = 5 * time.Second

func (n busyNode) ApplyAll(ctx context.Context, ops []netstate.Op) []error {
	wait(ctx, busyFor)
	return n.node.ApplyAll(ctx, ops)
}

func TestAKernelThatAnswersNoMoreIsReportedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		p := startAs(t, "lb-1", n, &manyLeases{}, t.TempDir(), func(c *Config) { c.Kernel = busyNode{n} })
		p.Join(pool())
		pass(time.Second)
		p.plan(oneOfEach(1)...)
		p.SetPeers(Rank{}, nil)
		pass(10 * busyFor)
		p.SetPeers(Rank{}, []Peer{{Node: "lb-2", Live: true}})
		pass(busyFor - time.Second)
		before, answered := p.changes(), p.Status().KernelAnswers
		pass(2 * time.Second)
		if answers := p.Status().KernelAnswers; !answered || answers || p.changes() == before {
			t.Errorf("the kernel answered: %t, answers: %t, and that was told %d times", answered, answers, p.changes()-before)
		}
	})
}
