package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// failingServer is the real server that backend events affect.
const failingServer = network.RS1

// measure injects an event while the client sends requests to the VIP.
func measure(ctx context.Context, event plan.Event) (plan.Result, error) {
	client, err := startClient(ctx, event)
	if err != nil {
		return plan.Result{}, err
	}
	defer client.kill()
	if err := awaitEventTime(ctx, event); err != nil {
		return plan.Result{}, err
	}
	active, err := activeDirector()
	if err != nil {
		return plan.Result{}, err
	}
	inject, err := prepare(ctx, event, active)
	if err != nil {
		return plan.Result{}, err
	}
	if _, err := io.WriteString(client.stdin, "now\n"); err != nil {
		return plan.Result{}, fmt.Errorf("notifying the client: %w", err)
	}
	if err := inject(); err != nil {
		return plan.Result{}, fmt.Errorf("injecting %s: %w", event, err)
	}
	if err := client.awaitRecovery(ctx, event.MaxDuration()); err != nil {
		return plan.Result{}, err
	}
	result, err := client.result()
	result.Active = active
	return result, err
}

// awaitEventTime lets the open connections age. For APIOutageCrash it also starts the outage.
func awaitEventTime(ctx context.Context, event plan.Event) error {
	if event != plan.APIOutageCrash {
		return waiting.For(ctx, plan.ConnectionAge)
	}
	for _, host := range plan.Directors() {
		if err := network.Cut(ctx, host.Name, network.API); err != nil {
			return err
		}
	}
	return waiting.For(ctx, max(plan.ConnectionAge, plan.APIOutage))
}

// prepare does the slow part of an event in advance, and returns a function that injects it.
func prepare(ctx context.Context, event plan.Event, director string) (inject func() error, err error) {
	kill := func(host string) (func() error, error) {
		pids, err := network.Processes(host)
		return func() error { return network.Signal(pids, syscall.SIGKILL) }, err
	}
	switch event {
	case plan.GracefulStop:
		pid, err := mainProcess(director)
		return func() error { return network.Signal([]int{pid}, syscall.SIGTERM) }, err
	case plan.ProcessKill:
		return kill(director)
	case plan.NodeCrash, plan.APIOutageCrash:
		return programs.PrepareCrash(ctx, director)
	case plan.LinkDown:
		return func() error { return network.Cut(ctx, director, network.Cable) }, nil
	case plan.BackendRST:
		return kill(failingServer)
	case plan.BackendBlackhole:
		return func() error { return network.Cut(ctx, failingServer, network.LAN) }, nil
	case plan.SteadyLoad:
		return func() error { return nil }, nil
	}
	return nil, fmt.Errorf("unknown event %q", event)
}

// clientProcess runs runClient on the client's host. With network.Dial instead, each pending
// connection would need a thread, and creating those during an outage would distort the result.
type clientProcess struct {
	cmd   *exec.Cmd
	stdin io.WriteCloser
	// lines is closed at the end of the client's output.
	lines <-chan string
}

// startClient returns when the client's connections are open.
func startClient(ctx context.Context, event plan.Event) (*clientProcess, error) {
	c := &clientProcess{cmd: exec.CommandContext(ctx, programs.Runner, "client", string(event))}
	c.cmd.Stderr = os.Stderr
	stdout, err := c.cmd.StdoutPipe()
	if err == nil {
		c.stdin, err = c.cmd.StdinPipe()
	}
	if err == nil {
		err = network.Do(network.Client, c.cmd.Start)
	}
	if err != nil {
		return nil, fmt.Errorf("starting the client: %w", err)
	}
	lines := make(chan string, 3) // The client prints three lines.
	go func() {
		defer close(lines)
		for scanner := bufio.NewScanner(stdout); scanner.Scan(); {
			lines <- scanner.Text()
		}
	}()
	c.lines = lines
	if line := <-c.lines; line != clientReady {
		c.kill()
		return nil, fmt.Errorf("starting the client: unexpected output %q", line)
	}
	return c, nil
}

// awaitRecovery waits until the client has recovered. A timeout is not an error.
func (c *clientProcess) awaitRecovery(ctx context.Context, timeout time.Duration) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(timeout):
		return nil
	case line := <-c.lines:
		if line != clientRecovered {
			return fmt.Errorf("waiting for the client: unexpected output %q", line)
		}
		return nil
	}
}

// result stops the load and returns the client's result.
func (c *clientProcess) result() (plan.Result, error) {
	var result plan.Result
	if err := c.stdin.Close(); err != nil {
		return result, fmt.Errorf("stopping the client: %w", err)
	}
	line := <-c.lines
	if line == clientRecovered {
		line = <-c.lines
	}
	if err := json.Unmarshal([]byte(line), &result); err != nil {
		return result, fmt.Errorf("decoding the client's result %q: %w", line, err)
	}
	return result, nil
}

func (c *clientProcess) kill() {
	_ = c.cmd.Process.Kill()
	_ = c.cmd.Wait()
}
