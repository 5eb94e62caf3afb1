package simulation

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/robustness"
	"github.com/lvs-operator/lvs-operator/hack/simulation"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed")
	seeds     = flag.Uint64("seeds", 1, "the number of seeds")
	wallTime  = flag.Duration("for", 0, "run seeds for this much wall time, instead of a number of them")
	replay    = flag.String("replay", "", "a file with a schedule that replaces those of the seeds")
)

// scheduleLength keeps the logs of a failure short.
const scheduleLength = 4 * time.Minute

// TestSchedules runs the schedules of the robustness suite on all CPUs, until one fails.
func TestSchedules(t *testing.T) {
	scheduleOf := func(seed uint64) robustness.Schedule { return robustness.Generate(seed, scheduleLength) }
	replayArgument := ""
	if *replay != "" {
		schedule := readSchedule(t, *replay)
		scheduleOf = func(uint64) robustness.Schedule { return schedule }
		replayArgument = fmt.Sprintf(" REPLAY=%q", *replay)
	}
	began := time.Now()
	remains := func(index uint64) bool {
		if *wallTime > 0 {
			return index == 0 || time.Since(began) < *wallTime
		}
		return index < *seeds
	}
	var next, started atomic.Uint64
	var simulated atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for index := next.Add(1) - 1; remains(index) && !t.Failed(); index = next.Add(1) - 1 {
				seed := *firstSeed + index
				t.Run(fmt.Sprint(seed), func(t *testing.T) {
					command := fmt.Sprintf("make test-simulation SEED=%d%s", seed, replayArgument)
					simulation.Run(t, siteOf(seed), func(t *testing.T, p *pool) {
						defer func() { simulated.Add(int64(p.Elapsed())) }()
						started.Add(1)
						play(t, p, scheduleOf(seed), command)
					})
				})
			}
		})
	}
	workers.Wait()
	// A passing test shows its log only with -v, which would also print a line for each seed.
	fmt.Printf("Simulated %s with %d seeds from %d in %s.\n",
		time.Duration(simulated.Load()).Round(time.Second), started.Load(), *firstSeed, time.Since(began).Round(100*time.Millisecond))
}

// TestSavedSchedules runs the schedules that have found faults, here or on the rig.
func TestSavedSchedules(t *testing.T) {
	files, _ := filepath.Glob("../robustness/testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("the robustness suite has no saved schedules")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			simulation.Run(t, simulation.Options{Directors: len(robustness.Directors)}, func(t *testing.T, p *pool) {
				play(t, p, readSchedule(t, file), fmt.Sprintf("go test ./test/simulation -run '%s'", t.Name()))
			})
		})
	}
}

func readSchedule(t *testing.T, file string) robustness.Schedule {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	schedule, err := robustness.Parse(string(text))
	if err != nil {
		t.Fatalf("%s: %v", file, err)
	}
	return schedule
}

// siteOf returns the site that the rig has for a seed, without the traits that need a kernel.
func siteOf(seed uint64) simulation.Options {
	options := simulation.Options{Directors: len(robustness.Directors), Seed: seed}
	if robustness.SiteOf(seed).Has(robustness.NoGateway) {
		options.Gateway = simulation.NoGateway
	}
	return options
}

// play runs a schedule and checks its invariants. The pool must settle afterward.
func play(t *testing.T, p *pool, schedule robustness.Schedule, command string) {
	schedule = schedule.ForRoles()
	report := &robustness.Report{}
	defer func() {
		if t.Failed() {
			t.Logf("repeat it with: %s\nschedule:\n%stimeline:\n%s", command, schedule, report.Timeline())
		}
	}()
	report = robustness.CheckRoles(p.Play(t, schedule))
	for _, v := range report.Violations {
		t.Errorf("%.2f %s", v.At.Seconds(), v.Text)
	}
	p.AwaitSettled(t)
}
