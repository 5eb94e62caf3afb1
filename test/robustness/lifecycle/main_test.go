//go:build rig

package lifecycle

import (
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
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
	rigtest.Main(m, rigtest.Options{File: "../../../docs/guides/backup.md", Kubectl: true, VirtualTime: true})
}

func TestLifecycle(t *testing.T) {
	// More threads would only add wake-ups, which are expensive to emulate.
	t.Setenv("GOMAXPROCS", "1")
	known := slices.Sorted(maps.Keys(events))
	names := strings.FieldsFunc(*selected, func(r rune) bool { return r == ',' })
	for _, name := range names {
		if events[name] == nil {
			t.Fatalf("the event %q is not one of %s", name, strings.Join(known, ", "))
		}
	}
	s := newSite(t, rand.New(rand.NewPCG(*seed, 0)), layout{oneNode: *seed%5 == 0, sourceRoutes: *seed%2 == 1})
	for _, name := range names {
		s.perform(name)
	}
	for i := 0; len(names) == 0 && s.traffic.now() < *length; i++ {
		if i%len(known) == 0 {
			s.random.Shuffle(len(known), reflect.Swapper(known))
		}
		s.perform(known[i%len(known)])
	}
	if *logs {
		t.Log(rigtest.Sh(t, "", "cd "+network.LogDir+" && grep . *"))
	}
	if *compare {
		s.compareWithFreshStart()
	}
}

// perform runs one event, and checks the invariants.
func (s *site) perform(name string) {
	idle := s.openIdleConnections()
	s.wait(syncTime)
	s.logf("%s at %s", name, time.Now().Format("15:04:05.0"))
	events[name](s)
	s.awaitBounds()
	for deadline := time.Now().Add(statusBound); s.ready() != nil && time.Now().Before(deadline); {
		time.Sleep(time.Second)
	}
	if err := s.ready(); err != nil {
		s.t.Errorf("after %s: %v", name, err)
	}
	for _, problem := range slices.Concat(s.checkIdle(idle), s.traffic.takeViolations(), s.removeStrangers()) {
		s.t.Errorf("%s: %s", name, problem)
	}
}

// drainTime exceeds the longest time for which a kernel keeps something that was removed.
const drainTime = 75 * time.Second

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
