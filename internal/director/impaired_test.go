package director

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// pair starts an active director and a standby.
func pair(t *testing.T, l *fakeLeases) (first, second *process) {
	t.Helper()
	first = active(t, l, t.TempDir())
	second = start(t, "lb-2", newNode(12), l, t.TempDir())
	second.Join(pool())
	second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true, Candidate: true}})
	advance(time.Second)
	second.plan(vip1)
	first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true}})
	advance(5 * time.Second)
	return first, second
}

func TestDirectorHandsOverWhenKernelRejectsVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		first, second := pair(t, l)
		first.node.fake.SetScheduler("wrr", kerneltest.Absent)
		first.plan(vip1, vip2)
		second.plan(vip1, vip2)
		advance(2 * time.Second)
		if refused := first.rejected(); len(refused) > 0 || l.holder() != "lb-1" {
			t.Errorf("refused %v too early, holder %q", refused, l.holder())
		}
		advance(10 * time.Second)
		if refused := first.rejected(); len(refused) != 1 || refused[0].Key != vip2 {
			t.Errorf("refused = %v", refused)
		}
		if l.holder() != "lb-2" || !second.Announces(vip2.Addr) || first.leads(0) {
			t.Errorf("holder %q", l.holder())
		}

		// After the fix, the director recovers but does not take the group back.
		second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true, Candidate: true, Impaired: true}})
		first.node.fake.SetScheduler("wrr", kerneltest.Present)
		advance(11 * time.Second)
		second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true, Candidate: true}})
		advance(time.Minute)
		if refused := first.rejected(); len(refused) > 0 || l.holder() != "lb-2" {
			t.Errorf("refused %v after the fix, holder %q", refused, l.holder())
		}
	})
}

// The kernel answered while the director was alone, and would otherwise compete with the new
// leader.
func TestUnfitNodeStopsKernelAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		answers := func() bool {
			_, on := p.node.fake.State().Addresses[netstate.AddressKey{Link: "eth0", Addr: vip1.Addr}]
			return on
		}
		if !answers() {
			t.Fatal("the kernel of a lone director does not answer")
		}
		p.node.setIPVS(false)
		advance(programmer.AuditInterval + time.Second)
		if p.view().Host.Err == nil || !answers() {
			t.Fatalf("alone: kernel answers: %t, error: %v", answers(), p.view().Host.Err)
		}
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true}})
		advance(2 * time.Second)
		if answers() {
			t.Error("the kernel still answers although there is a peer")
		}
	})
}

func TestEquallyImpairedDirectorsMoveNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		first, second := pair(t, l)
		for _, p := range []*process{first, second} {
			p.node.fake.SetScheduler("wrr", kerneltest.Absent)
			p.plan(vip1, vip2)
		}
		advance(5 * time.Second)
		first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true, Impaired: true}})
		second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true, Candidate: true, Impaired: true}})
		advance(time.Minute)
		if l.holder() != "lb-1" || len(first.rejected()) != 1 || len(second.rejected()) != 1 {
			t.Errorf("holder %q", l.holder())
		}
		// The peer recovers first, which triggers an immediate retry here.
		for _, p := range []*process{first, second} {
			p.node.fake.SetScheduler("wrr", kerneltest.Present)
		}
		first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true}})
		advance(time.Second)
		if len(first.rejected()) > 0 || l.holder() != "lb-1" {
			t.Errorf("holder %q, refused %v", l.holder(), first.rejected())
		}
	})
}

func TestVIPIsAnnouncedDespiteOneRejectedService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.mu.Lock()
		p.desired[vip2] = struct{}{}
		p.mu.Unlock()
		p.Plans.Program(plantest.WithAlt(plantest.Plan(vip2, rs1), rs1))
		advance(time.Second)
		if !p.Announces(vip2.Addr) {
			t.Error("not announced")
		}
		// The director is alone, so its kernel answers.
		expect(t, p.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State), answering(plantest.Plan(vip2, rs1).State))
	})
}
