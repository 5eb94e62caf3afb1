package programmer

import (
	"errors"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kmod"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/plantest"
)

// exposure is what clients and the status show of vip1.
type exposure struct {
	// Forwarded has the scheduler of each port that has an IPVS service, and that the guard does not close.
	Forwarded map[uint16]string
	Announced bool
	// Errors are the ports with an error of their own.
	Errors []uint16
}

func (b *harness) exposure() exposure {
	state, e := b.fake.State(), exposure{Announced: b.Store.MayAnnounce(vip1)}
	_, guarded := state.Guard[netstate.GuardKey{VIP: vip1.Addr}]
	for key, service := range state.Services {
		if _, open := state.Guard[netstate.GuardKey{VIP: vip1.Addr, Protocol: key.Protocol, Port: key.Port}]; open || !guarded {
			if e.Forwarded == nil {
				e.Forwarded = map[uint16]string{}
			}
			e.Forwarded[key.Port] = service.Scheduler
		}
	}
	outcome, _ := b.Store.Outcome(vip1)
	for key := range outcome.ServiceErrors {
		e.Errors = append(e.Errors, key.Port)
	}
	slices.Sort(e.Errors)
	return e
}

// withSecondPort adds port 8080, which has direct routing to rs2 and the default scheduler.
func withSecondPort(d plan.Desired) plan.Desired {
	d = plantest.WithAlt(d, rs2)
	d.State.Services[plantest.Alt(vip1)] = netstate.Service{Scheduler: ipvs.DefaultScheduler}
	return d
}

var (
	bothPorts      = exposure{Forwarded: map[uint16]string{80: "wrr", 8080: ipvs.DefaultScheduler}, Announced: true}
	onlySecondPort = exposure{Forwarded: map[uint16]string{8080: ipvs.DefaultScheduler}, Announced: true, Errors: []uint16{80}}
)

func TestMissingModuleCostsOnlyTheServicesThatNeedIt(t *testing.T) {
	defaultScheduler, fallback := ipvs.SchedulerModule(ipvs.DefaultScheduler), ipvs.SchedulerModule(ipvs.FallbackScheduler)
	limitsWeb := opensWeb
	limitsWeb.Limit.PerSecond = 10
	for name, tc := range map[string]struct {
		missing []string
		desired plan.Desired
		want    exposure
	}{
		"the default scheduler": {
			missing: []string{defaultScheduler}, desired: withEntries(),
			want: exposure{Forwarded: map[uint16]string{80: "wrr", 8080: ipvs.FallbackScheduler}, Announced: true},
		},
		"its substitute too":              {missing: []string{defaultScheduler, fallback}, desired: withEntries(), want: bothPorts},
		"a NAT module":                    {missing: []string{string(nft.ModuleMasq)}, desired: translatedPlan(), want: onlySecondPort},
		"a module that NAT does not need": {missing: []string{fallback}, desired: translatedPlan(), want: bothPorts},
		"the guard":                       {missing: []string{GuardModule}, desired: withEntries(), want: bothPorts},
		"the guard, for NAT":              {missing: []string{GuardModule}, desired: translatedPlan(), want: onlySecondPort},
		"the guard, for source ranges":    {missing: []string{GuardModule}, desired: withEntries(refusesWeb), want: onlySecondPort},
		"the guard, for a limit":          {missing: []string{GuardModule}, desired: withEntries(limitsWeb), want: onlySecondPort},
		"the guard, for source ranges that kube-proxy would ignore": {
			missing: []string{GuardModule}, desired: withEntries(refusesWeb, proxiesWeb), want: exposure{Errors: []uint16{80, 8080}},
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newHarness(t, kerneltest.NewFake())
			var missing []kmod.Missing
			for _, module := range tc.missing {
				missing = append(missing, kmod.Missing{Name: module})
			}
			b.SetMissingModules(missing)
			b.run(t)
			b.Program(withSecondPort(tc.desired))
			advance(time.Second)
			if diff := cmp.Diff(tc.want, b.exposure()); diff != "" {
				t.Errorf("without %s (-want +got):\n%s", name, diff)
			}
			if guard := b.fake.State().Guard; slices.Contains(tc.missing, GuardModule) && len(guard) > 0 {
				t.Errorf("without %s, the worker has requested the entries %v", name, guard)
			}
			b.SetMissingModules(nil)
			synctest.Wait()
			if diff := cmp.Diff(bothPorts, b.exposure()); diff != "" {
				t.Errorf("right after %s has been loaded (-want +got):\n%s", name, diff)
			}
		})
	}
}

