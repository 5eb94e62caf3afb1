package main

import (
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

func TestEstimateIsLongestRoundOfSameKind(t *testing.T) {
	durations := estimates{}
	initial := defaultOverhead + plan.NodeCrash.MaxDuration()
	if got := durations.of(classicCrash(1)); got != initial {
		t.Errorf("initial estimate = %s, want %s", got, initial)
	}
	durations.record(classicCrash(1), 40*time.Second)
	durations.record(classicCrash(2), 20*time.Second)
	if got := durations.of(classicCrash(3)); got != 40*time.Second {
		t.Errorf("of(%s) = %s, want 40s", classicCrash(3), got)
	}
	other := classicCrash(1)
	other.System = plan.KeepalivedTuned
	if got := durations.of(other); got != initial {
		t.Errorf("of(%s) = %s, want %s", other, got, initial)
	}
}

func TestKeepalivedSkipsAPIOutage(t *testing.T) {
	for r, want := range map[round]plan.Event{
		{System: plan.Ours, Event: plan.APIOutageCrash}:            plan.APIOutageCrash,
		{System: plan.KeepalivedTuned, Event: plan.APIOutageCrash}: plan.NodeCrash,
		{System: plan.KeepalivedTuned, Event: plan.LinkDown}:       plan.LinkDown,
	} {
		if got := r.injected(); got != want {
			t.Errorf("%s: injected() = %s, want %s", r, got, want)
		}
	}
}
