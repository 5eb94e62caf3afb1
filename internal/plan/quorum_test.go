package plan

import (
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

func TestQuorum(t *testing.T) {
	of := func(quorum, hysteresis uint64) Policy { return Policy{Quorum: quorum, Hysteresis: hysteresis} }
	for name, tc := range map[string]struct {
		sum    weightSum
		policy Policy
		was    bool
		fresh  bool
		want   bool
	}{
		"enough":                                        {sum: weightSum{3, 5}, policy: of(3, 0)},
		"too few":                                       {sum: weightSum{2, 5}, policy: of(3, 0), want: true},
		"none up":                                       {sum: weightSum{0, 5}, policy: of(1, 0), want: true},
		"no servers":                                    {policy: of(1, 0), want: true},
		"quorum 0 counts as 1":                          {policy: of(0, 0), want: true},
		"within the hysteresis":                         {sum: weightSum{2, 5}, policy: of(3, 1)},
		"below the hysteresis":                          {sum: weightSum{1, 5}, policy: of(3, 1), want: true},
		"none up, regardless of hysteresis":             {sum: weightSum{0, 5}, policy: of(3, 3), want: true},
		"recovering within the hysteresis":              {sum: weightSum{3, 5}, policy: of(3, 1), was: true, want: true},
		"regained":                                      {sum: weightSum{4, 5}, policy: of(3, 1), was: true},
		"no history, at the quorum":                     {sum: weightSum{3, 5}, policy: of(3, 1), fresh: true},
		"no history, below the quorum":                  {sum: weightSum{2, 5}, policy: of(3, 1), fresh: true, want: true},
		"regained by all servers":                       {sum: weightSum{3, 3}, policy: of(3, 2), was: true},
		"not regained by all but one":                   {sum: weightSum{2, 3}, policy: of(3, 2), was: true, want: true},
		"quorum above the total":                        {sum: weightSum{3, 3}, policy: of(5, 0), fresh: true, want: true},
		"quorum above the total, within the hysteresis": {sum: weightSum{4, 4}, policy: of(5, 1), fresh: true},
		"huge hysteresis":                               {sum: weightSum{1, 1}, policy: of(1, 1<<63)},
	} {
		t.Run(name, func(t *testing.T) {
			if got := isLost(tc.sum, tc.policy, tc.was, !tc.fresh); got != tc.want {
				t.Errorf("lost: %t, want %t", got, tc.want)
			}
		})
	}
}

// The result is stable for unchanged input, an added server never loses the quorum, and all servers
// together regain it if they could keep it.
func TestQuorumDoesNotFlap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		policy := Policy{Quorum: rapid.Uint64Range(0, 12).Draw(t, "quorum"), Hysteresis: rapid.Uint64Range(0, 12).Draw(t, "hysteresis")}
		sums := weightSum{all: rapid.Uint64Range(0, 10).Draw(t, "all")}
		sums.up = rapid.Uint64Range(0, sums.all).Draw(t, "up")
		for _, known := range []bool{false, true} {
			for _, was := range []bool{false, true} {
				lost := isLost(sums, policy, was, known)
				if isLost(sums, policy, lost, true) != lost {
					t.Errorf("known %t, was lost %t: lost = %t, and the next evaluation differs", known, was, lost)
				}
				if more := (weightSum{sums.up + 1, sums.all + 1}); !lost && isLost(more, policy, false, true) {
					t.Error("adding a server loses the quorum")
				}
			}
		}
		whole := weightSum{sums.all, sums.all}
		if !isLost(whole, policy, false, true) && isLost(whole, policy, true, true) {
			t.Error("all servers keep the quorum but cannot regain it")
		}
		if sums.up == 0 && !isLost(sums, policy, false, true) {
			t.Error("the quorum holds with no server up")
		}
	})
}

var (
	testDNS   = serviceKey("192.168.11.200", 53, netstate.UDP)
	testDNS1  = destinationKey(testDNS, "192.168.11.135")
	testDNS2  = destinationKey(testDNS, "192.168.11.138")
	webSorry  = destinationKey(testWeb, "192.168.11.250")
	dnsSorry  = destinationKey(testDNS, "192.168.11.250")
	sorryAddr = netip.MustParseAddr("192.168.11.250")
)

