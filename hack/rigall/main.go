// Rigall runs the scenarios of test/rig in virtual time, in several guests at once. It keeps each result and log,
// omits the scenarios that have passed with the same programs and tests, and ends with a table. It exits with
// status 0 only if all selected scenarios have passed.
//
// Run it with make test-rig-all. Arguments after -- are flags for the tests. See docs/dev/rig.md.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

const (
	scenarioDir = "test/rig"
	// scenarioTimeout is in the guest's time, and ends a scenario that hangs but keeps printing.
	scenarioTimeout = "-test.timeout=3h"
)

type options struct {
	results, pattern string
	guests           int
	budget, silence  time.Duration
	testFlags        []string
}

func main() {
	var o options
	flag.StringVar(&o.results, "results", "out/rig-results", "`directory` for results and logs")
	flag.StringVar(&o.pattern, "run", "", "regular `expression` that selects top-level tests")
	flag.IntVar(&o.guests, "guests", 2, "number of guests that run at once")
	flag.DurationVar(&o.budget, "for", 0, "start no scenario after this time; 0 means no limit")
	flag.DurationVar(&o.silence, "silence", 30*time.Minute, "fail a scenario that prints nothing for this long, in real time")
	flag.Parse()
	o.testFlags = flag.Args()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	// A second signal ends this process at once. The workers then stop their guests by themselves.
	context.AfterFunc(ctx, stop)
	if err := run(ctx, o, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "rigall:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options, out io.Writer) (err error) {
	if o.guests < 1 || o.budget < 0 || o.silence <= 0 {
		return errors.New("-guests and -silence must be positive, and -for must not be negative")
	}
	r := &runner{silence: o.silence, out: out}
	if o.budget > 0 {
		r.deadline = time.Now().Add(o.budget)
	}
	if r.dir, err = filepath.Abs(o.results); err != nil {
		return err
	}
	locking, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	release, err := cache.Dir(r.dir).Lock(locking, "run")
	if err != nil {
		return fmt.Errorf("reserving %s for this run: %w", o.results, err)
	}
	defer release()
	scenarios, err := r.prepare(ctx, o)
	if err != nil {
		return err
	}
	return r.runAll(ctx, scenarios, o.guests)
}

// prepare builds the tests and the programs, and returns the selected scenarios.
func (r *runner) prepare(ctx context.Context, o options) ([]string, error) {
	fmt.Fprintln(r.out, "building the tests and the programs")
	binary := filepath.Join(r.dir, "rig.test")
	if _, err := machine.Run(ctx, "", "go", "test", "-c", "-buildvcs=false", "-tags=rig", "-ldflags=-s -w", "-o", binary, "./"+scenarioDir); err != nil {
		return nil, err
	}
	tests, err := machine.Run(ctx, scenarioDir, binary, "-test.list=^Test")
	if err != nil {
		return nil, err
	}
	scenarios, err := selectScenarios(strings.Fields(tests), o.pattern)
	if err != nil {
		return nil, err
	}
	if r.logCalls, err = findLogCalls(scenarioDir, "hack/rig/rigtest"); err != nil {
		return nil, err
	}
	r.commit = "unknown" // A source archive has no commit.
	if commit, err := machine.Run(ctx, "", "git", "describe", "--always", "--dirty", "--exclude=*"); err == nil {
		r.commit = strings.TrimSpace(commit)
	}
	// No worker gets -test.run, so each guest has the files of all scenarios, and the selection does not change the fingerprint.
	command := func(mode string) *exec.Cmd {
		cmd := exec.Command(binary, append([]string{"-worker=" + mode, "-all", "-virtual-time", scenarioTimeout}, o.testFlags...)...)
		cmd.Dir = scenarioDir
		return cmd
	}
	r.command = func() *exec.Cmd { return command("serve") }
	probe, err := startGuest(ctx, command("fingerprint"), r.out)
	if err != nil {
		return nil, err
	}
	probe.stop()
	r.fingerprint = probe.fingerprint
	return scenarios, nil
}