func failGuard(c kerneltest.Call) kerneltest.Fault {
	if _, isGuard := c.Op.(netstate.GuardChange); isGuard {
		return kerneltest.Fail
	}
	return kerneltest.None
}

// Another program removes the source ranges of port 80 from a guard that the worker cannot repair.
func TestLostSourceRangesCloseTheirPort(t *testing.T) {
	loseRanges := func(b *harness) { b.fake.Mutate(func(s netstate.State) { delete(s.Guard, refusesWeb) }) }
	block := func(b *harness) { b.SetMissingModules(nil); b.Block(errBroken) }
	breakGuard := func(b *harness) { b.faulty.Script(failGuard) }
	flush := func(b *harness) { b.fake.FlushGuard() }
	withdraw := func(b *harness) { b.Leave(vip1) }
	for name, tc := range map[string]struct {
		proxied bool
		events  []func(*harness)
		// open are the ports that clients still reach, and services the number of IPVS services, which keep the connections.
		open     []uint16
		services int
		// explained means that the error names the source ranges. That of a blocked worker is its reason.
		explained bool
	}{
		"a blocked worker":                      {events: []func(*harness){block, loseRanges}, open: []uint16{8080}, services: 2},
		"a blocked worker with an intact guard": {events: []func(*harness){block}, open: []uint16{80, 8080}, services: 2},
		"a blocked worker without a guard":      {events: []func(*harness){block, flush}, open: []uint16{8080}, services: 1},
		"a process that is about to repair it":  {events: []func(*harness){func(b *harness) { b.Block(errBroken) }, flush}, open: []uint16{80, 8080}, services: 2},
		"a guard that rejects all changes":      {events: []func(*harness){breakGuard, loseRanges}, open: []uint16{8080}, services: 1, explained: true},
		"a VIP that lingers":                    {events: []func(*harness){breakGuard, loseRanges, withdraw}, open: []uint16{8080}, services: 1, explained: true},
		"a port that kube-proxy would take":     {proxied: true, events: []func(*harness){block, flush}},
		"a port that is left to kube-proxy":     {proxied: true, events: []func(*harness){breakGuard, block, loseRanges}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, desired := newHarness(t, kerneltest.NewFake()), withSecondPort(withEntries(refusesWeb))
			if tc.proxied {
				desired.State.Guard[proxiesWeb] = netstate.Present{}
			}
			b.run(t)
			b.Program(desired)
			synctest.Wait()
			for _, event := range tc.events {
				event(b)
			}
			b.Recheck(vip1)
			synctest.Wait()
			open, state := slices.Sorted(maps.Keys(b.exposure().Forwarded)), b.fake.State()
			if !slices.Equal(open, tc.open) || len(state.Services) != tc.services || len(state.Addresses) != min(tc.services, 1) {
				t.Errorf("%s: the ports %v are open, want %v and %d services, in\n%v", name, open, tc.open, tc.services, state)
			}
			outcome, _ := b.Store.Outcome(vip1)
			if outcome.Err == nil || errors.Is(outcome.Err, ErrSourceRangesNotEnforced) != tc.explained {
				t.Errorf("%s: the error is %v, want one that names the source ranges: %t", name, outcome.Err, tc.explained)
			}
		})
	}
}

// The node would otherwise keep answering for a VIP that another director has taken over.
func TestBlockedWorkerRetriesToEndTheKernelsAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.run(t)
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1, On: 1, Link: "eth0"})
		b.Program(plantest.Plan(vip1, rs1))
		synctest.Wait()
		b.Block(errBroken)
		b.faulty.Script(failApply)
		b.SetAnswers(KernelAnswers{Groups: 1, Decided: 1})
		synctest.Wait()
		b.faulty.Script(nil)
		advance(time.Second)
		expect(t, b.fake, plantest.Plan(vip1, rs1).State)
	})
}

