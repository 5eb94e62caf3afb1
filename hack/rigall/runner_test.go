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
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/hack/rig/worker"
)

const fakeWorkerArgument = "fake-worker"

func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == fakeWorkerArgument {
		if err := fakeWorker(); err != nil {
			fmt.Println(err)
		}
		return
	}
	os.Exit(m.Run())
}

// fakeWorker speaks the real protocol without a guest. A scenario's name selects what it does.
func fakeWorker() error {
	ctx, conn := worker.Connect(context.Background())
	fmt.Println("booted")
	if err := conn.Ready("now"); err != nil {
		return err
	}
	return conn.Serve(ctx, func(test string, log io.Writer) (int, error) {
		fmt.Fprintln(log, "=== RUN  ", test)
		switch test {
		case "TestFails":
			fmt.Fprintf(log, "    a_test.go:1: wrong\n--- FAIL: %s (0.00s)\n", test)
			return 1, nil
		case "TestCrashesGuest":
			return 0, errors.New("connection lost\nconsole")
		case "TestEndsWorker":
			os.Exit(1)
		case "TestHangs":
			<-ctx.Done()
			return 0, ctx.Err()
		}
		fmt.Fprintf(log, "--- PASS: %s (0.00s)\n", test)
		return 0, nil
	})
}

func newRunner(dir string) *runner {
	return &runner{
		dir: dir, fingerprint: "now", silence: time.Hour, out: io.Discard,
		command: func() *exec.Cmd { return exec.Command(os.Args[0], fakeWorkerArgument) },
	}
}

// wantStored compares the results on disk, in order of time.
func wantStored(t *testing.T, dir string, want ...string) {
	t.Helper()
	h, err := loadHistory(dir)
	must(t, err)
	var got []string
	for _, r := range h {
		got = append(got, strings.TrimSpace(fmt.Sprintln(r.Scenario, r.Status, r.Reason)))
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("stored results (-want +got):\n%s", diff)
	}
}

func TestFailureReplacesOnlyItsGuest(t *testing.T) {
	r := newRunner(t.TempDir())
	if r.runAll(t.Context(), []string{"TestA", "TestB", "TestFails", "TestCrashesGuest", "TestEndsWorker", "TestC"}, 1) == nil {
		t.Error("a run with failures succeeded")
	}
	wantStored(t, r.dir, "TestA passed", "TestB passed", "TestFails failed a_test.go:1: wrong",
		"TestCrashesGuest failed the guest failed: connection lost", "TestEndsWorker failed the rig's process exited", "TestC passed")
	log, err := os.ReadFile(filepath.Join(r.dir, "guest-1.log"))
	if boots := strings.Count(string(log), "booted"); boots != 4 {
		t.Errorf("%d guests started, want one and another after each of three failures: %v", boots, err)
	}
}

func TestSilentScenarioFails(t *testing.T) {
	r := newRunner(t.TempDir())
	r.silence = 50 * time.Millisecond
	if r.runAll(t.Context(), []string{"TestHangs"}, 1) == nil {
		t.Error("a run that hung succeeded")
	}
	wantStored(t, r.dir, "TestHangs failed the scenario printed nothing for 50ms")
}

// interrupter cancels a run when it prints a text.
type interrupter struct {
	text   string
	cancel func()
}

func (i interrupter) Write(line []byte) (int, error) {
	if strings.Contains(string(line), i.text) {
		i.cancel()
	}
	return len(line), nil
}

func TestInterruptedRunResumes(t *testing.T) {
	r := newRunner(t.TempDir())
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	r.out = interrupter{"started TestHangs", cancel}
	if r.runAll(ctx, []string{"TestA", "TestHangs", "TestB"}, 1) == nil {
		t.Error("an interrupted run succeeded")
	}
	wantStored(t, r.dir, "TestA passed")
	must(t, newRunner(r.dir).runAll(t.Context(), []string{"TestA", "TestB"}, 2))
	wantStored(t, r.dir, "TestA passed", "TestB passed")
}

func TestGuestsShareTheScenarios(t *testing.T) {
	r := newRunner(t.TempDir())
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	r.out = interrupter{"passed TestB", cancel}
	if r.runAll(ctx, []string{"TestHangs", "TestA", "TestB"}, 2) == nil {
		t.Error("an interrupted run succeeded")
	}
	wantStored(t, r.dir, "TestA passed", "TestB passed")
}

func TestRunStartsNoScenario(t *testing.T) {
	for want, change := range map[string]func(*runner){
		"not all scenarios have passed": func(r *runner) { r.deadline = time.Now() },
		errChanged.Error():              func(r *runner) { r.fingerprint = "before" },
		"did not start in 3 attempts":   func(r *runner) { r.command = func() *exec.Cmd { return exec.Command("false") } },
	} {
		r := newRunner(t.TempDir())
		change(r)
		if err := r.runAll(t.Context(), []string{"TestA"}, 1); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("runAll() = %v, want %q", err, want)
		}
		wantStored(t, r.dir)
	}
}
