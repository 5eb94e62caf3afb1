package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"
)

const exitPollInterval = 10 * time.Millisecond

// process identifies a process on the host. The kernel reuses PIDs, so the start time is part of
// the identity.
type process struct {
	PID int `json:"pid"`
	// Started is in clock ticks since the host booted.
	Started uint64 `json:"started"`
}

// identify looks up a running process. For a missing or zombie process the error matches
// os.ErrNotExist. A process counts as running while any of its threads does, because it keeps its
// files open until then, such as a node's tap devices.
func identify(pid int) (process, error) {
	content, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(pid), "stat"))
	if errors.Is(err, syscall.ESRCH) {
		err = os.ErrNotExist
	}
	if err != nil {
		return process{}, fmt.Errorf("looking up process %d: %w", pid, err)
	}
	state, started, err := parseStat(content)
	if err != nil {
		return process{}, fmt.Errorf("looking up process %d: %w", pid, err)
	}
	if state == 'X' || state == 'Z' && !hasThreads(pid) {
		return process{}, fmt.Errorf("process %d has exited: %w", pid, os.ErrNotExist)
	}
	return process{PID: pid, Started: started}, nil
}

// hasThreads reports whether a process has threads besides its main thread.
func hasThreads(pid int) bool {
	threads, err := os.ReadDir(filepath.Join("/proc", strconv.Itoa(pid), "task"))
	return err == nil && len(threads) > 1
}

// parseStat reads the state and the start time from /proc/PID/stat. The command name is in
// parentheses and may itself contain spaces and parentheses.
func parseStat(content []byte) (state byte, started uint64, err error) {
	const startField = 19 // counted from the state, the first field after the name
	end := bytes.LastIndexByte(content, ')')
	fields := bytes.Fields(content[max(end, 0):])
	if end < 0 || len(fields) < startField+2 {
		return 0, 0, errors.New("unexpected format of /proc/PID/stat")
	}
	started, err = strconv.ParseUint(string(fields[startField+1]), 10, 64)
	return fields[1][0], started, err
}

func (p process) running() bool {
	now, err := identify(p.PID)
	return err == nil && now == p
}

// kill kills the process, and its group if it is the leader, and waits until it has exited. A
// process that has already exited is not an error.
func (p process) kill(ctx context.Context) error {
	if !p.running() {
		return nil
	}
	target := p.PID
	if group, err := syscall.Getpgid(p.PID); err == nil && group == p.PID {
		target = -p.PID
	}
	if err := syscall.Kill(target, syscall.SIGKILL); err != nil && !errors.Is(err, syscall.ESRCH) {
		return fmt.Errorf("killing process %d: %w", p.PID, err)
	}
	tick := time.NewTicker(exitPollInterval)
	defer tick.Stop()
	for p.running() {
		select {
		case <-ctx.Done():
			return fmt.Errorf("waiting for process %d to exit: %w", p.PID, ctx.Err())
		case <-tick.C:
		}
	}
	return nil
}

// program describes a background process of the lab. It outlives the process that starts it.
type program struct {
	// name identifies the process record. Only one process may have it at a time.
	name string
	// host selects the network namespace.
	host string
	args []string
	// env is added to this process's environment.
	env   []string
	files []*os.File
	nice  int
}

// launch starts a program and records it. Its output goes to a log file.
func (l *Lab) launch(p program) error {
	logFile, err := os.OpenFile(l.path("logs", p.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return fmt.Errorf("starting %s: %w", p.name, err)
	}
	defer logFile.Close()
	cmd := exec.Command(p.args[0], p.args[1:]...)
	cmd.Env = append(os.Environ(), p.env...)
	cmd.Stdout, cmd.Stderr, cmd.ExtraFiles = logFile, logFile, p.files
	// A separate session keeps terminal interrupts from reaching the program.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := inNamespace(namespace(l.config.Name, p.host), cmd.Start); err != nil {
		return fmt.Errorf("starting %s: %w", p.name, err)
	}
	if err := setNice(cmd.Process.Pid, p.nice); err != nil {
		return fmt.Errorf("setting the nice value of %s: %w", p.name, err)
	}
	started, err := identify(cmd.Process.Pid)
	go func() { _ = cmd.Wait() }() // Reap the child if it exits before this process.
	if err != nil {
		return fmt.Errorf("%s exited immediately; see %s", p.name, logFile.Name())
	}
	content, err := json.Marshal(started)
	if err != nil {
		return fmt.Errorf("recording %s: %w", p.name, err)
	}
	return writeFile(l.path("processes", p.name), content)
}

// setNice sets the nice value of all threads in a leader's session. An exited process is not an
// error.
func setNice(leader, nice int) error {
	err := syscall.Setpriority(syscall.PRIO_PGRP, leader, nice)
	if err == nil {
		// With autogroups the kernel divides CPU time among sessions first, and a thread's nice
		// value counts only within its session; see sched(7). Other kernels lack this file.
		err = os.WriteFile(filepath.Join("/proc", strconv.Itoa(leader), "autogroup"), []byte(strconv.Itoa(nice)), 0)
	}
	if errors.Is(err, syscall.ESRCH) || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// recorded returns the named process. ok is false if it has no record or has exited.
func (l *Lab) recorded(name string) (p process, ok bool) {
	content, err := os.ReadFile(l.path("processes", name))
	if err != nil || json.Unmarshal(content, &p) != nil {
		return process{}, false
	}
	return p, p.running()
}

// stopProgram kills the named program if it is running, and removes its record.
func (l *Lab) stopProgram(ctx context.Context, name string) error {
	if p, running := l.recorded(name); running {
		if err := p.kill(ctx); err != nil {
			return fmt.Errorf("stopping %s: %w", name, err)
		}
	}
	if err := os.Remove(l.path("processes", name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("removing the record of %s: %w", name, err)
	}
	return nil
}

// exitedPrograms lists the recorded programs that are no longer running.
func (l *Lab) exitedPrograms() ([]string, error) {
	entries, err := os.ReadDir(l.path("processes"))
	if err != nil {
		return nil, fmt.Errorf("listing the lab's processes: %w", err)
	}
	var ended []string
	for _, entry := range entries {
		if filepath.Ext(entry.Name()) == draftExtension {
			continue
		}
		if _, running := l.recorded(entry.Name()); !running {
			ended = append(ended, entry.Name())
		}
	}
	return ended, nil
}

// stopAll stops every recorded program.
func (l *Lab) stopAll(ctx context.Context) error {
	entries, err := os.ReadDir(l.path("processes"))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("listing the lab's processes: %w", err)
	}
	var failed error
	for _, entry := range entries {
		failed = errors.Join(failed, l.stopProgram(ctx, entry.Name()))
	}
	return failed
}
