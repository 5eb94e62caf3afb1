package cluster

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"syscall"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/lab/guest"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

// Exec runs a command on a node or in a host's namespace, and returns its exit code, or -1 and an
// error if it could not be run. Nodes are reached over a serial port, so partitions have no effect.
// Exec waits for a node that is booting, and fails for one that is off. Canceling ctx kills the
// command.
func (l *Lab) Exec(ctx context.Context, name string, args []string, streams wire.Streams) (int, error) {
	if len(args) == 0 {
		return -1, errors.New("no command to run")
	}
	if _, found := findHost(name); found || name == Control {
		return l.execHost(ctx, name, args, streams)
	}
	if _, found := l.config.findNode(name); !found {
		return -1, l.unknownNameError(name, "a node or a host")
	}
	code, err := l.agent(name).Exec(ctx, args, streams)
	if err != nil {
		return code, fmt.Errorf("running %s on %s: %w", args[0], name, err)
	}
	return code, nil
}

// Output is like Exec but returns the standard output. A nonzero exit code is an error that
// includes the standard error.
func (l *Lab) Output(ctx context.Context, name string, args ...string) (string, error) {
	var stdout, stderr bytes.Buffer
	code, err := l.Exec(ctx, name, args, wire.Streams{Stdout: &stdout, Stderr: &stderr})
	if err != nil {
		return stdout.String(), err
	}
	if code != 0 {
		return stdout.String(), fmt.Errorf("running %s on %s: exit status %d: %s",
			strings.Join(args, " "), name, code, strings.TrimSpace(stderr.String()))
	}
	return stdout.String(), nil
}

// In calls fn on a thread in the network namespace of a host or of Control.
// Goroutines that fn starts run outside: use Dial with an HTTP client.
func (l *Lab) In(host string, fn func() error) error {
	if _, found := findHost(host); !found && host != Control {
		return l.unknownNameError(host, "a host")
	}
	return inNamespace(namespace(l.config.Name, host), fn)
}

// Dial returns a function that connects from a host. Addresses must be numeric.
func (l *Lab) Dial(host string) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return dialIn(ctx, namespace(l.config.Name, host), network, address, 0)
	}
}

// DialFrom is like Dial for TCP, but takes each source port from next. The ports must be outside
// clientPorts.
func (l *Lab) DialFrom(host string, next func() int) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		return dialIn(ctx, namespace(l.config.Name, host), network, address, next())
	}
}

func (l *Lab) execHost(ctx context.Context, name string, args []string, streams wire.Streams) (int, error) {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = streams.Stdin, streams.Stdout, streams.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = time.Second
	if err := l.In(name, cmd.Start); err != nil {
		return -1, fmt.Errorf("running %s on %s: %w", args[0], name, err)
	}
	err := cmd.Wait()
	if ctx.Err() != nil {
		return -1, ctx.Err()
	}
	if status, isUnix := cmd.ProcessState.Sys().(syscall.WaitStatus); isUnix && status.Signaled() {
		return 128 + int(status.Signal()), nil
	}
	if _, isExit := errors.AsType[*exec.ExitError](err); err != nil && !isExit && !errors.Is(err, exec.ErrWaitDelay) {
		return -1, fmt.Errorf("running %s on %s: %w", args[0], name, err)
	}
	return cmd.ProcessState.ExitCode(), nil
}

// agent returns the connection to the agent in a node's guest.
func (l *Lab) agent(name string) guest.Agent {
	return guest.Agent{Dir: l.path("nodes", name), Running: func() bool {
		_, running := l.recorded(nodeProcess(name))
		return running
	}}
}
