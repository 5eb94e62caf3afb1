// Package growth finds what grows with the history of a rig. A test takes a Sample, replaces objects until it is back in
// the same state, and calls WantNone.
package growth

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

// pollInterval is long, because a sample disturbs the programs.
const pollInterval = 20 * time.Second

// Figure is one measurement, which may exceed an earlier one by Margin.
type Figure struct {
	Value, Margin float64
	// items are what Value counts, if that is known.
	items []string
}

// Sample has figures by name. A missing figure is 0.
type Sample map[string]Figure

// WantNone fails the test for each figure that does not return to its early value within the timeout. It samples
// repeatedly, because draining and cleanup take longer on a busy machine, whereas a leak stays.
func WantNone(t *testing.T, early Sample, timeout time.Duration, sample func() Sample) {
	t.Helper()
	lowest := sample()
	for deadline := time.Now().Add(timeout); len(lowest.above(early)) > 0 && time.Now().Before(deadline); {
		time.Sleep(pollInterval)
		next := sample()
		for name, figure := range lowest {
			if next[name].Value < figure.Value {
				lowest[name] = next[name]
			}
		}
	}
	var table strings.Builder
	for _, name := range slices.Sorted(maps.Keys(lowest)) {
		if late := lowest[name]; late.Value > late.Margin {
			fmt.Fprintf(&table, "\n%8.0f %8.0f  %s", early[name].Value, late.Value, name)
		}
	}
	t.Logf("early and late figures:%s", &table)
	for _, name := range lowest.above(early) {
		added := slices.DeleteFunc(lowest[name].items, func(item string) bool { return slices.Contains(early[name].items, item) })
		t.Errorf("%s grew from %.0f to %.0f\n%s", name, early[name].Value, lowest[name].Value, strings.Join(added, "\n"))
	}
}

// above returns the sorted names of the figures that have grown by more than their margin.
func (s Sample) above(early Sample) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(s)), func(name string) bool {
		return s[name].Value <= early[name].Value+s[name].Margin
	})
}
