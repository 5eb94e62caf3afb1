package simulation

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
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

// TestSchedules runs the schedules of the robustness suite.
func TestSchedules(t *testing.T) {
	if *seeds > 1 || *wallTime > 0 {
		runSeeds(t)
		return
	}
	schedule := robustness.Generate(*firstSeed, scheduleLength).ForRoles().WithRouterCuts(*firstSeed)
	command := fmt.Sprint("make test-simulation SEED=", *firstSeed)
	if *replay != "" {
		schedule = readSchedule(t, *replay)
		command += " REPLAY=" + *replay
	}
	simulation.Run(t, siteOf(*firstSeed), func(t *testing.T, p *pool) {
		// A passing test shows its log only with -v.
		defer func() { fmt.Printf("Simulated %s with the seed %d.\n", p.Elapsed().Round(time.Second), *firstSeed) }()
		play(t, p, schedule, command)
	})
}

// runSeeds runs seeds on all CPUs until one fails. Each needs a process of its own; see simulation.Run.
func runSeeds(t *testing.T) {
	began := time.Now()
	remains := func(index uint64) bool {
		if *wallTime > 0 {
			return index == 0 || time.Since(began) < *wallTime
		}
		return index < *seeds
	}
	var next, passed atomic.Uint64
	var simulated atomic.Int64
	var workers sync.WaitGroup
	for range runtime.GOMAXPROCS(0) {
		workers.Go(func() {
			for index := next.Add(1) - 1; remains(index) && !t.Failed(); index = next.Add(1) - 1 {
				length, err := runSeed(t.Context(), *firstSeed+index)
				if err != nil {
					t.Errorf("seed %d: %v", *firstSeed+index, err)
					return
				}
				passed.Add(1)
				simulated.Add(int64(length))
			}
		})
	}
	workers.Wait()
	fmt.Printf("Simulated %s in %s: %d seeds from %d on passed.\n",
		time.Duration(simulated.Load()), time.Since(began).Round(time.Second), passed.Load(), *firstSeed)
}

func runSeed(ctx context.Context, seed uint64) (simulated time.Duration, _ error) {
	child := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestSchedules$", "-test.cpu=1", fmt.Sprint("-seed=", seed), "-replay="+*replay)
	output, err := child.CombinedOutput()
	var length string
	if err == nil {
		_, err = fmt.Sscanf(string(output), "Simulated %s", &length)
	}
	if err != nil {
		return 0, fmt.Errorf("%w\n%s", err, output)
	}
	return time.ParseDuration(length)
}

// TestSavedSchedules runs the schedules that have found faults, here or on the rig.
func TestSavedSchedules(t *testing.T) {
	files, _ := filepath.Glob("../robustness/testdata/*.txt")
	if len(files) == 0 {
		t.Fatal("the robustness suite has no saved schedules")
	}
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			simulation.Run(t, simulation.Options{Directors: len(robustness.Directors)}, func(t *testing.T, p *pool) {
				play(t, p, readSchedule(t, file), fmt.Sprintf("go test ./test/simulation -run '%s'", t.Name()))
			})
		})
	}
}

// TestLimitsCanBeRead only parses the schedules in testdata/limits, because they exceed an invariant.
func TestLimitsCanBeRead(t *testing.T) {
	files, _ := filepath.Glob("testdata/limits/*.txt")
	if len(files) == 0 {
		t.Fatal("testdata/limits has no schedules")
	}
	for _, file := range files {
		readSchedule(t, file)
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
