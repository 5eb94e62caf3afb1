package director

import (
	"context"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// slowAdvertiser is behind until it is told otherwise.
type slowAdvertiser struct {
	Advertiser
	behind atomic.Bool
}

func (s *slowAdvertiser) Advertise(...netip.Addr) { s.behind.Store(true) }
func (s *slowAdvertiser) Hold(...netip.Addr)      {}
func (s *slowAdvertiser) Behind() bool            { return s.behind.Load() }

func TestATakeoverAnnouncesBeforeItChangesTheKernel(t *testing.T) {
	for name, then := range map[string]func(*slowAdvertiser){
		"all VIPs are announced":    func(s *slowAdvertiser) { s.behind.Store(false) },
		"the network takes no more": func(*slowAdvertiser) { pass(young) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newTeam(t, cut(1))
				m.start("lb-1")
				pass(5 * time.Second)
				m.start("lb-2")
				pass(5 * time.Second)
				successor, slow := m.up["lb-2"], &slowAdvertiser{}
				successor.present().advertising.use(slow)
				m.stop("lb-1")
				pass(2 * judgeEvery)
				if !successor.Active(0) || successor.Status().KernelAnswers {
					t.Fatalf("lb-2 is active: %t, and its kernel answers: %t; want it to announce first", successor.Active(0), successor.Status().KernelAnswers)
				}
				then(slow)
				if pass(2 * judgeEvery); !successor.Status().KernelAnswers {
					t.Error("the kernel of the lone director does not answer")
				}
			})
		})
	}
}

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
