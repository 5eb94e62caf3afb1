package programmer

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netns"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// wantRefused checks that exactly this service fails for a missing scheduler, and that the VIP is
// still announceable.
func wantRefused(t *testing.T, b *harness, service netstate.ServiceKey) {
	t.Helper()
	outcome, _ := b.Store.Outcome(service.Key)
	var missing ipvs.SchedulerUnavailable
	if len(outcome.ServiceErrors) != 1 || !errors.As(outcome.ServiceErrors[service], &missing) || !errors.As(outcome.Err, &missing) || outcome.Programmed {
		t.Errorf("refused %v, error %v, programmed: %t", outcome.ServiceErrors, outcome.Err, outcome.Programmed)
	}
	if !slices.Equal(b.Store.Announceable(), []netstate.Key{service.Key}) {
		t.Errorf("announceable %v", b.Store.Announceable())
	}
}

func TestRefusedServiceDoesNotAffectOthersOnItsVIP(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		// The node has just booted.
		b.Program(plantest.WithAlt(plantest.Plan(vip1, rs1, rs2), rs1))
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1, rs2).State)
		wantRefused(t, b, plantest.Alt(vip1))

		// Remove a server after the retries have backed off.
		time.Sleep(time.Minute)
		leaving := plantest.Destination(vip1, rs2)
		b.fake.SetConnections(leaving, netstate.Connections{Active: 1})
		b.Program(plantest.WithAlt(plantest.Plan(vip1, rs1), rs1))
		synctest.Wait()
		if got := b.fake.State().Destinations[leaving]; got.Method != netstate.DR || got.Weight != 0 {
			t.Errorf("the draining destination is %+v", got)
		}
		b.fake.SetConnections(leaving, netstate.Connections{})
		time.Sleep(drainInterval)
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs1).State)
		wantRefused(t, b, plantest.Alt(vip1))

		b.fake.SetScheduler("twos", kerneltest.Present)
		time.Sleep(11 * time.Second)
		synctest.Wait()
		expect(t, b.fake, plantest.WithAlt(plantest.Plan(vip1, rs1), rs1).State)
		if outcome, _ := b.Store.Outcome(vip1); !outcome.Programmed || len(outcome.ServiceErrors) > 0 {
			t.Errorf("in the end: %+v", outcome)
		}
	})
}

func TestDestinationsAreUpdatedIfAServiceChangeIsRefused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, leftovers(t, plantest.Plan(vip1, rs1).State))
		b.run(t)
		changed := plantest.Plan(vip1, rs1, rs2)
		changed.State.Services[plantest.Web(vip1)] = netstate.Service{Scheduler: "twos"}
		changed.Checks[plantest.Destination(vip1, rs1)] = []plan.Check{{Probe: health.Probe{Target: health.Target{Addr: rs1}}}}
		b.setHealth(rs1, health.Down)
		b.Program(changed)
		synctest.Wait()
		expect(t, b.fake, plantest.Plan(vip1, rs2).State)
		wantRefused(t, b, plantest.Web(vip1))
	})
}

// The service cannot become marked, so its unmarked counterpart drains forever.
func TestRetriesOfARefusedServiceBackOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, leftovers(t, plantest.Plan(vip1, rs1).State))
		b.fake.SetConnections(plantest.Destination(vip1, rs1), netstate.Connections{Active: 1})
		b.SetDirectorsKnown(true)
		tries := 0
		b.faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
			if change, is := c.Op.(netstate.ServiceChange); is && change.Entry.Marked {
				tries++
				return kerneltest.Fail
			}
			return kerneltest.None
		})
		b.run(t)
		b.Program(plantest.WithMarks(plantest.Plan(vip1, rs1)))
		const long = 10 * time.Minute
		time.Sleep(long)
		synctest.Wait()
		if limit := int(long/(10*time.Second)) + int(long/AuditInterval) + 10; tries < 10 || tries > limit {
			t.Errorf("tried %d times in %s, want %d at most", tries, long, limit)
		}
		expect(t, b.fake, plantest.Plan(vip1, rs1).State)
	})
}

