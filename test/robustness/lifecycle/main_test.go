//go:build rig

package lifecycle

import (
	"flag"
	"fmt"
	"iter"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var (
	seed     = flag.Uint64("seed", 1, "the seed of the events and the site")
	length   = flag.Duration("for", 10*time.Minute, "start no event after this time")
	selected = flag.String("events", "", "run these comma-separated `events` once, instead of random ones")
	compare  = flag.Bool("compare", true, "in the end, compare the kernels with those of a fresh start")
	logs     = flag.Bool("logs", false, "print the programs' complete logs")
)

func TestMain(m *testing.M) {
	options := rigtest.Options{File: "../../../docs/guides", Kubectl: true, KubeProxy: true, SIPp: true, VirtualTime: true, PreciseTimers: true}
	rigtest.Main(m, options)
}

func TestLifecycle(t *testing.T) {
	checkSelection(t, events)
	s := newSite(t, *seed, layoutOf(*seed))
	for name := range schedule(s, events, firstEvents(*seed)...) {
		s.perform(name)
	}
	s.checkRemainingConnections()
	s.printLogs()
	if *compare {
		s.compareWithFreshStart()
	}
}

func selectedEvents() []string {
	return strings.FieldsFunc(*selected, func(r rune) bool { return r == ',' })
}

func checkSelection[T any](t *testing.T, known map[string]T) {
	for _, name := range selectedEvents() {
		if _, found := known[name]; !found {
			t.Fatalf("the event %q is not one of %s", name, strings.Join(slices.Sorted(maps.Keys(known)), ", "))
		}
	}
}

// schedule returns the selected events, or else all known ones in random order until the time is over.
// The first round begins with the given events.
func schedule[T any](s *site, known map[string]T, first ...string) iter.Seq[string] {
	if *selected != "" {
		return slices.Values(selectedEvents())
	}
	names := slices.Sorted(maps.Keys(known))
	return func(yield func(string) bool) {
		for i := 0; s.traffic.now() < *length; i++ {
			if i%len(names) == 0 {
				s.random.Shuffle(len(names), reflect.Swapper(names))
			}
			if i == 0 {
				names = slices.Concat(first, slices.DeleteFunc(names, func(name string) bool { return slices.Contains(first, name) }))
			}
			if !yield(names[i%len(names)]) {
				return
			}
		}
	}
}

func (s *site) printLogs() {
	if *logs {
		s.t.Log(rigtest.Sh(s.t, "", "cd "+network.LogDir+" && grep . *"))
	}
}

func (s *site) expectReady(event string, ready func() error) {
	for deadline := time.Now().Add(statusBound); ready() != nil && time.Now().Before(deadline); {
		time.Sleep(time.Second)
	}
	if err := ready(); err != nil {
		s.t.Errorf("after %s: %v", event, err)
	}
}

// perform runs one event, and checks the invariants.
func (s *site) perform(name string) {
	s.openConnections()
	s.logf("%s at %s", name, time.Now().Format("15:04:05.0"))
	events[name](s)
	s.awaitBounds()
	s.expectReady(name, s.allReady)
	for _, problem := range slices.Concat(s.checkConnections(), s.traffic.takeViolations(), s.removeStrangers()) {
		s.t.Errorf("%s: %s", name, problem)
	}
}

// drainTime exceeds the longest time for which a kernel keeps something that was removed. That is a port with diverted
// UDP flows, which expire after 30 s, and which the agent's next audit then finds gone within a minute.
const drainTime = 100 * time.Second

func (s *site) compareWithFreshStart() {
	s.traffic.stop()
	s.wait(drainTime)
	aged := s.kernels()
	for _, m := range s.machines {
		s.powerOff(m)
	}
	for _, m := range s.machines {
		s.powerOn(m)
	}
	rigtest.Eventually(s.t, 30*time.Second, func() error {
		s.wait(15 * time.Second)
		if diff := cmp.Diff(s.kernels(), aged); diff != "" {
			return fmt.Errorf("the kernels differ (-fresh +aged):\n%s", diff)
		}
		return nil
	})
}

func (s *site) kernels() map[string][]string {
	all := map[string][]string{}
	for _, m := range s.machines {
		all[m.Name] = rigtest.KernelConfiguration(s.t, m.Name)
	}
	return all
}
