package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/rig/worker"
)

// maxBoots is how many attempts in a row a guest gets to start.
const maxBoots = 3

var errChanged = errors.New("the programs or their files have changed during the run: start it again")

// runner hands scenarios to guests, and records their results.
type runner struct {
	// dir is the absolute path of the results.
	dir                 string
	fingerprint, commit string
	logCalls            map[string]bool
	// command returns a new worker.
	command func() *exec.Cmd
	// deadline is when the last scenario may start, or zero.
	deadline time.Time
	silence  time.Duration

	// mu guards the following fields while guests run.
	mu      sync.Mutex
	out     io.Writer
	queue   []string
	history history
}

// runAll runs the scenarios that have not passed yet, and prints the table. It returns nil only if all have passed.
func (r *runner) runAll(ctx context.Context, scenarios []string, guests int) (err error) {
	if r.history, err = loadHistory(r.dir); err != nil {
		return err
	}
	r.queue = r.history.pending(scenarios, r.fingerprint)
	r.printf("%d of %d scenarios to run, with fingerprint %s", len(r.queue), len(scenarios), r.fingerprint)
	errs := make([]error, guests)
	var running sync.WaitGroup
	for i := range min(guests, len(r.queue)) {
		running.Go(func() { errs[i] = r.work(ctx, filepath.Join(r.dir, fmt.Sprintf("guest-%d.log", i+1))) })
	}
	running.Wait()
	table, allPassed := r.history.table(scenarios, r.fingerprint, r.dir)
	errs = append(errs, os.WriteFile(filepath.Join(r.dir, "table.txt"), []byte(table), 0o644))
	fmt.Fprint(r.out, "\n"+table)
	if !allPassed {
		errs = append(errs, errors.New("not all scenarios have passed"))
	}
	return errors.Join(errs...)
}

// work keeps one guest busy. A failed scenario may leave the guest in any state, so the next one gets a new guest.
func (r *runner) work(ctx context.Context, logFile string) error {
	log, err := os.OpenFile(logFile, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	for failedBoots := 0; r.hasWork(ctx); {
		g, err := startGuest(ctx, r.command(), log)
		if err != nil {
			if failedBoots++; failedBoots == maxBoots {
				return fmt.Errorf("a guest did not start in %d attempts, see %s: %w", maxBoots, logFile, err)
			}
			continue
		}
		failedBoots = 0
		err = r.runUntilFailure(ctx, g)
		g.stop()
		if err != nil {
			return err
		}
	}
	return nil
}

func (r *runner) runUntilFailure(ctx context.Context, g *guest) error {
	if g.fingerprint != r.fingerprint {
		return errChanged
	}
	for scenario := r.next(ctx); scenario != ""; scenario = r.next(ctx) {
		if outcome, err := r.runScenario(ctx, g, scenario); err != nil || outcome == failed {
			return err
		}
	}
	return nil
}

func (r *runner) mayStart(ctx context.Context) bool {
	return ctx.Err() == nil && (r.deadline.IsZero() || time.Now().Before(r.deadline))
}

func (r *runner) hasWork(ctx context.Context) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.queue) > 0 && r.mayStart(ctx)
}

// next takes a scenario from the queue, or returns "" if none must start.
func (r *runner) next(ctx context.Context) (scenario string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.queue) > 0 && r.mayStart(ctx) {
		scenario, r.queue = r.queue[0], r.queue[1:]
	}
	return scenario
}

// runScenario records a result, unless the run is interrupted.
func (r *runner) runScenario(ctx context.Context, g *guest, scenario string) (status, error) {
	res := result{Scenario: scenario, Fingerprint: r.fingerprint, Commit: r.commit, Began: time.Now()}
	log := res.logFile(r.dir)
	if err := errors.Join(os.MkdirAll(filepath.Dir(log), 0o755), os.WriteFile(log, nil, 0o644)); err != nil {
		return notRun, err
	}
	r.printf("started %s", scenario)
	exit, guestErr := g.run(ctx, worker.Request{Test: scenario, Log: log}, r.silence)
	if guestErr != nil && ctx.Err() != nil {
		r.printf("interrupted %s", scenario)
		return notRun, nil
	}
	res.Seconds = time.Since(res.Began).Seconds()
	output, err := os.ReadFile(log)
	if err != nil {
		return notRun, err
	}
	if res.Status, res.Reason = evaluate(scenario, string(output), exit, r.logCalls); guestErr != nil {
		res.Status = failed
		res.Reason, _, _ = strings.Cut(guestErr.Error(), "\n")
	}
	if err := res.save(r.dir); err != nil {
		return notRun, err
	}
	r.mu.Lock()
	r.history = append(r.history, res)
	waiting := len(r.queue)
	r.mu.Unlock()
	r.printf("%s %s in %s, %d waiting %s", res.Status, scenario, res.duration(), waiting, res.details(r.dir))
	return res.Status, nil
}

func (r *runner) printf(format string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	fmt.Fprintln(r.out, time.Now().Format(time.TimeOnly), strings.TrimSpace(fmt.Sprintf(format, args...)))
}
