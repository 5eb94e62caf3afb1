package director

import (
	"maps"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/uplink"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
	"github.com/lvs-operator/lvs-operator/internal/removal"
)

// active starts a director that is alone and announces vip1.
func active(t *testing.T, l *fakeLeases, dir string) *process {
	t.Helper()
	return activeOn(t, l, newNode(11), dir)
}

func activeOn(t *testing.T, l *fakeLeases, n *fakeNode, dir string) *process {
	t.Helper()
	p := start(t, "lb-1", n, l, dir)
	p.Join(pool())
	p.SetPeers(peers.Rank{}, nil)
	advance(time.Second)
	p.plan(vip1)
	advance(5 * time.Second)
	if !p.leads(0) || !p.Announces(vip1.Addr) || l.holder() != "lb-1" {
		t.Fatalf("not active: %+v, holder %q", p.Status(), l.holder())
	}
	return p
}

func answering(s netstate.State) netstate.State {
	s.Addresses = maps.Clone(s.Addresses)
	for address := range maps.Clone(s.Addresses) {
		s.Addresses[netstate.AddressKey{Link: "eth0", Addr: address.Addr}] = netstate.Address{}
	}
	return s
}

func TestLoneDirectorAnnouncesAndKernelAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		expect(t, p.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))
		if err := p.Ready(); err != nil {
			t.Errorf("not ready: %v", err)
		}
		status := p.Status()
		if !p.kernelAnswers() || !status.Programmed || status.Counts.VirtualIPs != 1 || status.Address != netip.MustParseAddr("192.168.11.11") {
			t.Errorf("status = %+v", status)
		}
		// The VIP is on the interface now, but must not count as a node address.
		advance(2 * programmer.AuditInterval)
		local := p.Local()
		if len(local.Own) != 1 || local.Own[0] != status.Address || local.Source != status.Address {
			t.Errorf("local = %+v", local)
		}

		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true}})
		advance(time.Second)
		expect(t, p.node.fake, plantest.Plan(vip1, rs1, rs2).State)
	})
}

func TestRestartLeavesKernelUnchanged(t *testing.T) {
	for name, unavailable := range map[string]bool{"API server available": false, "API server unavailable": true} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l, dir := &fakeLeases{}, t.TempDir()
				first := active(t, l, dir)
				// A dead peer stays in the list, but cannot take over.
				first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-9", Address: netip.MustParseAddr("192.168.11.19"), MAC: "02:00:00:00:00:19"}})
				l.setUnavailable(unavailable)
				advance(time.Second)
				first.stop()
				held := map[bool]string{false: "", true: "lb-1"}[unavailable]
				if l.holder() != held {
					t.Errorf("holder after the stop = %q", l.holder())
				}
				before := len(first.node.fake.Applied())
				expect(t, first.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))

				second := start(t, "lb-1", first.node, l, dir)
				if !unavailable {
					advance(time.Second)
					second.Join(pool())
					second.plan(vip1)
				}
				advance(2 * checkpointDelay)
				if !second.leads(0) || !second.Announces(vip1.Addr) {
					t.Errorf("not active: %+v", second.Status())
				}
				if err := second.Ready(); err != nil {
					t.Errorf("not ready: %v", err)
				}
				if ops := first.node.fake.Applied()[before:]; len(ops) > 0 {
					t.Errorf("the restart changed the kernel: %v", ops)
				}
				// The API server returns with an additional VIP.
				l.setUnavailable(false)
				second.Join(pool())
				second.SetPeers(peers.Rank{}, nil)
				second.plan(vip1, vip2)
				advance(2 * time.Second)
				expect(t, second.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State), answering(plantest.Plan(vip2, rs1, rs2).State))
			})
		})
	}
}

func TestAPIServerOutageDropsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		p := active(t, l, t.TempDir())
		l.setUnavailable(true)
		for range 100 {
			advance(time.Second)
			if !p.leads(0) || !p.Announces(vip1.Addr) {
				t.Fatal("the director stopped")
			}
		}
		if p.Status().API == conditions.APIReachable {
			t.Error("the API server counts as reachable")
		}
		// Drift is still repaired.
		p.node.fake.Mutate(func(s netstate.State) { clear(s.Services); clear(s.Destinations) })
		advance(programmer.AuditInterval)
		expect(t, p.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))
	})
}

func TestVIPDeletedDuringDowntimeIsRemovedAfterRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dir := &fakeLeases{}, t.TempDir()
		first := active(t, l, dir)
		first.plan(vip2)
		advance(time.Second)
		first.stop()
		second := start(t, "lb-1", first.node, l, dir)
		second.Join(pool())
		second.SetPeers(peers.Rank{}, nil)
		advance(time.Second)
		second.plan(vip1) // vip2 is missing.
		advance(removal.ConfirmDelay)
		if !second.Announces(vip2.Addr) {
			t.Error("vip2 was withdrawn without confirmation")
		}
		advance(2 * removal.BatchWindow)
		if second.Announces(vip2.Addr) || !second.Announces(vip1.Addr) {
			t.Error("want vip1 announced and vip2 withdrawn")
		}
		advance(programmer.LingerTime)
		expect(t, second.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))
	})
}

