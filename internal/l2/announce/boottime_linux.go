package announce

import (
	"time"

	"golang.org/x/sys/unix"
)

// Boottime returns CLOCK_BOOTTIME. Unlike Go's monotonic clock, it includes the time during which
// the host was suspended.
func Boottime() time.Duration {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
		// Every kernel that Go supports has this clock. Returning zero would make every fence
		// appear fresh.
		panic("announce: no CLOCK_BOOTTIME: " + err.Error())
	}
	return time.Duration(ts.Nano())
}
