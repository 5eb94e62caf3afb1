package plan

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/slowstart"
)

// withSlowStart returns a plan with a slow start of 18 s, which is one step a second.
func withSlowStart(weights map[netstate.DestinationKey]uint32) Desired {
	desired := desiredOf(weights, checkOf(80, false))
	desired.Policies[testWeb] = &Policy{SlowStart: 18 * time.Second, Scale: 100, Quorum: 1}
	return desired
}

var (
	allUp   = byPort(map[uint16]health.Status{80: health.Up})
	allDown = byPort(map[uint16]health.Status{80: health.Down})
)

func TestSlowStart(t *testing.T) {
	ramping := func(seconds int) Memory {
		return Memory{Ramping: map[netstate.DestinationKey]time.Time{testWeb1: noon.Add(-time.Duration(seconds) * time.Second)}}
	}
	finished := Memory{FullWeight: map[netstate.DestinationKey]netstate.Destination{testWeb1: {}}}
	for name, tc := range map[string]struct {
		full     uint32
		have     weights
		memory   Memory
		statusOf func(health.Probe) health.Status
		want     uint32
		wantNext time.Duration
	}{
		"a new server starts at a tenth":                     {full: 100, want: 10, wantNext: time.Second},
		"a quiesced server starts at a tenth":                {full: 100, have: weights{testWeb1: 0}, want: 10, wantNext: time.Second},
		"after a step":                                       {full: 100, have: weights{testWeb1: 10}, memory: ramping(1), want: 15, wantNext: time.Second},
		"before the last step":                               {full: 100, have: weights{testWeb1: 90}, memory: ramping(17), want: 95, wantNext: time.Second},
		"at the end":                                         {full: 100, have: weights{testWeb1: 95}, memory: ramping(18), want: 100},
		"long after the end":                                 {full: 100, have: weights{testWeb1: 95}, memory: ramping(900), want: 100},
		"a weight change during the ramp keeps the position": {full: 1000, have: weights{testWeb1: 50}, memory: ramping(8), want: 500, wantNext: time.Second},
		"a weight change after the ramp is immediate":        {full: 300, have: weights{testWeb1: 100}, memory: finished, want: 300},
		"adopted with its full weight":                       {full: 100, have: weights{testWeb1: 100}, want: 100},
		"adopted with a higher weight":                       {full: 100, have: weights{testWeb1: 300}, want: 100},
		"adopted during the ramp":                            {full: 100, have: weights{testWeb1: 50}, want: 50, wantNext: time.Second},
		"adopted between two steps":                          {full: 100, have: weights{testWeb1: 51}, want: 55, wantNext: time.Second},
		"the minimum weight is 1":                            {full: 2, want: 1, wantNext: time.Second},
		"weight 1 needs no ramp":                             {full: 1, have: weights{testWeb1: 1}, want: 1},
		"a drained server does not ramp":                     {full: 0, have: weights{testWeb1: 0}, memory: ramping(3), want: 0},
		"an unchecked server keeps its weight":               {full: 100, have: weights{testWeb1: 50}, memory: ramping(17), statusOf: byPort(nil), want: 50},
		"restoring a deleted destination skips the ramp":     {full: 100, memory: finished, want: 100},
	} {
		t.Run(name, func(t *testing.T) {
			if tc.statusOf == nil {
				tc.statusOf = allUp
			}
			got, _, next := evaluate(withSlowStart(weights{testWeb1: tc.full}), observed(tc.have, 1), tc.statusOf, tc.memory, noon)
			if weight := got.Destinations[testWeb1].Weight; weight != tc.want || next != tc.wantNext {
				t.Errorf("weight, next = %d, %s; want %d, %s", weight, next, tc.want, tc.wantNext)
			}
		})
	}
}

func TestSlowStartRestartsAfterEachFailure(t *testing.T) {
	for name, quiesce := range map[string]bool{"removed": false, "kept": true} {
		t.Run(name, func(t *testing.T) {
			desired := withSlowStart(weights{testWeb1: 100})
			policy := *desired.Policies[testWeb]
			policy.Quiesce = quiesce
			desired.Policies[testWeb] = &policy
			have, memory := observed(weights{testWeb1: 100}, 1), Memory{}
			var got []uint32
			for second, statusOf := range []func(health.Probe) health.Status{allUp, allDown, allUp, allUp, allDown, allUp} {
				state, later, _ := evaluate(desired, have, statusOf, memory, noon.Add(time.Duration(second)*time.Second))
				got = append(got, state.Destinations[testWeb1].Weight)
				have, memory = observed(weightsOf(state), 1), later
			}
			if diff := cmp.Diff([]uint32{100, 0, 10, 15, 0, 10}, got); diff != "" {
				t.Errorf("weights (-want +got):\n%s", diff)
			}
		})
	}
}

func TestConcurrentRampsRespectTheMinimumStep(t *testing.T) {
	_, memory, next := evaluate(withSlowStart(weights{testWeb1: 100}), observed(nil, 0), allUp, Memory{}, noon)
	_, _, next2 := evaluate(withSlowStart(weights{testWeb1: 100, testWeb2: 100}),
		observed(weights{testWeb1: 10}, 0), allUp, memory, noon.Add(999*time.Millisecond))
	if next != time.Second || next2 != slowstart.MinStep {
		t.Errorf("next = %s and %s, want 1s and %s", next, next2, slowstart.MinStep)
	}
}
