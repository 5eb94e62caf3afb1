package egress

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// allocation simulates agents that follow the status with any delay.
type allocation struct {
	layout layout
	status []v1alpha1.EgressRange
	needy  map[string]bool
	used   map[string]netstate.SourcePorts
}

func (a *allocation) allocate(t *rapid.T) {
	var reported []v1alpha1.EgressRange
	for _, node := range slices.Sorted(maps.Keys(a.used)) {
		reported = append(reported, v1alpha1.EgressRange{Node: node, Ports: toAPI(a.used[node])})
	}
	needy := slices.Sorted(maps.Keys(a.needy))
	before := a.status
	a.status = a.layout.allocate(before, reported, needy)
	if again := a.layout.allocate(a.status, reported, needy); !slices.Equal(again, a.status) {
		t.Fatalf("%v becomes %v without a change", a.status, again)
	}
	busy := slices.DeleteFunc(slices.Clone(before), func(r v1alpha1.EgressRange) bool { return !a.needy[r.Node] })
	for _, r := range slices.Concat(busy, reported) {
		if !slices.Contains(a.status, r) {
			t.Fatalf("%v has moved: %v", r, a.status)
		}
	}
	demand := len(slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Clone(needy), maps.Keys(a.used))))))
	for _, node := range needy {
		if demand <= len(a.layout.blocks()) && portsOf(a.status, node).Len() == 0 {
			t.Fatalf("%s has no range in %v", node, a.status)
		}
	}
}

func (a *allocation) checkOverlaps(t *rapid.T) {
	for i, r := range a.status {
		if overlaps(a.status[:i], fromAPI(r.Ports)) || overlaps(a.status, a.layout.served[0]) {
			t.Fatalf("%v overlap with each other or with %v", a.status, a.layout.served)
		}
	}
}

func TestRangesNeverOverlapOrMove(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		first := rapid.Uint16Range(1, 50000).Draw(t, "served")
		served := netstate.SourcePorts{First: first, Last: first + rapid.Uint16Max(15535).Draw(t, "more")}
		a := allocation{needy: map[string]bool{}, used: map[string]netstate.SourcePorts{}}
		a.layout = layout{size: allPorts / rapid.IntRange(1, 6).Draw(t, "blocks"), served: []netstate.SourcePorts{served}}
		for range 200 {
			node := fmt.Sprint(rapid.IntRange(1, 5).Draw(t, "node"))
			switch rapid.SampledFrom([]string{"pod starts", "agent follows", "pod ends", "status lost"}).Draw(t, "event") {
			case "pod starts":
				a.needy[node] = true
			case "pod ends":
				delete(a.needy, node)
			case "status lost":
				a.status = nil
			default:
				a.used[node] = portsOf(a.status, node)
				if !a.needy[node] || a.used[node].Len() == 0 {
					delete(a.used, node)
				}
			}
			a.allocate(t)
			a.checkOverlaps(t)
		}
	})
}

func TestTheLongestIdleRangeIsReused(t *testing.T) {
	l := layout{size: allPorts / 3}
	status := l.allocate(nil, nil, []string{"a", "b", "c"})
	want := portsOf(status, "b")
	for _, needy := range [][]string{{"a", "c"}, {"c"}, {"c", "d"}} {
		status = l.allocate(status, nil, needy)
	}
	if got := portsOf(status, "d"); got != want {
		t.Errorf("d has %v, want b's %v", got, want)
	}
}
