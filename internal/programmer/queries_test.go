package programmer

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// storeView is what the rest of the director learns from a Store with the one key vip1.
type storeView struct {
	Known, Adopted, Managed, Planned, Pending, Announceable, Leaving, Failing, Refused bool
	// These three make the node keep the links, the routes and the device that the plan needs.
	Links, Nodes, DummyUp bool
	Ejects, Spreading     bool
	Schedulers            Schedulers
}

func viewOf(s *Store) storeView {
	_, planned := s.Plan(vip1)
	return storeView{
		Known: len(s.Keys()) > 0, Adopted: len(s.Adopted()) > 0, Managed: len(s.Managed()) > 0, Planned: planned, Pending: s.Pending() > 0,
		Announceable: s.MayAnnounce(vip1), Leaving: s.Leaving(), Failing: len(s.Failures()) > 0, Refused: len(s.PersistentFailures()) > 0,
		Links: len(s.Links()) > 0, Nodes: len(s.Nodes()) > 0, DummyUp: s.DummyUp(),
		Ejects: s.Ejects(), Spreading: len(s.Spreading()) > 0, Schedulers: s.Schedulers(),
	}
}

func failApply(c kerneltest.Call) kerneltest.Fault {
	if c.Method == "Apply" {
		return kerneltest.Fail
	}
	return kerneltest.None
}

func TestStoreInEachPhaseOfAKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		desired := plantest.Plan(vip1, rs1, rs2)
		desired.Links, desired.Nodes, desired.DummyUp = []string{"cali1"}, map[netip.Addr]netip.Addr{rs1: rs1}, true
		want := storeView{Known: true, Managed: true, Planned: true, Pending: true, Links: true, Nodes: true, DummyUp: true, Schedulers: Schedulers{OtherTCP: true}}
		expect := func(when string, after time.Duration) {
			t.Helper()
			advance(after)
			if diff := cmp.Diff(want, viewOf(b.Store)); diff != "" {
				t.Errorf("%s (-want +got):\n%s", when, diff)
			}
		}
		b.Program(desired)
		expect("before the first reconcile", 0)

		b.faulty.Script(failApply)
		b.run(t)
		want.Pending, want.Failing = false, true
		expect("after a second of errors", time.Second)
		want.Refused = true
		expect("after a minute of errors", time.Minute)

		b.faulty.Script(nil)
		b.Retry()
		want.Failing, want.Refused, want.Announceable, want.Ejects = false, false, true, true
		expect("right after a retry", 0)

		b.Leave(vip1)
		want.Managed, want.Planned, want.Announceable, want.Ejects, want.Leaving = false, false, false, false, true
		expect("while neighbors still send to the VIP", LingerTime/2)
		b.Leave(vip1)
		want = storeView{}
		expect("after the linger time, which a second withdrawal does not extend", LingerTime/2)

		b.fake.ApplyAll(t.Context(), netstate.Diff(netstate.New(), desired.State))
		b.Adopt([]netstate.Key{vip1})
		want = storeView{Known: true, Adopted: true, Managed: true, Announceable: true}
		expect("after an adoption", 0)
		b.Forget()
		want = storeView{}
		expect("after Forget", 0)
	})
}

func TestSchedulersOfEachProtocol(t *testing.T) {
	for name, tc := range map[string]struct {
		protocol  netstate.Protocol
		scheduler string
		want      Schedulers
	}{
		"TCP with mh":   {protocol: netstate.TCP, scheduler: "mh", want: Schedulers{StatelessTCP: true}},
		"TCP with wrr":  {protocol: netstate.TCP, scheduler: "wrr", want: Schedulers{OtherTCP: true}},
		"SCTP with mh":  {protocol: netstate.SCTP, scheduler: "mh", want: Schedulers{StatelessSCTP: true}},
		"SCTP with wrr": {protocol: netstate.SCTP, scheduler: "wrr"},
		"UDP with mh":   {protocol: netstate.UDP, scheduler: "mh"},
	} {
		s, desired := &Store{entries: map[netstate.Key]*entry{}}, plantest.Plan(vip1)
		desired.State.Services = map[netstate.ServiceKey]netstate.Service{{Key: vip1, Protocol: tc.protocol, Port: 80}: {Scheduler: tc.scheduler}}
		s.setPlan(desired, true)
		if got := s.Schedulers(); got != tc.want {
			t.Errorf("%s: Schedulers = %+v, want %+v", name, got, tc.want)
		}
	}
}

