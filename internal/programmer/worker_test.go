package programmer

import (
	"context"
	"errors"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

var errBroken = errors.New("broken")

func expect(t *testing.T, fake *kerneltest.Fake, want ...netstate.State) {
	t.Helper()
	all := netstate.New()
	for _, s := range want {
		maps.Copy(all.Guard, s.Guard)
		maps.Copy(all.Addresses, s.Addresses)
		maps.Copy(all.Services, s.Services)
		maps.Copy(all.Destinations, s.Destinations)
	}
	if diff := cmp.Diff(all, fake.State(), addr); diff != "" {
		t.Errorf("kernel (-want +got):\n%s", diff)
	}
}

func TestAuditRepairsDrift(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		want := plantest.Plan(vip1, rs1, rs2)
		b.Program(want)
		synctest.Wait()
		expect(t, b.fake, want.State)
		if outcome, _ := b.Store.Outcome(vip1); !outcome.Programmed || !slices.Equal(b.Store.Announceable(), []netstate.Key{vip1}) {
			t.Errorf("outcome %+v, announceable %v", outcome, b.Store.Announceable())
		}

		b.fake.Mutate(func(s netstate.State) {
			delete(s.Destinations, plantest.Destination(vip1, rs1))
			delete(s.Addresses, netstate.AddressKey{Link: netstate.DummyLink, Addr: vip1.Addr})
		})
		time.Sleep(AuditInterval)
		synctest.Wait()
		expect(t, b.fake, want.State)
	})
}

func TestQueriesReturnIndependentSlices(t *testing.T) {
	b := newHarness(t, kerneltest.NewFake())
	defer b.queue.ShutDown()
	for last := range byte(3) {
		b.Program(plantest.Plan(netstate.Key{Addr: netip.AddrFrom4([4]byte{192, 168, 11, last})}, rs1))
	}
	one, other := append(b.Store.Managed(), vip1), append(b.Store.Managed(), vip2)
	if one[3] != vip1 || other[3] != vip2 {
		t.Errorf("the lists end with %s and %s, want %s and %s", one[3], other[3], vip1, vip2)
	}
}

func TestForeignServicesAreLeftAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		foreign := netstate.New()
		key := netstate.Key{Addr: netip.MustParseAddr("10.9.9.9")}
		foreign.Services[plantest.Web(key)] = netstate.Service{Scheduler: "rr"}
		foreign.Destinations[plantest.Destination(key, rs1)] = netstate.Destination{Method: netstate.NAT, Weight: 7}
		b.fake.Mutate(func(s netstate.State) {
			maps.Copy(s.Services, foreign.Services)
			maps.Copy(s.Destinations, foreign.Destinations)
		})
		b.Program(plantest.Plan(vip1, rs1))
		synctest.Wait()
		b.Leave(vip1)
		time.Sleep(LingerTime + AuditInterval)
		synctest.Wait()
		expect(t, b.fake, foreign)
	})
}

func TestRemovedServerDrains(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.Program(plantest.Plan(vip1, rs1, rs2))
		synctest.Wait()
		leaving := plantest.Destination(vip1, rs2)
		b.fake.SetConnections(leaving, netstate.Connections{Active: 3})
		after := plantest.Plan(vip1, rs1)
		b.Program(after)
		synctest.Wait()
		draining := plantest.Plan(vip1, rs1, rs2)
		draining.State.Destinations[leaving] = netstate.Destination{Method: netstate.DR, Weight: 0}
		expect(t, b.fake, draining.State)
		if outcome, _ := b.Store.Outcome(vip1); len(outcome.Draining) != 1 {
			t.Errorf("draining %v", outcome.Draining)
		}

		// A failed reconcile does not extend the drain.
		time.Sleep(defaultDrain / 2)
		b.faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
			if c.Method == "Observe" {
				return kerneltest.Fail
			}
			return kerneltest.None
		})
		time.Sleep(2 * time.Second)
		synctest.Wait()
		b.faulty.Script(nil)
		time.Sleep(defaultDrain/2 - 3*time.Second)
		synctest.Wait()
		expect(t, b.fake, draining.State)
		time.Sleep(4 * time.Second)
		synctest.Wait()
		expect(t, b.fake, after.State)
	})
}