func TestLostReplyStopsTheReconcile(t *testing.T) {
	b := newHarness(t, kerneltest.NewFake())
	defer b.queue.ShutDown()
	b.faulty.Err = netns.ErrLostReply
	b.faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
		if _, is := c.Op.(netstate.ServiceChange); is {
			return kerneltest.Fail
		}
		return kerneltest.None
	})
	b.Program(plantest.WithAlt(plantest.Plan(vip1, rs1), rs1))
	b.runBatch(t.Context(), vip1)
	calls := b.faulty.Calls()
	if last, is := calls[len(calls)-1].Op.(netstate.ServiceChange); !is || last.Entry != plantest.Web(vip1) {
		t.Errorf("operation after the first service: %v", calls[len(calls)-1].Op)
	}
	if outcome, _ := b.Store.Outcome(vip1); !errors.Is(outcome.Err, netns.ErrLostReply) || len(outcome.ServiceErrors) > 0 {
		t.Errorf("outcome = %+v", outcome)
	}
}

// isOf reports whether an operation affects the service, marked or not.
func isOf(op netstate.Op, service netstate.ServiceKey) bool {
	switch change := op.(type) {
	case netstate.ServiceChange:
		return change.Entry.Unmarked() == service
	case netstate.DestinationChange:
		return change.Entry.Service.Unmarked() == service
	case netstate.GuardChange:
		return change.Entry.Protocol == service.Protocol && change.Entry.Port == service.Port
	default:
		return false
	}
}

// otherServices applies the plans, injecting the fault for one service during the last, and returns
// the state of all other services.
func otherServices(plans []netstate.State, but netstate.ServiceKey, refuses kerneltest.Fault) netstate.State {
	fake := kerneltest.NewFake()
	faulty := kerneltest.NewFaulty(fake, errBroken)
	if err := faulty.Prepare(context.Background(), kerneltest.ContractNode); err != nil {
		panic(err)
	}
	w := healthyServers{}.newWorker(faulty, slog.DiscardHandler)
	defer w.queue.ShutDown()
	w.SetDirectorsKnown(true)
	for i, state := range plans {
		if i == len(plans)-1 {
			faulty.Script(func(c kerneltest.Call) kerneltest.Fault {
				if c.Op != nil && isOf(c.Op, but) {
					return refuses
				}
				return kerneltest.None
			})
		}
		w.Program(plan.Desired{Stored: plan.Stored{Key: but.Key, State: state}})
		w.runBatch(context.Background(), but.Key)
	}
	state := fake.State()
	maps.DeleteFunc(state.Services, func(k netstate.ServiceKey, _ netstate.Service) bool { return k.Unmarked() == but })
	maps.DeleteFunc(state.Destinations, func(k netstate.DestinationKey, _ netstate.Destination) bool { return k.Service.Unmarked() == but })
	return state
}

func TestRefusedServiceNeverAffectsOthers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := netstate.Key{Addr: netip.MustParseAddr("192.0.2.1")}
		refused := netstate.ServiceKey{Key: key, Protocol: netstate.TCP, Port: uint16(rapid.IntRange(1, 2).Draw(t, "port"))}
		plans := []netstate.State{kerneltest.StateGen().Draw(t, "before").Of(key), kerneltest.StateGen().Draw(t, "after").Of(key)}
		// The one exception: a port that cannot be taken from the cluster's proxy and cannot get its
		// source ranges closes the whole VIP.
		if (withheld{refused: errBroken}).anyProxied(plans[0]) && unenforced(plans[1], plans[0], nil, errBroken)[refused] != nil {
			return
		}
		want, got := otherServices(plans, refused, kerneltest.None), otherServices(plans, refused, kerneltest.Fail)
		if diff := cmp.Diff(want.Services, got.Services, addr); diff != "" {
			t.Errorf("services (-want +got):\n%s", diff)
		}
		if diff := cmp.Diff(want.Destinations, got.Destinations, addr); diff != "" {
			t.Errorf("destinations (-want +got):\n%s", diff)
		}
	})
}
