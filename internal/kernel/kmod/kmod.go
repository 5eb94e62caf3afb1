// Package kmod describes the kernel modules that a node lacks. Each kernel facility detects its own
// missing modules; kernel.Client.Facts collects them for the director's status.
package kmod

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// Missing is a module that the kernel lacks and cannot load. It is also an error.
type Missing struct {
	// Name is the module name, or the build option of a feature that is never a module.
	Name string
	// Feature describes what needs the module and what happens without it.
	Feature string
}

// Error names the module and the feature.
func (e Missing) Error() string {
	return fmt.Sprintf("the kernel lacks %s, which is needed for %s", e.Name, e.Feature)
}

// Tracker remembers which modules were missing when they were last needed. The zero value is ready
// for concurrent use.
type Tracker struct {
	mu      sync.Mutex
	missing map[Missing]bool
}

// Set records whether a module is missing.
func (t *Tracker) Set(module Missing, missing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.missing == nil {
		t.missing = map[Missing]bool{}
	}
	t.missing[module] = missing
}

// List returns the missing modules in no particular order.
func (t *Tracker) List() []Missing {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.DeleteFunc(slices.Collect(maps.Keys(t.missing)), func(m Missing) bool { return !t.missing[m] })
}