// leftovers returns a kernel with the state that an earlier process left.
func leftovers(t *testing.T, states ...netstate.State) *kerneltest.Fake {
	t.Helper()
	fake := kerneltest.NewFake()
	if err := fake.Prepare(t.Context(), kerneltest.ContractNode); err != nil {
		t.Fatal(err)
	}
	for _, state := range states {
		fake.Mutate(func(s netstate.State) {
			maps.Copy(s.Guard, state.Guard)
			maps.Copy(s.Addresses, state.Addresses)
			maps.Copy(s.Services, state.Services)
			maps.Copy(s.Destinations, state.Destinations)
		})
	}
	return fake
}

func TestAdoptionChangesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		before := plantest.Plan(vip1, rs1, rs2)
		before.State.Addresses[netstate.AddressKey{Link: "eth0", Addr: vip1.Addr}] = netstate.Address{}
		b := newHarness(t, leftovers(t, before.State))
		b.Adopt([]netstate.Key{vip1})
		b.run(t)
		time.Sleep(3 * AuditInterval)
		synctest.Wait()
		if ops := b.fake.Applied(); len(ops) > 0 {
			t.Errorf("adoption changed the kernel: %v", ops)
		}
		if !slices.Equal(b.Store.Announceable(), []netstate.Key{vip1}) || !slices.Equal(b.Store.Managed(), []netstate.Key{vip1}) {
			t.Errorf("announceable %v, managed %v", b.Store.Announceable(), b.Store.Managed())
		}

		// The plan arrives before any check result.
		again := plantest.Plan(vip1, rs1, rs2)
		for key := range again.State.Destinations {
			again.Checks[key] = []plan.Check{{Probe: health.Probe{Target: health.Target{Type: health.TCP, Addr: key.Addr, Port: 80}}}}
		}
		b.Program(again)
		synctest.Wait()
		if ops := b.fake.Applied(); len(ops) > 0 {
			t.Errorf("a matching plan changed the kernel: %v", ops)
		}
	})
}

func TestRestoredPlanAdjustsWeightsButAddsNoService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		present := plantest.Plan(vip1, rs1, rs2)
		b := newHarness(t, leftovers(t, present.State))
		b.Adopt([]netstate.Key{vip1})
		b.run(t)
		plan1 := plantest.Plan(vip1, rs1, rs2)
		plan1.State.Services[netstate.ServiceKey{Key: vip1, Protocol: netstate.TCP, Port: 443}] = netstate.Service{Scheduler: "rr"}
		plan1.State.Guard[netstate.GuardKey{VIP: vip1.Addr, Protocol: netstate.TCP, Port: 443}] = netstate.Present{}
		plan1.Checks[plantest.Destination(vip1, rs2)] = []plan.Check{{Probe: health.Probe{Target: health.Target{Addr: rs2}}}}
		b.setHealth(rs2, health.Down)
		b.Restore(plan1)
		b.Restore(plantest.Plan(vip2, rs1))
		synctest.Wait()
		want := plantest.Plan(vip1, rs1)
		expect(t, b.fake, want.State)
		if outcome, _ := b.Store.Outcome(vip1); outcome.Programmed || !errors.Is(outcome.Err, ErrUnconfirmed) {
			t.Errorf("outcome = %+v", outcome)
		}
		if !slices.Equal(b.Store.Announceable(), []netstate.Key{vip1}) || len(b.unready()) > 0 {
			t.Errorf("announceable %v, unready %v", b.Store.Announceable(), b.unready())
		}

		confirmed := plantest.Plan(vip2, rs1)
		b.Program(confirmed)
		if b.Restore(plantest.Plan(vip2)) {
			t.Error("a restored plan replaced a confirmed one")
		}
		synctest.Wait()
		expect(t, b.fake, want.State, confirmed.State)
	})
}

