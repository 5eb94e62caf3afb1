package director

import (
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// planOver delivers VIPs whose real servers are reached through links.
func (p *process) planOver(links []string, keys ...netstate.Key) {
	for _, key := range keys {
		d := plantest.Plan(key, rs1, rs2)
		d.Links = links
		p.Plans.Program(d)
	}
}

func wantLinks(t *testing.T, n *fakeNode, want ...string) {
	t.Helper()
	if prepared, _ := n.fake.Node(); !slices.Equal(prepared.Links, want) {
		t.Errorf("prepared %v, want links %v", prepared.Links, want)
	}
}

// countPrepares counts the calls of Prepare from now on.
func (n *fakeNode) countPrepares() func() int {
	prepared := 0
	n.Script(func(c kernelCall) kernelFault {
		if c.Method == "Prepare" {
			prepared++
		}
		return kernelWorks
	})
	return func() int { return prepared }
}

func TestServerLinksArePreparedImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.plan(vip1, vip2)
		advance(time.Second)
		prepared := p.node.countPrepares()
		wantLinks(t, p.node)
		p.planOver([]string{"veth1", "veth2"}, vip1)
		p.planOver([]string{"veth0", "veth1"}, vip2)
		advance(100 * time.Millisecond)
		wantLinks(t, p.node, "veth0", "veth1", "veth2")
		if prepared() != 1 {
			t.Errorf("prepared %d times for two plans, want once", prepared())
		}
		// The set of links does not change.
		p.planOver([]string{"veth0", "veth1", "veth2"}, vip2)
		advance(100 * time.Millisecond)
		if prepared() != 1 {
			t.Errorf("prepared %d times for links that were prepared, want once", prepared())
		}
		p.planOver(nil, vip1, vip2)
		advance(100 * time.Millisecond)
		wantLinks(t, p.node)
	})
}

func TestServerLinksStayWhileVIPLingers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.planOver([]string{"veth1"}, vip1)
		advance(time.Second)
		p.mu.Lock()
		delete(p.desired, vip1)
		p.mu.Unlock()
		p.Plans.Remove(vip1)
		advance(programmer.LingerTime - 10*time.Second)
		wantLinks(t, p.node, "veth1")
		advance(30*time.Second + programmer.AuditInterval)
		wantLinks(t, p.node)
	})
}

func TestServerLinksSurviveRestart(t *testing.T) {
	for name, tc := range map[string]struct{ unavailable, noCheckpoint bool }{
		"API server available": {}, "API server unavailable": {unavailable: true}, "no checkpoint": {noCheckpoint: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, dir := &fakeLeases{}, t.TempDir()
				first := active(t, l, dir)
				first.planOver([]string{"veth1"}, vip1)
				advance(time.Second)
				l.setUnavailable(tc.unavailable)
				first.stop()
				if tc.noCheckpoint {
					if err := first.checkpoints.Remove(); err != nil {
						t.Fatal(err)
					}
				}

				second := start(t, "lb-1", first.node, l, dir)
				if tc.noCheckpoint {
					second.Join(pool())
				}
				advance(time.Second)
				wantLinks(t, second.node, "veth1") // No plan has arrived yet.
				if tc.unavailable {
					advance(2*checkpointDelay + programmer.AuditInterval)
					wantLinks(t, second.node, "veth1")
				}
				l.setUnavailable(false)
				second.Join(pool())
				second.planOver([]string{"veth2"}, vip1)
				advance(100 * time.Millisecond)
				if !tc.unavailable {
					wantLinks(t, second.node, "veth1", "veth2") // More plans may follow.
				}
				second.Synced("default")
				advance(100 * time.Millisecond)
				wantLinks(t, second.node, "veth2")
			})
		})
	}
}

func TestNodeIsPreparedForLocalPods(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, n, dir := &fakeLeases{}, newNode(11), t.TempDir()
		first := start(t, "lb-1", n, l, dir)
		prepared := func() []string {
			node, _ := n.fake.Node()
			return node.Links
		}
		prepareAgain := func(d *Director) []string {
			Repairs{d}.RepairNode() // This triggers Prepare.
			advance(time.Second)
			return prepared()
		}
		planWith := func(p *process, servers []netip.Addr, links ...string) {
			d := plantest.Plan(vip1, servers...)
			d.Links = links
			p.mu.Lock()
			p.desired[vip1] = struct{}{}
			p.mu.Unlock()
			p.Plans.Program(d)
			p.Synced("default")
		}
		first.Join(pool())
		advance(time.Second)
		planWith(first, []netip.Addr{rs1, rs2}, "veth-b", "veth-a")
		advance(time.Second)
		if got := prepared(); !slices.Equal(got, []string{"veth-a", "veth-b"}) {
			t.Errorf("prepared %v", got)
		}
		first.stop()

		// The next process keeps the links until it has the plans.
		second := start(t, "lb-1", n, l, dir)
		second.Join(pool())
		advance(time.Second)
		if got := prepareAgain(second.Director); !slices.Equal(got, []string{"veth-a", "veth-b"}) {
			t.Errorf("after a restart prepared %v", got)
		}
		// A draining server keeps its link until its connections have ended.
		n.fake.SetConnections(plantest.Destination(vip1, rs2), netstate.Connections{Active: 1})
		planWith(second, []netip.Addr{rs1}, "veth-b")
		advance(time.Second)
		if got := prepareAgain(second.Director); !slices.Equal(got, []string{"veth-a", "veth-b"}) {
			t.Errorf("prepared %v while a server drains", got)
		}
		n.fake.SetConnections(plantest.Destination(vip1, rs2), netstate.Connections{})
		advance(2 * time.Second)
		if got := prepareAgain(second.Director); !slices.Equal(got, []string{"veth-b"}) {
			t.Errorf("at the end prepared %v", got)
		}
	})
}