// The status would otherwise report an edit as programmed before the kernel has it.
func TestEachEditIsUnprogrammedUntilItsReconcile(t *testing.T) {
	server := plantest.Destination(vip1, rs1)
	for name, edit := range map[string]func(*plan.Desired){
		"source ranges": func(d *plan.Desired) { d.State.Guard[refusesWeb] = netstate.Present{} },
		"addresses":     func(d *plan.Desired) { clear(d.State.Addresses) },
		"the scheduler": func(d *plan.Desired) { d.State.Services[server.Service] = netstate.Service{Scheduler: "mh"} },
		"servers":       func(d *plan.Desired) { clear(d.State.Destinations) },
		"pods":          func(d *plan.Desired) { d.Delivered = map[netstate.DestinationKey]plan.Delivered{server: {By: rs2}} },
	} {
		s, edited := &Store{entries: map[netstate.Key]*entry{}}, plantest.Plan(vip1, rs1)
		s.setPlan(plantest.Plan(vip1, rs1), true)
		s.finishJob(s.startJobs([]netstate.Key{vip1}, settings{})[0], Outcome{Programmed: true}, nil, true)
		edit(&edited)
		s.setPlan(edited, true)
		if outcome, _ := s.Outcome(vip1); outcome.Programmed {
			t.Errorf("an edit of %s counts as programmed", name)
		}
	}
}

// The status and the announcements follow a VIP only through notifications.
func TestEachChangeOfAnOutcomeIsNotified(t *testing.T) {
	state, server := plantest.Plan(vip1, rs1).State, plantest.Destination(vip1, rs1)
	started, services := map[netstate.DestinationKey]time.Time{server: {}}, map[netstate.ServiceKey]struct{}{server.Service: {}}
	for name, outcome := range map[string]Outcome{
		"success":          {Programmed: true},
		"an error":         {Err: errBroken},
		"a failed service": {ServiceErrors: map[netstate.ServiceKey]error{server.Service: errBroken}},
		"an address":       {State: netstate.State{Addresses: state.Addresses}},
		"a service":        {State: netstate.State{Services: state.Services}},
		"a server":         {State: netstate.State{Destinations: state.Destinations}},
		"a drain":          {Draining: started},
		"a slow start":     {Ramping: started},
		"a lost quorum":    {QuorumLost: services},
		"overruled checks": {Overruled: services},
	} {
		s := &Store{entries: map[netstate.Key]*entry{}}
		s.setPlan(plantest.Plan(vip1, rs1), true)
		for _, want := range []bool{true, false} {
			if _, notify := s.finishJob(s.startJobs([]netstate.Key{vip1}, settings{})[0], outcome, nil, true); notify != want {
				t.Errorf("%s: notified: %t, want a notification only the first time", name, notify)
			}
		}
	}
}

func TestPlansOfNATServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.Program(translatedPlan())
		b.Program(plantest.Plan(vip2, rs2))
		expect := func(what string, plans []plan.Desired, want ...netstate.Key) {
			t.Helper()
			var got []netstate.Key
			for _, desired := range plans {
				got = append(got, desired.Key)
			}
			if diff := cmp.Diff(want, got, addr, cmpopts.EquateEmpty()); diff != "" {
				t.Errorf("%s (-want +got):\n%s", what, diff)
			}
		}
		synctest.Wait()
		expect("plans with NAT", b.Store.TranslatedPlans(), vip1)
		expect("plans to a NAT server", b.Store.PlansTo(rs1), vip1)
		expect("plans to a VIP", b.Store.PlansTo(vip2.Addr), vip2)
		expect("plans to a server with direct routing", b.Store.PlansTo(rs2))
		b.Leave(vip1)
		expect("plans with NAT after a withdrawal", b.Store.TranslatedPlans())
		expect("plans to a NAT server after a withdrawal", b.Store.PlansTo(rs1))
	})
}

// translatedPlan returns a plan for vip1 that reaches rs1 by NAT.
func translatedPlan() plan.Desired {
	desired := plantest.Plan(vip1)
	desired.State.Destinations[plantest.Destination(vip1, rs1)] = netstate.Destination{Method: netstate.NAT, Weight: 1}
	return desired
}
