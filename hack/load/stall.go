package load

import (
	"net"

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
