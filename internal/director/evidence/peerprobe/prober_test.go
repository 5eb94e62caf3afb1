package peerprobe

import (
	"context"
	"errors"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/director/peers"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/director/state/statetest"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/gossip"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/l2/neighbor"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

var (
	gateway, addrOf2, addrOf3, server, pod = statetest.Host(1), statetest.Host(12), statetest.Host(13), statetest.Host(135), statetest.Host(138)
	addr6Of2                               = netip.MustParseAddr("fd00:11::12")
	otherMAC, macOf2, macOf3               = ethernet.MAC{9}, ethernet.MAC{2, 2}, ethernet.MAC{2, 3}
	macOf4, macOf5                         = ethernet.MAC{2, 4}, ethernet.MAC{2, 5}
)

type answers = map[netip.Addr][]ethernet.MAC

// fixture is a Prober with a fake network.
type fixture struct {
	*Prober
	// delay is how long a probe takes.
	delay time.Duration
	err   error

	networkMu sync.Mutex
	answers   answers
	targets   []netip.Addr
	probes    int
}

func (f *fixture) Probe(_ context.Context, targets []netip.Addr) (neighbor.Result, error) {
	found := neighbor.Result{Answers: answers{}, Begun: f.env.Clock.Boot()}
	time.Sleep(f.delay)
	f.networkMu.Lock()
	defer f.networkMu.Unlock()
	f.targets, f.probes = slices.Clone(targets), f.probes+1
	for _, target := range targets {
		if macs, ok := f.answers[target]; ok {
			found.Answers[target] = macs
		}
	}
	found.Ended = f.env.Clock.Boot()
	return found, f.err
}

func (f *fixture) Confirm(ctx context.Context, targets []netip.Addr, _ neighbor.Suspicion) (neighbor.Result, error) {
	return f.Probe(ctx, targets)
}

func (f *fixture) setAnswers(a answers) {
	f.networkMu.Lock()
	defer f.networkMu.Unlock()
	f.answers = a
}

func (f *fixture) decide(group int, d election.Decision) {
	f.env.SetGroup(group, state.Group{Role: state.Role{Holder: d.Holder}, Decision: d})
}

// newFixture has two groups, and suspects lb-2, which holds the first. Gossip reports lb-2 and lb-5
// as dead, lb-3 as alive and lb-4 as left. The kernels of lb-2 and lb-4 answer for the VIPs.
func newFixture() *fixture {
	env := statetest.NewEnv(2, &peers.Set{
		List: []peers.Peer{
			{Node: "lb-2", Address: addrOf2, IPv6Address: addr6Of2, MAC: macOf2.String(), Live: true, KernelAnswers: true},
			{Node: "lb-3", Address: addrOf3, MAC: macOf3.String(), Live: true},
			{Node: "lb-4", MAC: macOf4.String(), Live: true, KernelAnswers: true},
			{Node: "lb-5", MAC: macOf5.String(), Live: true},
			{Node: "lb-9", Address: netip.MustParseAddr("10.0.0.9")},
		},
		Gossip: gossip.View{Members: []gossip.Member{
			{Node: "lb-2", Liveness: statetest.Dead},
			{Node: "lb-3", Liveness: statetest.Alive},
			{Node: "lb-4", Liveness: statetest.Left},
			{Node: "lb-5", Liveness: statetest.Dead},
		}},
	})
	env.Update(func(v *state.View) { v.Host.Facts.Gateways = []netip.Addr{netip.MustParseAddr("10.0.0.1"), gateway} })
	desired := plan.Desired{
		Stored: plan.Stored{State: netstate.New()}, Servers: map[netstate.DestinationKey]plan.Server{{Addr: pod}: {Pod: "web-1"}},
	}
	for _, addr := range []netip.Addr{server, pod} {
		desired.State.Destinations[netstate.DestinationKey{Addr: addr}] = netstate.Destination{}
	}
	f := &fixture{Prober: New(env, Config{
		Interface: "eth0", Representative: func(group int) netip.Addr { return statetest.VIP(group, 2) },
		Plans:  func() iter.Seq2[uint64, plan.Desired] { return maps.All(map[uint64]plan.Desired{1: desired}) },
		Report: func(int, election.NetworkProbe) {}, Silent: NewSilentNodes(env),
	})}
	f.decide(0, election.Decision{Probe: "lb-2", Holder: "lb-2", At: env.Clock.Now()})
	f.decide(1, election.Decision{Holder: "lb-3"})
	return f
}

func TestProbeResult(t *testing.T) {
	vip := statetest.VIP(0, 2)
	for name, tc := range map[string]struct {
		answers answers
		want    election.NetworkProbe
	}{
		"no answer":                        {nil, election.NetworkProbe{}},
		"reference hosts":                  {answers{gateway: {otherMAC}, server: {otherMAC}}, election.NetworkProbe{HostsReplied: 2, SilentPeers: "lb-3"}},
		"the node":                         {answers{addrOf2: {macOf2}}, election.NetworkProbe{NodeReplied: true}},
		"the node by IPv6":                 {answers{addr6Of2: {macOf2}}, election.NetworkProbe{NodeReplied: true}},
		"VIP from a live peer":             {answers{vip: {otherMAC, macOf3}}, election.NetworkProbe{VIPReplied: true}},
		"VIP from a dead peer's kernel":    {answers{vip: {macOf2}}, election.NetworkProbe{}},
		"VIP from a peer that gossip lost": {answers{vip: {macOf5}}, election.NetworkProbe{VIPReplied: true}},
		"VIP from a departed peer":         {answers{vip: {macOf4}}, election.NetworkProbe{}},
		"VIP from another host":            {answers{vip: {otherMAC}}, election.NetworkProbe{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start, f := time.Now(), newFixture()
				f.delay, f.answers = 100*time.Millisecond, answers{gateway: {otherMAC}, addrOf3: {macOf3}, server: {otherMAC}, pod: {otherMAC}}
				if !f.probeReferences(t.Context(), f) {
					t.Fatal("no reference hosts were probed")
				}
				f.answers = tc.answers
				got, err := f.probe(t.Context(), f, "lb-2")
				if err != nil {
					t.Fatal(err)
				}
				want := tc.want
				want.Node, want.HostsProbed, want.Start, want.End = "lb-2", 3, start.Add(f.delay), start.Add(2*f.delay)
				if diff := cmp.Diff(map[int]election.NetworkProbe{0: want}, got); diff != "" {
					t.Errorf("results (-want +got):\n%s", diff)
				}
				if !slices.Contains(f.targets, vip) || len(f.targets) != 6 {
					t.Errorf("probed %v", f.targets)
				}
			})
		})
	}
}