func TestBlockedWorkerChangesNothingUntilUnblocked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, leftovers(t, plantest.Plan(vip2, rs1).State))
		b.Adopt([]netstate.Key{vip2})
		b.Block(ipvs.ErrNoIPVS)
		b.run(t)
		b.Program(plantest.Plan(vip1, rs1))
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1, On: 1, Link: "eth0"})
		synctest.Wait()
		if ops := b.fake.Applied(); len(ops) > 0 {
			t.Errorf("applied %v", ops)
		}
		if outcome, _ := b.Store.Outcome(vip1); !errors.Is(outcome.Err, ipvs.ErrNoIPVS) {
			t.Errorf("outcome = %+v", outcome)
		}
		if !slices.Equal(b.unready(), []netstate.Key{vip1}) {
			t.Errorf("unready %v", b.unready())
		}
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1})
		b.Block(nil)
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1).State, plantest.Plan(vip2, rs1).State)
		if outcome, _ := b.Store.Outcome(vip1); !outcome.Programmed || len(b.unready()) > 0 {
			t.Errorf("outcome = %+v, unready %v", outcome, b.unready())
		}
	})
}

func TestKernelAnsweringFollowsAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answering := plantest.Plan(vip2, rs1)
		answering.State.Addresses[netstate.AddressKey{Link: "eth0", Addr: vip2.Addr}] = netstate.Address{}
		b := newHarness(t, leftovers(t, answering.State))
		b.Adopt([]netstate.Key{vip2})
		b.run(t)
		// An undecided group keeps the earlier process's state, even with a plan.
		b.Program(plantest.Plan(vip2, rs1))
		synctest.Wait()
		expect(t, b.fake, answering.State)

		b.Program(plantest.Plan(vip1, rs1))
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1, On: 1, Link: "eth0"})
		synctest.Wait()
		both := plantest.Plan(vip1, rs1)
		both.State.Addresses[netstate.AddressKey{Link: "eth0", Addr: vip1.Addr}] = netstate.Address{}
		expect(t, b.fake, both.State, answering.State)
		if _, _, _, answers := b.Store.Counts(); !answers {
			t.Error("Counts does not report that the kernel answers")
		}

		// The kernel stops answering for a withdrawn VIP.
		b.Leave(vip1)
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1).State, answering.State)
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1})
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1).State, plantest.Plan(vip2, rs1).State)
	})
}

func TestKernelStopsAnsweringForAnAdoptedVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		answering := plantest.Plan(vip1, rs1)
		answering.State.Addresses[netstate.AddressKey{Link: "eth0", Addr: vip1.Addr}] = netstate.Address{}
		b := newHarness(t, leftovers(t, answering.State))
		b.Adopt([]netstate.Key{vip1})
		b.run(t)
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1})
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1).State)
	})
}

func TestErrorsAreRetriedAndDoNotAffectOtherVIPs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fake := kerneltest.NewFake()
		fake.SetScheduler("wrr", kerneltest.Absent)
		b := newHarness(t, fake)
		b.run(t)
		bad, good := plantest.Plan(vip1, rs1), plantest.Plan(vip2, rs1)
		good.State.Services[plantest.Web(vip2)] = netstate.Service{Scheduler: "rr"}
		b.Program(bad)
		b.Program(good)
		synctest.Wait()
		var missing ipvs.SchedulerUnavailable
		if outcome, _ := b.Store.Outcome(vip1); !errors.As(outcome.Err, &missing) || missing.Name != "wrr" {
			t.Errorf("outcome = %+v", outcome)
		}
		if failures := b.Store.Failures(); len(failures) != 1 || failures[0].Key != vip1 {
			t.Errorf("failures = %v", failures)
		}
		if outcome, _ := b.Store.Outcome(vip2); !outcome.Programmed || len(b.unready()) > 0 {
			t.Errorf("outcome = %+v, unready %v", outcome, b.unready())
		}
		time.Sleep(time.Minute)
		fake.SetScheduler("wrr", kerneltest.Present)
		time.Sleep(11 * time.Second)
		synctest.Wait()
		expect(t, fake, bad.State, good.State)
		if len(b.Store.Failures()) > 0 {
			t.Errorf("failures = %v", b.Store.Failures())
		}
	})
}

