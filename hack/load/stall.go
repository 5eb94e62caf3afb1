package load

import (
	"net"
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

// WatchTimers is the WatchForStalls of a client that runs on the servers' CPUs. Its result reports
// whether the timers of this process were late for at least a tenth of the time.
func WatchTimers() (stalled func() bool) {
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
