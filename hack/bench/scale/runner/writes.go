package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const tracefs = "/sys/kernel/tracing"

// writeFunctions maps the kernel functions that change IPVS entries to their event filters. Failed
// calls do not count, because a director detects schedulers by adding services that the kernel
// rejects.
var writeFunctions = map[string]string{
	"ip_vs_add_service": succeeded, "ip_vs_edit_service": succeeded, "ip_vs_unlink_service": always,
	"ip_vs_add_dest": succeeded, "ip_vs_edit_dest": succeeded, "ip_vs_del_dest": succeeded,
}

// Event filters. They exclude kernel threads, which flush the tables of deleted network namespaces
// from earlier rounds.
const (
	always    = `!(COMM ~ "kworker*")`
	succeeded = "result == 0 && " + always
)

// countWrites starts to count IPVS writes on all hosts with kprobes. The returned function reports the
// count so far.
func countWrites() (func() (int, error), error) {
	if err := unix.Mount("tracefs", tracefs, "tracefs", 0, ""); err != nil && !errors.Is(err, unix.EBUSY) {
		return nil, fmt.Errorf("mounting %s: %w", tracefs, err)
	}
	for function, filter := range writeFunctions {
		event := "r:bench/" + function + " ip_vs:" + function + " result=$retval:s32\n"
		if err := writeTracefs("kprobe_events", event); err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		if err := writeTracefs("events/bench/"+function+"/filter", filter); err != nil {
			return nil, err
		}
	}
	if err := writeTracefs("events/bench/enable", "1"); err != nil {
		return nil, err
	}
	before, err := totalWrites()
	return func() (int, error) {
		after, err := totalWrites()
		return after - before, err
	}, err
}

func writeTracefs(file, text string) error {
	out, err := os.OpenFile(filepath.Join(tracefs, file), os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = out.WriteString(text)
		err = errors.Join(err, out.Close())
	}
	if err != nil {
		return fmt.Errorf("counting IPVS writes: %w", err)
	}
	return nil
}

// totalWrites sums the trace events of all CPUs, including those that were overwritten.
func totalWrites() (int, error) {
	files, err := filepath.Glob(filepath.Join(tracefs, "per_cpu", "cpu*", "stats"))
	if err != nil || len(files) == 0 {
		return 0, errors.Join(fmt.Errorf("counting IPVS writes: no statistics in %s", tracefs), err)
	}
	sum := 0
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			return 0, fmt.Errorf("counting IPVS writes: %w", err)
		}
		for line := range strings.Lines(string(content)) {
			name, value, _ := strings.Cut(strings.TrimSpace(line), ": ")
			if name != "entries" && name != "overrun" {
				continue
			}
			events, err := strconv.Atoi(value)
			if err != nil {
				return 0, fmt.Errorf("counting IPVS writes: %q: %w", line, err)
			}
			sum += events
		}
	}
	return sum, nil
}