func TestOnlyRecentlyResponsiveHostsAreReferences(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture()
		f.answers = answers{gateway: {otherMAC}, pod: {otherMAC}}
		go f.watchReferences(t.Context(), f)
		want := func(when string, except []netip.Addr, hosts ...netip.Addr) {
			t.Helper()
			if got := f.responsiveReferences(except); !slices.Equal(got, hosts) {
				t.Errorf("%s: references = %v, want %v", when, got, hosts)
			}
		}
		statetest.Advance(10 * time.Millisecond)
		// Pods and hosts on other networks are not candidates.
		if hosts := []netip.Addr{gateway, addrOf2, server, addrOf3}; !slices.Equal(f.targets, hosts) {
			t.Errorf("probed %v, want %v", f.targets, hosts)
		}
		want("at first", nil, gateway)
		f.setAnswers(answers{addrOf2: {macOf2}})
		statetest.Advance(referenceExpiry - time.Second)
		want("before the gateway expires", nil, gateway, addrOf2)
		want("for a probe of lb-2", []netip.Addr{addrOf2, addr6Of2}, gateway)
		statetest.Advance(maxReferenceInterval)
		want("after the gateway has expired", nil, addrOf2)
		if f.probes < 8 || f.probes > 10 {
			t.Errorf("%d probes, want 8 to 10", f.probes)
		}
		f.setAnswers(nil)
		statetest.Advance(10 * referenceExpiry)
		want("while isolated", nil, addrOf2)
	})
}

func TestFailedProbeYieldsNoResult(t *testing.T) {
	for _, failure := range []error{neighbor.ErrStalled, neighbor.ErrNotReady, errors.New("no buffer space available")} {
		f := newFixture()
		f.err = failure
		if results, err := f.probe(t.Context(), f, "lb-2"); len(results) > 0 || !errors.Is(err, failure) {
			t.Errorf("%v: probe() = %v, %v", failure, results, err)
		}
		if f.probeReferences(t.Context(), f) {
			t.Errorf("%v: the probe of the reference hosts counted", failure)
		}
		f.probeAndReport(t.Context(), f, "lb-2")
		if !slices.Equal(f.suspects(), []string{"lb-2"}) {
			t.Errorf("%v: suspects = %v, want lb-2 again", failure, f.suspects())
		}
	}
}

func TestDecisionOlderThanResultRequestsNoProbe(t *testing.T) {
	f := newFixture()
	f.probeAndReport(t.Context(), f, "lb-2")
	if len(f.suspects()) > 0 {
		t.Errorf("suspects = %v, want none", f.suspects())
	}
	for group := range 2 {
		f.decide(group, election.Decision{Probe: "lb-2", At: f.env.Clock.Now().Add(time.Millisecond)})
	}
	if got := f.suspects(); !slices.Equal(got, []string{"lb-2"}) {
		t.Errorf("suspects = %v, want lb-2 once", got)
	}
	f.begin("lb-2")
	if f.begin("lb-2") || !f.begin("lb-3") {
		t.Error("lb-2 is probed twice at a time, or lb-3 waits for it")
	}
	f.end("lb-2")
	if !f.begin("lb-2") {
		t.Error("lb-2 cannot be probed again")
	}
}

func TestOneProbeCoversAllGroupsOfANode(t *testing.T) {
	f := newFixture()
	f.decide(1, election.Decision{Holder: "lb-2"})
	f.answers = answers{statetest.VIP(1, 2): {macOf3}}
	if got, err := f.probe(t.Context(), f, "lb-2"); err != nil || len(got) != 2 || got[0].VIPReplied || !got[1].VIPReplied {
		t.Errorf("probe() = %+v, %v", got, err)
	}
}

func TestNodesAreReferencesBesideManyGateways(t *testing.T) {
	f := newFixture()
	f.answers = answers{}
	var hosts []netip.Addr
	for addr := statetest.Host(20); len(hosts) < 40; addr = addr.Next() {
		hosts = append(hosts, addr)
		f.answers[addr] = []ethernet.MAC{otherMAC}
	}
	f.env.Update(func(v *state.View) { v.Host.Facts.Gateways = hosts[:10] })
	f.cfg.Workers = func() []netip.Addr { return append(hosts[10:], netip.MustParseAddr("10.0.0.7")) }
	f.probeReferences(t.Context(), f)
	want := []netip.Addr{hosts[0], hosts[10], hosts[1], hosts[20], hosts[2], hosts[30]}
	if got := f.responsiveReferences(nil); !slices.Equal(got, want) {
		t.Errorf("references = %v, want %v", got, want)
	}
}