func TestKernelAnswersOnTheInterfaceOfTheVIP(t *testing.T) {
	network := netstate.Network{Link: "eth1", Address: netip.PrefixFrom(rs1, 24)}
	unnumbered := network
	unnumbered.Unnumbered = true
	on := func(n netstate.Network, lost ...netstate.Network) *netstate.Placement {
		return &netstate.Placement{Primary: "eth0", Connected: netstate.Networks{n}, Secondary: netstate.Networks{n}, Lost: lost}
	}
	for name, tc := range map[string]struct {
		change func(*KernelAnswers)
		want   []string
	}{
		"another primary link":         {change: func(a *KernelAnswers) { a.Link = "eth1" }, want: []string{"eth1"}},
		"a secondary network":          {change: func(a *KernelAnswers) { a.Placement = on(network) }, want: []string{"eth1"}},
		"a network that has been lost": {change: func(a *KernelAnswers) { a.Placement = on(network, network) }},
		"a network without an address": {change: func(a *KernelAnswers) { a.Placement = on(unnumbered) }},
		"an unconfigured family":       {change: func(a *KernelAnswers) { a.Unconfigured = []LinkFamily{{Link: "eth0", Is4: true}} }},
		"the same, while undecided": {change: func(a *KernelAnswers) {
			*a = KernelAnswers{Groups: 2, Unconfigured: []LinkFamily{{Link: "eth0", Is4: true}}}
		}},
		"the other family": {change: func(a *KernelAnswers) { a.Unconfigured = []LinkFamily{{Link: "eth0"}} }, want: []string{"eth0"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, answers := newHarness(t, kerneltest.NewFake("eth1")), KernelAnswers{Groups: 1, Decided: 1, On: 1, Link: "eth0"}
			b.run(t)
			b.SetAnswers(answers)
			b.Program(plantest.Plan(vip1, rs1))
			synctest.Wait()
			tc.change(&answers)
			b.SetAnswers(answers)
			synctest.Wait()
			var got []string
			for address := range b.fake.State().Addresses {
				if address.Link != netstate.DummyLink {
					got = append(got, address.Link)
				}
			}
			if !slices.Equal(got, tc.want) {
				t.Errorf("%s: the kernel answers on %v, want %v", name, got, tc.want)
			}
		})
	}
}

// The kernel applies each batch even if a part of it fails, so clients must not gain access in the batch that restricts it.
func TestSourceRangesArePutInPlaceBeforeAnyOpening(t *testing.T) {
	change := func(verb netstate.Verb, entry netstate.GuardKey) netstate.Op {
		return netstate.GuardChange{Verb: verb, Entry: entry}
	}
	otherPort, portRange := opensWeb, opensWeb
	otherPort.Port, portRange.EndPort = 8080, 90
	refuse, open := change(netstate.Add, refusesWeb), change(netstate.Add, opensWeb)
	closeRange, closeOther := change(netstate.Del, portRange), change(netstate.Del, otherPort)
	openRange := change(netstate.Add, portRange)
	type batch = []netstate.Op
	for name, tc := range map[string]struct {
		batch batch
		// first is the part that gets an earlier batch, if any.
		first batch
	}{
		"the same port":                {batch: batch{open, closeOther, refuse}, first: batch{refuse}},
		"a port range that opens":      {batch: batch{openRange, refuse}, first: batch{refuse}},
		"a port range that is removed": {batch: batch{closeRange, open, refuse}, first: batch{closeRange, refuse}},
		"another port":                 {batch: batch{change(netstate.Add, otherPort), refuse}},
		"a port that closes":           {batch: batch{change(netstate.Del, opensWeb), refuse}},
	} {
		want := []batch{tc.batch}
		if tc.first != nil {
			want = []batch{tc.first, slices.DeleteFunc(slices.Clone(tc.batch), func(op netstate.Op) bool { return slices.Contains(tc.first, op) })}
		}
		if got := refusalsFirst([]batch{tc.batch}); !slices.EqualFunc(got, want, slices.Equal) {
			t.Errorf("%s: the batches are %v, want %v", name, got, want)
		}
	}
}

// The kernel of a blocked worker may hang in each request, which would delay the VIPs that must be closed.
func TestBlockedWorkerReadsOnlyVIPsWithSourceRanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, kerneltest.NewFake())
		b.SetMissingModules(nil)
		b.Block(errBroken)
		b.run(t)
		b.Program(withEntries(refusesWeb))
		b.Program(plantest.Plan(vip2, rs1))
		synctest.Wait()
		if calls := b.faulty.Calls(); len(calls) != 1 || calls[0].Key != vip1 {
			t.Errorf("calls = %+v, want one read of %s", calls, vip1)
		}
	})
}

func TestErrorOfTheWholeVIPIsReportedOnceBesideAClosedPort(t *testing.T) {
	closed := withheld{plantest.Web(vip1): notEnforced(errBroken)}
	for _, cause := range []error{errBroken, errors.ErrUnsupported} {
		got := closed.reportIn(Outcome{Err: cause})
		if !errors.Is(got.Err, ErrSourceRangesNotEnforced) || strings.Count(got.Err.Error(), cause.Error()) != 1 || len(got.ServiceErrors) > 0 {
			t.Errorf("after %q, the outcome has the error %q and %d failed services", cause, got.Err, len(got.ServiceErrors))
		}
	}
}
