// The race detector links cgo, with which Go cannot make a system call on all threads.

//go:build !race

package wakeup

import (
	"runtime"
	"runtime/pprof"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// addThreads occupies more threads than the process has, until the test ends.
func addThreads(t *testing.T) {
	var locked sync.WaitGroup
	for range pprof.Lookup("threadcreate").Count() + 1 {
		locked.Add(1)
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			<-t.Context().Done()
		}()
	}
	locked.Wait()
}

func TestCoalesceTimersReachesEarlierAndLaterThreads(t *testing.T) {
	addThreads(t)
	CoalesceTimers()
	addThreads(t)
	// This call also reaches the runtime's own threads. If their results differ, it prints them and ends the process.
	slack, _, errno := syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_GET_TIMERSLACK, 0, 0)
	if errno != 0 || time.Duration(slack) != time.Millisecond {
		t.Errorf("the timer slack is %s (error %d), want 1ms", time.Duration(slack), errno)
	}
}