func TestStaleReconcileDoesNotMarkANewPlanProgrammed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.Program(plantest.Plan(vip1, rs1))
		newer := plantest.Plan(vip1, rs1, rs2)
		var seen []Outcome
		b.faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
			if change, is := c.Op.(netstate.DestinationChange); is && change.Entry.Addr == rs1 {
				b.Program(newer) // while the older plan is being applied
			}
			if c.Method == "Observe" && len(b.fake.Applied()) > 0 {
				outcome, _ := b.Store.Outcome(vip1)
				seen = append(seen, outcome)
			}
			return kerneltest.None
		})
		b.run(t)
		expect(t, b.fake, newer.State)
		if len(seen) != 1 || seen[0].Programmed {
			t.Errorf("outcomes before the second reconcile: %+v", seen)
		}
		if outcome, _ := b.Store.Outcome(vip1); !outcome.Programmed {
			t.Errorf("in the end: %+v", outcome)
		}
	})
}

func TestForgetWaitsForTheRunningBatch(t *testing.T) {
	// No synctest bubble: a goroutine that waits for a mutex is not durably blocked.
	b := newHarness(t, kerneltest.NewFake())
	var released atomic.Bool
	held, hold := make(chan struct{}), make(chan struct{})
	var once sync.Once
	b.faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
		if c.Method == "Apply" {
			once.Do(func() { close(held); <-hold })
		}
		return kerneltest.None
	})
	b.Program(plantest.Plan(vip1, rs1))
	ctx, end := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { b.Run(ctx) })
	defer func() { end(); running.Wait() }()
	<-held
	time.AfterFunc(20*time.Millisecond, func() { released.Store(true); close(hold) })
	keys := b.Forget()
	if !released.Load() {
		t.Error("Forget returned while the kernel was being changed")
	}
	if !slices.Equal(keys, []netstate.Key{vip1}) {
		t.Errorf("Forget = %v", keys)
	}
}

func TestOnlyChangesAreNotified(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.Program(plantest.Plan(vip1, rs1))
		synctest.Wait()
		if notified := b.takeNotifications(); !slices.Equal(notified, []netstate.Key{vip1}) {
			t.Errorf("notifications = %v, want vip1", notified)
		}
		b.Program(plantest.Plan(vip1, rs1))
		time.Sleep(3 * AuditInterval)
		synctest.Wait()
		if notified := b.takeNotifications(); len(notified) > 0 {
			t.Errorf("notifications without a change = %v", notified)
		}
		// HealthChanged causes a notification even if the kernel does not change.
		b.HealthChanged(vip1)
		b.HealthChanged(vip2)
		synctest.Wait()
		if notified := b.takeNotifications(); !slices.Equal(notified, []netstate.Key{vip1}) {
			t.Errorf("notifications after HealthChanged = %v, want vip1", notified)
		}
	})
}

func TestAliveFailsOnlyIfTheKernelHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		time.Sleep(time.Hour)
		if err := b.Alive(); err != nil {
			t.Errorf("with nothing to do: %v", err)
		}
		b.Program(plantest.Plan(vip1, rs1))
		b.faulty.Script(func(kerneltest.Call) kerneltest.Fault { return kerneltest.Fail })
		time.Sleep(time.Hour)
		if err := b.Alive(); err != nil {
			t.Errorf("with kernel errors: %v", err)
		}
		b.faulty.Script(func(kerneltest.Call) kerneltest.Fault { return kerneltest.Hang })
		time.Sleep(5 * time.Minute)
		if err := b.Alive(); err == nil {
			t.Error("Alive = nil with a hung kernel")
		}
	})
}
