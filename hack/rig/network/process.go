package network

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// Log returns the path of a log in LogDir.
func Log(name string) string { return filepath.Join(LogDir, name+".log") }

// Process is a program that Start has started.
type Process struct {
	PID int
	// Exited is closed when the program has exited.
	Exited <-chan struct{}
}

// Start starts a program on a host and appends its output to Log(log). The program outlives the
// caller.
func Start(host, log string, command ...string) (*Process, error) {
	if err := os.MkdirAll(LogDir, 0o755); err != nil {
		return nil, err
	}
	out, err := os.OpenFile(Log(log), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return nil, err
	}
	defer out.Close()
	// "ip netns exec" also mounts the host's view of /sys. It replaces itself with the program.
	cmd := exec.Command("ip", append([]string{"netns", "exec", host}, command...)...)
	cmd.Stdout, cmd.Stderr = out, out
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return nil, fmt.Errorf("starting %s on %s: %w", command[0], host, err)
	}
	exited := make(chan struct{})
	go func() {
		_ = cmd.Wait() // Programs end by a signal, and their log has any error.
		close(exited)
	}()
	return &Process{PID: cmd.Process.Pid, Exited: exited}, nil
}

// AgentCommand returns the command line of a node's agent. As in the chart, its state is inside the director's.
func AgentCommand(host string, flags ...string) []string {
	return append([]string{
		BinDir + "/realserver", "agent", "--node-name", host, "--kubeconfig", Kubeconfig("realserver"),
		"--state-dir", filepath.Join(StateDir(host), "director", "agent"),
	}, flags...)
}

// DirectorCommand returns the command line of a node's director.
func DirectorCommand(host string, flags ...string) []string {
	return append([]string{
		BinDir + "/director", "--node-name", host, "--kubeconfig", Kubeconfig("director"),
		"--state-dir", filepath.Join(StateDir(host), "director"),
	}, flags...)
}

// Run runs a program in a host's network namespace, or in the guest's own if host is empty. It
// returns standard output and standard error together.
func Run(ctx context.Context, host, stdin string, command ...string) (string, error) {
	var out strings.Builder
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(stdin), &out, &out
	err := Do(host, cmd.Start)
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return out.String(), fmt.Errorf("running %q on %q: %w: %s", strings.Join(command, " "), host, err, strings.TrimSpace(out.String()))
	}
	return out.String(), nil
}

// Batch feeds commands to "ip -batch" or "bridge -batch", which stops at the first failure.
func Batch(ctx context.Context, program string, commands []string, flags ...string) error {
	command := append(append([]string{program}, flags...), "-batch", "-")
	_, err := Run(ctx, "", strings.Join(commands, "\n")+"\n", command...)
	return err
}

// Processes lists the processes on a host, except the caller. The error is fs.ErrNotExist if there
// is no such host.
func Processes(host string) ([]int, error) {
	namespace, err := os.Stat(Path(host))
	if err != nil {
		return nil, fmt.Errorf("listing the processes of %s: %w", host, err)
	}
	files, err := filepath.Glob("/proc/[0-9]*/ns/net")
	if err != nil {
		return nil, err
	}
	var pids []int
	for _, file := range files {
		// Stat fails for a process that has exited meanwhile.
		if info, err := os.Stat(file); err != nil || !os.SameFile(namespace, info) {
			continue
		}
		var pid int
		if _, err := fmt.Sscanf(file, "/proc/%d/", &pid); err == nil && pid != os.Getpid() {
			pids = append(pids, pid)
		}
	}
	return pids, nil
}

// Signal sends a signal to processes, and ignores those that have exited.
func Signal(pids []int, signal syscall.Signal) error {
	var errs error
	for _, pid := range pids {
		if err := syscall.Kill(pid, signal); err != nil && !errors.Is(err, syscall.ESRCH) {
			errs = errors.Join(errs, fmt.Errorf("sending %s to process %d: %w", signal, pid, err))
		}
	}
	return errs
}
