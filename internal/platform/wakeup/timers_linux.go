package wakeup

import (
	"os"
	"syscall"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// timerSlack is how much later the kernel may end a sleep.
const timerSlack = 2 * time.Millisecond

// RelaxTimers lets the kernel delay and merge the timeouts of all threads, except those of a NewKernelTimer.
// After each system call, Go's monitor thread otherwise polls every 20 µs until the process is idle again.
// It does nothing in a program that uses cgo.
func RelaxTimers() {
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_TIMERSLACK, uintptr(timerSlack), 0)
}

// NewKernelTimer returns a stopped Timer that lasts as long as the process. It wakes one thread, whereas
// the runtime's timers also wake the monitor thread twice, even if they are reset in time.
func NewKernelTimer() *Timer {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	if err != nil {
		return NewTimer()
	}
	expired := make(chan time.Time, 1)
	raw, _ := os.NewFile(uintptr(fd), "timerfd").SyscallConn() // It fails only for a nil file.
	go func() {
		// The poller is edge-triggered, so it calls the function once now and once for each expiry.
		_ = raw.Read(func(uintptr) (done bool) {
			select {
			case expired <- time.Time{}:
			default:
			}
			return false
		})
	}()
	<-expired
	return &Timer{C: expired, Reset: func(d time.Duration) {
		setting := unix.ItimerSpec{Value: unix.NsecToTimespec(int64(max(d, 1)))}
		_, _, _ = unix.RawSyscall6(unix.SYS_TIMERFD_SETTIME, uintptr(fd), 0, uintptr(unsafe.Pointer(&setting)), 0, 0, 0)
	}}
}