func TestSorryServer(t *testing.T) {
	both := weights{testWeb1: 2, testWeb2: 2}
	remembered := func(lost bool) Memory {
		return Memory{QuorumLost: map[netstate.ServiceKey]bool{testWeb: lost, testDNS: lost}}
	}
	for name, tc := range map[string]struct {
		desired     weights
		policy      Policy
		down        []netstate.DestinationKey
		unknown     bool
		have        weights
		connections uint32
		memory      Memory
		want        weights
		wantLost    bool
	}{
		"unused while the quorum holds": {desired: both, policy: Policy{Quorum: 2}, have: both, want: both},
		"quiesces healthy servers": {
			desired: both, policy: Policy{Quorum: 3, Scale: 100}, have: both, down: []netstate.DestinationKey{testWeb2},
			want: weights{testWeb1: 0, webSorry: 100}, wantLost: true,
		},
		"failed servers stay with Quiesce": {
			desired: both, policy: Policy{Quorum: 3, Quiesce: true}, have: both, down: []netstate.DestinationKey{testWeb2},
			want: weights{testWeb1: 0, testWeb2: 0, webSorry: 1}, wantLost: true,
		},
		"UDP servers are removed": {
			desired: weights{testDNS1: 2, testDNS2: 2}, policy: Policy{Quorum: 3}, have: weights{testDNS1: 2, testDNS2: 2},
			down: []netstate.DestinationKey{testDNS2}, want: weights{dnsSorry: 1}, wantLost: true,
		},
		"used when all servers are drained": {
			desired: weights{testWeb1: 0}, policy: Policy{Quorum: 1}, want: weights{testWeb1: 0, webSorry: 1}, wantLost: true,
		},
		"used until the first check results": {
			desired: both, policy: Policy{Quorum: 1}, unknown: true, want: weights{webSorry: 1}, wantLost: true,
		},
		"does not replace adopted servers": {
			desired: both, policy: Policy{Quorum: 4}, unknown: true, have: both, want: both,
		},
		"stays active after a restart": {
			desired: both, policy: Policy{Quorum: 3}, unknown: true, have: weights{testWeb1: 0, testWeb2: 0, webSorry: 1},
			want: weights{testWeb1: 0, testWeb2: 0, webSorry: 1}, wantLost: true,
		},
		"a lost quorum is inferred from the kernel": {
			desired: both, policy: Policy{Quorum: 3, Hysteresis: 1}, down: []netstate.DestinationKey{testWeb2}, have: weights{testWeb1: 0, webSorry: 1},
			want: weights{testWeb1: 0, webSorry: 1}, wantLost: true,
		},
		"a held quorum is inferred from the kernel": {
			desired: both, policy: Policy{Quorum: 3, Hysteresis: 1}, down: []netstate.DestinationKey{testWeb2}, have: weights{testWeb1: 2},
			want: weights{testWeb1: 2},
		},
		"memory takes precedence over the kernel": {
			desired: both, policy: Policy{Quorum: 3, Hysteresis: 1}, down: []netstate.DestinationKey{testWeb2}, have: weights{testWeb1: 2},
			memory: remembered(true), want: weights{testWeb1: 0, webSorry: 1}, wantLost: true,
		},
		"removed immediately without connections": {
			desired: both, policy: Policy{Quorum: 3}, have: weights{testWeb1: 0, webSorry: 1}, memory: remembered(true), want: both,
		},
		"drained if it has connections": {
			desired: both, policy: Policy{Quorum: 3, DrainTimeout: time.Minute}, have: weights{testWeb1: 0, webSorry: 1}, connections: 3,
			memory: remembered(true), want: weights{testWeb1: 2, testWeb2: 2, webSorry: 0},
		},
		"removed immediately for UDP": {
			desired: weights{testDNS1: 2}, policy: Policy{Quorum: 1, DrainTimeout: time.Minute}, have: weights{dnsSorry: 1}, connections: 3,
			memory: remembered(true), want: weights{testDNS1: 2},
		},
		"ignored if it is also a real server": {
			desired: weights{webSorry: 2, testWeb1: 2}, policy: Policy{Quorum: 3}, down: []netstate.DestinationKey{testWeb1},
			want: weights{webSorry: 2}, wantLost: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			desired := desiredOf(tc.desired, checkOf(80, false))
			tc.policy.Sorry = sorryAddr
			for service := range desired.State.Services {
				desired.Policies[service] = &tc.policy
			}
			if len(tc.desired) > 0 && tc.desired[testDNS1] > 0 {
				delete(desired.State.Services, testWeb)
				delete(desired.Policies, testWeb)
			}
			statusOf := func(probe health.Probe) health.Status {
				for _, key := range tc.down {
					if key.Addr == probe.Target.Addr {
						return health.Down
					}
				}
				return map[bool]health.Status{false: health.Up, true: health.Unknown}[tc.unknown]
			}
			got, later, _ := evaluate(desired, observed(tc.have, tc.connections), statusOf, tc.memory, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
			for service, lost := range later.QuorumLost {
				if lost != tc.wantLost {
					t.Errorf("quorum of %s lost: %t", service, lost)
				}
			}
		})
	}
}

