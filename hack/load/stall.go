package load

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// retransmitted reports whether the kernel has sent a segment of a connection twice, including the
// SYN. It returns true if that cannot be determined.
func retransmitted(conn net.Conn) bool {
	tcp, ok := conn.(*net.TCPConn)
	if !ok {
		return true
	}
	found := true
	if raw, err := tcp.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
			found = err != nil || info.Total_retrans > 0
		})
	}
	return found
}

// Stall is the evidence that a request lacked CPU time.
type Stall int

const (
	// NoStall rules overload out.
	NoStall Stall = iota
	// BusyCPUs means that the CPUs were hardly idle. That may have delayed the request, but it may also coincide with a loss.
	BusyCPUs
	// LateTimers means that the client itself did not run, as in a guest that gets no CPU time from its host.
	LateTimers
)

// WatchCPUs is the WatchForStalls of a client that runs on the servers' CPUs.
func WatchCPUs() (end func() Stall) { return watchCPUs(idleTime) }

func watchCPUs(idle func() time.Duration) (end func() Stall) {
	began, idleBefore, late := time.Now(), idle(), watchTimers()
	return func() Stall {
		switch {
		case late():
			return LateTimers
		case idle()-idleBefore < time.Since(began)/10:
			return BusyCPUs
		default:
			return NoStall
		}
	}
}

// idleTime returns the time for which the CPUs have been idle since the boot.
func idleTime() time.Duration {
	text, err := os.ReadFile("/proc/uptime")
	var up, idle float64
	if _, scanErr := fmt.Sscan(string(text), &up, &idle); scanErr != nil {
		panic(cmp.Or(err, scanErr)) // Any substitute would either hide losses or invent them.
	}
	return time.Duration(idle * float64(time.Second))
}

// watchTimers reports whether the timers of this process were late for at least a tenth of the time.
func watchTimers() (late func() bool) {
	const period = 50 * time.Millisecond
	began, done, total := time.Now(), make(chan struct{}), make(chan time.Duration)
	go func() {
		var late time.Duration
		for due, ended := began.Add(period), false; !ended; due = time.Now().Add(period) {
			select {
			case <-done:
				ended = true
			case <-time.After(time.Until(due)):
			}
			late += max(time.Since(due), 0)
		}
		total <- late
	}()
	return func() bool {
		close(done)
		return <-total >= time.Since(began)/10
	}
}
