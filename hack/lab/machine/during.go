package machine

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// During calls prepare while a command, such as a compiler, runs with this process's output. The first failure of
// either, or a signal, stops both. It returns when both have ended, and reports only that first cause.
func During(ctx context.Context, command []string, prepare func(context.Context) error) error {
	signals := []os.Signal{os.Interrupt, syscall.SIGTERM}
	// nohup ignores SIGHUP, and a handler for that signal would undo this.
	if !signal.Ignored(syscall.SIGHUP) {
		signals = append(signals, syscall.SIGHUP)
	}
	ctx, stop := signal.NotifyContext(ctx, signals...)
	defer stop()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	prepared := make(chan struct{})
	go func() {
		defer close(prepared)
		if err := prepare(ctx); err != nil {
			fail(err)
		}
	}()
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// The go command does not pass a signal on to its compilers, so the whole process group gets it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	if err := cmd.Run(); err != nil {
		fail(fmt.Errorf("compiling: %w", err))
	}
	<-prepared
	return context.Cause(ctx)
}