func TestSorryServerUsesItsForwardingMethod(t *testing.T) {
	for method, want := range map[netstate.Method]netstate.Method{0: netstate.DR, netstate.NAT: netstate.NAT} {
		desired := desiredOf(nil)
		desired.Policies[testWeb] = &Policy{Quorum: 1, Sorry: sorryAddr, HostMethod: method}
		got, _, _ := evaluate(desired, observed(nil, 0), byPort(nil), Memory{}, noon)
		if method := got.Destinations[webSorry].Method; method != want {
			t.Errorf("method = %s, want %s", method, want)
		}
	}
}

func TestHealthyServersStayWithoutASorryServer(t *testing.T) {
	desired := desiredOf(weights{testWeb1: 2})
	desired.Policies[testWeb] = &Policy{Quorum: 3}
	got, later, _ := evaluate(desired, observed(nil, 0), byPort(nil), Memory{}, noon)
	if !later.QuorumLost[testWeb] || got.Destinations[testWeb1].Weight != 2 {
		t.Errorf("lost: %v, destinations %v", later.QuorumLost, got.Destinations)
	}
}

func TestUnreadyIsDown(t *testing.T) {
	for name, tc := range map[string]struct {
		desiredWeight uint32
		quiesce       bool
		statusOf      health.Status
		want          weights
	}{
		"removed although its checks pass": {desiredWeight: 2, statusOf: health.Up, want: weights{}},
		"removed before the first check":   {desiredWeight: 2, statusOf: health.Unknown, want: weights{}},
		"quiesced":                         {desiredWeight: 2, quiesce: true, statusOf: health.Up, want: weights{testWeb1: 0}},
		"drained keeps its connections":    {desiredWeight: 0, statusOf: health.Up, want: weights{testWeb1: 0}},
		"drained and down is removed":      {desiredWeight: 0, statusOf: health.Down, want: weights{}},
	} {
		t.Run(name, func(t *testing.T) {
			desired := desiredOf(weights{testWeb1: tc.desiredWeight}, checkOf(80, true))
			desired.Policies[testWeb] = &Policy{Quiesce: tc.quiesce, Quorum: 1}
			desired.Unready[testWeb1] = "its pod is not Ready"
			got, later, _ := evaluate(desired, observed(weights{testWeb1: 2}, 1), byPort(map[uint16]health.Status{80: tc.statusOf}), Memory{}, noon)
			if diff := cmp.Diff(tc.want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
			if !later.QuorumLost[testWeb] {
				t.Error("an unready server counts toward the quorum")
			}
		})
	}
}

func TestDrainTimeout(t *testing.T) {
	for timeout, want := range map[time.Duration]weights{
		0:           {testWeb2: 2},
		time.Minute: {testWeb1: 0, testWeb2: 2},
	} {
		t.Run(timeout.String(), func(t *testing.T) {
			desired := desiredOf(weights{testWeb2: 2})
			desired.Policies[testWeb] = &Policy{DrainTimeout: timeout, Quorum: 1}
			memory := Memory{Draining: map[netstate.DestinationKey]time.Time{}}
			if timeout > 0 {
				memory.Draining[testWeb1] = noon.Add(-timeout + time.Second)
			}
			got, _, _ := evaluate(desired, observed(weights{testWeb1: 1, testWeb2: 2}, 7), byPort(nil), memory, noon)
			if diff := cmp.Diff(want, weightsOf(got), byValue...); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
		})
	}
}

// The sorry server becomes active before the first check result of a server that was adopted at its
// full weight.
func TestAdoptedServerSkipsSlowStartAfterTheSorryServer(t *testing.T) {
	desired := withSlowStart(weights{testWeb1: 100, testWeb2: 100})
	policy := *desired.Policies[testWeb]
	policy.Sorry, policy.Quorum = sorryAddr, 200
	desired.Policies[testWeb] = &policy
	first := health.Down
	statusOf := func(probe health.Probe) health.Status {
		return map[bool]health.Status{true: first, false: health.Unknown}[probe.Target.Addr == testWeb1.Addr]
	}
	state, memory, _ := evaluate(desired, observed(weights{testWeb1: 100, testWeb2: 100}, 0), statusOf, Memory{}, noon)
	if diff := cmp.Diff(weights{testWeb2: 0, webSorry: 100}, weightsOf(state), byValue...); diff != "" {
		t.Errorf("weights while one is down (-want +got):\n%s", diff)
	}
	state, _, _ = evaluate(desired, observed(weightsOf(state), 0), allUp, memory, noon.Add(time.Second))
	if diff := cmp.Diff(weights{testWeb1: 10, testWeb2: 100}, weightsOf(state), byValue...); diff != "" {
		t.Errorf("weights when both are up (-want +got):\n%s", diff)
	}
}

// Without the Fallback flag, a hashing scheduler refuses clients whose server has weight 0.
func TestSorryServerWithHashingSchedulers(t *testing.T) {
	for name, tc := range map[string]struct {
		service           netstate.Service
		during, afterward weights
	}{
		"sh":               {netstate.Service{Scheduler: "sh"}, weights{webSorry: 1}, weights{testWeb1: 1, testWeb2: 1}},
		"mh":               {netstate.Service{Scheduler: "mh", Flags: netstate.Port}, weights{webSorry: 1}, weights{testWeb1: 1, testWeb2: 1}},
		"dh":               {netstate.Service{Scheduler: "dh"}, weights{webSorry: 1}, weights{testWeb1: 1, testWeb2: 1}},
		"mh with Fallback": {netstate.Service{Scheduler: "mh", Flags: netstate.Fallback}, weights{webSorry: 1, testWeb1: 0, testWeb2: 0}, weights{testWeb1: 1, testWeb2: 1, webSorry: 0}},
		"wlc":              {netstate.Service{Scheduler: "wlc"}, weights{webSorry: 1, testWeb1: 0}, weights{testWeb1: 1, testWeb2: 1, webSorry: 0}},
	} {
		t.Run(name, func(t *testing.T) {
			desired := desiredOf(weights{testWeb1: 1, testWeb2: 1})
			desired.State.Services[testWeb] = tc.service
			desired.Policies[testWeb] = &Policy{Quorum: 2, Sorry: sorryAddr, DrainTimeout: time.Minute}
			desired.Unready[testWeb2] = "its pod is not Ready"
			state, memory, _ := evaluate(desired, observed(weights{testWeb1: 1, testWeb2: 1}, 1), byPort(nil), Memory{}, noon)
			if diff := cmp.Diff(tc.during, weightsOf(state), byValue...); diff != "" {
				t.Errorf("weights without a quorum (-want +got):\n%s", diff)
			}
			clear(desired.Unready)
			state, _, _ = evaluate(desired, observed(weightsOf(state), 1), byPort(nil), memory, noon)
			if diff := cmp.Diff(tc.afterward, weightsOf(state), byValue...); diff != "" {
				t.Errorf("weights after regaining it (-want +got):\n%s", diff)
			}
		})
	}
}
