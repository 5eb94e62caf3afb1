package kmod

import (
	"slices"
	"testing"
)

func TestTrackerForgetsAModuleOnceItIsLoaded(t *testing.T) {
	dummy, veth := Missing{Name: "dummy"}, Missing{Name: "veth"}
	var tracker Tracker
	tracker.Set(dummy, true)
	tracker.Set(veth, true)
	tracker.Set(dummy, false)
	if got := tracker.List(); !slices.Equal(got, []Missing{veth}) {
		t.Errorf("List() = %v, want only veth", got)
	}
}