func TestStandbyIsProgrammedSilentAndTakesOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := &fakeLeases{}
		first := active(t, l, t.TempDir())
		second := start(t, "lb-2", newNode(12), l, t.TempDir())
		second.Join(pool())
		second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true, KernelAnswers: true}})
		advance(time.Second)
		second.plan(vip1)
		advance(time.Minute)
		if second.leads(0) || second.Announces(vip1.Addr) {
			t.Fatal("two directors announce")
		}
		expect(t, second.node.fake, plantest.Plan(vip1, rs1, rs2).State)
		if w := second.waiting(); w.For != WaitingForPeer || !strings.Contains(w.Message, "lb-1") {
			t.Errorf("waiting = %+v", w)
		}
		if err := second.Ready(); err != nil {
			t.Errorf("a standby is not ready: %v", err)
		}
		first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true}})
		second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true}})
		advance(time.Second)
		first.stop()
		advance(time.Second)
		if !second.leads(0) || !second.Announces(vip1.Addr) || l.holder() != "lb-2" {
			t.Errorf("no takeover: %+v", second.Status())
		}
		if last := second.Status().LastTransition; last == nil || !strings.HasPrefix(last.Reason, "Active") {
			t.Errorf("last transition = %+v", last)
		}
		role := second.Role(0)
		advance(time.Minute)
		if later := second.Role(0); role.Term != 2 || later != role || time.Since(role.TermSince) < time.Minute {
			t.Errorf("role = %+v, and a minute later %+v", role, later)
		}
		if term := first.Role(0).Term; term != 0 {
			t.Errorf("the previous leader is in term %d", term)
		}
	})
}

func TestUnfitDirectorHandsOver(t *testing.T) {
	for name, fails := range map[string]func(*process){
		"link down": func(p *process) {
			down := p.node.link
			down.Running = false
			p.node.linkUpdates <- down
		},
		"IPVS missing": func(p *process) { p.node.setIPVS(false) },
		"node cordoned": func(p *process) {
			p.SetPeers(peers.Rank{Cordoned: true}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true}})
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := &fakeLeases{}
				first := active(t, l, t.TempDir())
				second := start(t, "lb-2", newNode(12), l, t.TempDir())
				second.Join(pool())
				second.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-1", Live: true, Candidate: true}})
				second.plan(vip1)
				first.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, Candidate: true}})
				advance(15 * time.Second)
				if !first.leads(0) || second.leads(0) {
					t.Fatal("lb-1 is not the only active director")
				}
				fails(first)
				// The next audit notices a kernel failure.
				advance(programmer.AuditInterval + time.Second)
				if first.leads(0) || !second.leads(0) || l.holder() != "lb-2" {
					t.Errorf("no handover: %+v, holder %q", first.Status(), l.holder())
				}
			})
		})
	}
}

func TestLeaveCleansUpAndCanBeRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, dir := &fakeLeases{}, t.TempDir()
		p := active(t, l, dir)
		restores := 0
		p.node.Script(func(c kernelCall) kernelFault {
			if c.Method == "Restore" {
				restores++
				if restores == 1 {
					return kernelFails
				}
			}
			return kernelWorks
		})
		if err := p.Leave(t.Context()); err == nil || !p.NeedsCleanup() {
			t.Errorf("err = %v, marked: %t", err, p.NeedsCleanup())
		}
		if l.holder() != "" || p.PoolName() != "" || p.leads(0) {
			t.Errorf("holder %q, pool %q", l.holder(), p.PoolName())
		}
		p.Plans.Program(plantest.Plan(vip1, rs1)) // A plan that was in flight must be ignored.
		if err := p.Leave(t.Context()); err != nil || p.NeedsCleanup() {
			t.Errorf("err = %v, marked: %t", err, p.NeedsCleanup())
		}
		advance(2 * programmer.AuditInterval)
		expect(t, p.node.fake)
		if p.checkpoints.Load() != nil {
			t.Error("the checkpoint still exists")
		}
		if err := p.Ready(); err != nil {
			t.Errorf("not ready without a pool: %v", err)
		}

		p.Join(pool())
		advance(time.Second)
		p.plan(vip1)
		advance(5 * time.Second)
		if !p.leads(0) {
			t.Errorf("not active after rejoining: %+v", p.Status())
		}
	})
}

func TestNodeJoinsOnceIPVSIsLoaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.setIPVS(false)
		p := start(t, "lb-1", n, &fakeLeases{}, t.TempDir())
		if err := p.Ready(); err == nil {
			t.Error("ready before its pool is known")
		}
		p.Join(pool())
		advance(time.Second)
		p.plan(vip1)
		advance(time.Minute)
		status := p.Status()
		if status.Failure.Reason == "" || status.IPVS == conditions.IPVSAvailable || len(status.Groups) > 0 || p.Ready() == nil || p.Alive() != nil {
			t.Errorf("status = %+v, ready: %v, alive: %v", status, p.Ready(), p.Alive())
		}
		n.setIPVS(true)
		advance(uplink.RetryInterval + time.Second)
		if !p.leads(0) || p.Ready() != nil {
			t.Errorf("status = %+v, ready: %v", p.Status(), p.Ready())
		}
		expect(t, n.fake, plantest.Plan(vip1, rs1, rs2).State) // The peers are unknown, so the kernel must not answer.
	})
}

func TestFlushedGuardIsRestoredImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		p.node.fake.FlushGuard()
		Repairs{p.Director}.RepairNode()
		advance(time.Second)
		expect(t, p.node.fake, answering(plantest.Plan(vip1, rs1, rs2).State))
	})
}

func TestChangedSettingsAreApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		changed := pool()
		changed.Timeouts = netstate.Timeouts{TCP: time.Minute}
		p.Join(changed)
		advance(time.Second)
		if prepared, _ := p.node.fake.Node(); prepared.Timeouts != changed.Timeouts {
			t.Errorf("prepared %+v", prepared)
		}
		for _, changed.KeepTemplates = range []bool{true, false} {
			p.Join(changed)
			advance(time.Second)
			if prepared, _ := p.node.fake.Node(); prepared.KeepTemplates != changed.KeepTemplates {
				t.Errorf("prepared %+v, want KeepTemplates = %t", prepared, changed.KeepTemplates)
			}
		}
		if !p.leads(0) || !p.Announces(vip1.Addr) {
			t.Error("a changed setting ended the announcement")
		}
	})
}

func TestCandidacyPreconditions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNode(11)
		n.link.Running = false
		l := &fakeLeases{}
		p := start(t, "lb-1", n, l, t.TempDir())
		want := func(wait Wait) {
			t.Helper()
			advance(time.Second)
			if got := p.waiting(); got.For != wait {
				t.Errorf("waiting for %d (%s), want %d", got.For, got.Message, wait)
			}
		}
		synctest.Wait()
		if got := p.Status().Waiting; got.Reason != v1alpha1.ReasonNoDirectorPool {
			t.Errorf("without a pool: %+v", got)
		}
		n.setIPVS(false)
		p.Join(pool())
		want(WaitingForNode)
		n.setIPVS(true)
		advance(uplink.RetryInterval)
		want(WaitingForLink)
		up := n.link
		up.Running = true
		n.linkUpdates <- up
		want(WaitingForPlan)
		p.Plans.Worker.Block(state.ErrPending)
		// The worker resumes only after the node has been prepared for the plan.
		n.setSlow(1500 * time.Millisecond)
		p.plan(vip1)
		want(WaitingForKernel)
		n.setSlow(0)
		renew(l)
		p.SetPeers(peers.Rank{}, []peers.Peer{{Node: "lb-2", Live: true, KernelAnswers: true}})
		want(WaitingForPeer)
		p.SetPeers(peers.Rank{}, nil)
		want(WaitingForNothing)
		// A VIP that is added later does not end the candidacy.
		p.Plans.Worker.Block(state.ErrPending)
		p.plan(vip1, vip2)
		want(WaitingForNothing)
		if !p.Status().Programmed {
			t.Error("one pending VIP cleared Programmed")
		}
		p.Plans.Worker.Block(nil)
	})
}

func TestDeadDirectorsKernelIsOverriddenAndReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		dead := peers.Peer{Node: "lb-2", MAC: macOf2.String()}
		p.node.setOwners(vip1.Addr, macOf2)
		claim := func() (conflicts []conditions.Conflict, repeats int) {
			p.receive(announce.Claim{VIP: vip1.Addr, MAC: macOf2})
			return p.Status().Conflicts, len(p.spy.repeats())
		}
		p.SetPeers(peers.Rank{}, []peers.Peer{dead})
		claim()
		if got, repeats := claim(); len(got) != 1 || got[0] != (conditions.Conflict{Addr: vip1.Addr, MAC: macOf2.String(), Peer: "lb-2"}) || repeats != 1 {
			t.Errorf("conflicts = %+v with %d repeats, want 1", got, repeats)
		}
		advance(time.Second)
		if _, repeats := claim(); repeats != 2 {
			t.Errorf("%d repeats a second later, want 2", repeats)
		}
		// Once it is live again, its frames are those of an ordinary peer.
		dead.Live = true
		p.SetPeers(peers.Rank{}, []peers.Peer{dead})
		advance(time.Second)
		if got, repeats := claim(); len(got) != 1 || got[0].Peer != "" || repeats != 2 {
			t.Errorf("conflicts = %+v with %d repeats", got, repeats)
		}
		changes := p.changes()
		advance(arppolicy.ConflictExpiry + time.Second)
		if got := p.Status().Conflicts; got != nil || p.changes() == changes {
			t.Errorf("a minute later: conflicts = %+v, %d status changes", got, p.changes()-changes)
		}
	})
}

func TestFailedInspectionKeepsFacts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := active(t, &fakeLeases{}, t.TempDir())
		before := p.Local()
		p.current().preparer.Record(kernel.Facts{}, errBroken)
		if after := p.Local(); after.Pool != before.Pool || len(after.Own) != len(before.Own) {
			t.Errorf("local = %+v, before %+v", after, before)
		}
	})
}
