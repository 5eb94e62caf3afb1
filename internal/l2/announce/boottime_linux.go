package announce

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Boottime returns CLOCK_BOOTTIME. Unlike Go's monotonic clock, it includes the time during which
// the host was suspended.
func Boottime() time.Duration {
	var ts unix.Timespec
	// A regular system call would wake Go's monitor thread, which then polls every 20 µs.
	if _, _, err := unix.RawSyscall(unix.SYS_CLOCK_GETTIME, unix.CLOCK_BOOTTIME, uintptr(unsafe.Pointer(&ts)), 0); err != 0 {
		// Every kernel that Go supports has this clock. Returning zero would make every fence
		// appear fresh.
		panic("announce: no CLOCK_BOOTTIME: " + err.Error())
	}
	return time.Duration(ts.Nano())
}
