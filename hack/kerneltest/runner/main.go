// Command runner is the init process of the guest in which kernel tests run. It prepares the guest,
// runs each test binary of the plan, reports the results and powers off.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/kerneltest/plan"
	"github.com/lvs-operator/lvs-operator/hack/lab/guest/pid1"
)

// portTimeout is far longer than the port needs to appear under emulation.
const portTimeout = 30 * time.Second

func main() {
	// The error appears on the console, and the missing result fails the run.
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
	}
	if err := pid1.PowerOff(); err != nil {
		fmt.Fprintln(os.Stderr, "runner:", err)
	}
}

func run() error {
	if err := prepare(); err != nil {
		return err
	}
	content, err := os.ReadFile(plan.File)
	if err != nil {
		return fmt.Errorf("reading the plan: %w", err)
	}
	var testPlan plan.Plan
	if err := json.Unmarshal(content, &testPlan); err != nil {
		return fmt.Errorf("reading the plan: %w", err)
	}
	ctx, cancel := context.WithTimeout(context.Background(), portTimeout)
	defer cancel()
	port, err := pid1.OpenPort(ctx, plan.Port)
	if err != nil {
		return err
	}
	defer port.Close()
	events := &reporter{encoder: json.NewEncoder(port)}
	for i, binary := range testPlan.Binaries {
		if err := runBinary(i, binary, events); err != nil {
			return err
		}
	}
	return nil
}

func prepare() error {
	if err := pid1.MountKernel("/"); err != nil {
		return err
	}
	if err := pid1.LoadModules(); err != nil {
		return err
	}
	if err := os.MkdirAll("/run/netns", 0o755); err != nil {
		return fmt.Errorf("creating /run/netns: %w", err)
	}
	if out, err := exec.Command("/bin/busybox", "--install", "-s", "/bin").CombinedOutput(); err != nil {
		return fmt.Errorf("installing busybox: %w: %s", err, out)
	}
	return pid1.LinkUp("lo")
}

func runBinary(index int, binary plan.Binary, events *reporter) error {
	cmd := exec.Command(binary.Path, binary.Args...)
	cmd.Dir = binary.Dir
	cmd.Env = append(os.Environ(), binary.Env...)
	out := &output{binary: index, events: events}
	cmd.Stdout, cmd.Stderr = out, out
	// A process leaked by a test must not keep the pipe open forever.
	cmd.WaitDelay = time.Second
	started := time.Now()
	err := cmd.Run()
	done := plan.Event{Binary: index, Done: true, Seconds: time.Since(started).Seconds()}
	if err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		done.Exit = max(1, cmd.ProcessState.ExitCode())
		if _, isExit := errors.AsType[*exec.ExitError](err); !isExit {
			done.Output = []byte(err.Error() + "\n")
		}
	}
	return events.report(done)
}

type reporter struct {
	mu      sync.Mutex
	encoder *json.Encoder
}

func (r *reporter) report(event plan.Event) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.encoder.Encode(event); err != nil {
		return fmt.Errorf("reporting: %w", err)
	}
	return nil
}

type output struct {
	binary int
	events *reporter
}

func (o *output) Write(p []byte) (int, error) {
	if err := o.events.report(plan.Event{Binary: o.binary, Output: p}); err != nil {
		return 0, err
	}
	return len(p), nil
}
