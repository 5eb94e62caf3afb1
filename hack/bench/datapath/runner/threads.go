package main

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// setRealTime gives a thread, or with 0 the caller, a real-time priority.
func setRealTime(thread int, priority uint32) error {
	return unix.SchedSetAttr(thread, &unix.SchedAttr{Policy: unix.SCHED_FIFO, Priority: priority, Flags: unix.SCHED_FLAG_RESET_ON_FORK}, 0)
}

// prioritizePackets lets ksoftirqd finish before anything else runs. While it is runnable, the kernel
// leaves all packets to it, and each would cost two context switches.
func prioritizePackets() (err error) {
	for _, thread := range kernelThreads("ksoftirqd/") {
		err = errors.Join(err, setRealTime(thread, 2))
	}
	return err
}

// kernelThreads returns the threads whose names start with a prefix.
func kernelThreads(prefix string) (threads []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/comm")
	for _, file := range files {
		name, _ := os.ReadFile(file) // The process may have exited.
		if thread, err := strconv.Atoi(filepath.Base(filepath.Dir(file))); err == nil && strings.HasPrefix(string(name), prefix) {
			threads = append(threads, thread)
		}
	}
	return threads
}
