package datagram

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// SetBuffers sets the size of a socket's receive and send buffers. The kernel doubles it, and charges each packet with
// its whole allocation: about 1 KiB on a virtual device, and up to 4.5 KiB on a NIC.
//
// Without CAP_NET_ADMIN in the initial user namespace, net.core.rmem_max and wmem_max cap the size, usually at 208 KiB.
func SetBuffers(fd, bytes int) {
	for forced, capped := range map[int]int{unix.SO_RCVBUFFORCE: unix.SO_RCVBUF, unix.SO_SNDBUFFORCE: unix.SO_SNDBUF} {
		if unix.SetsockoptInt(fd, unix.SOL_SOCKET, forced, bytes) != nil {
			_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, capped, bytes) // The default size works too.
		}
	}
}

// DropCounter detects overflows of one socket's receive buffer. The zero value is ready.
type DropCounter struct{ last uint32 }

// Rose reports whether the socket has dropped a packet since the last call.
func (c *DropCounter) Rose(fd int) bool {
	var info [unix.SK_MEMINFO_VARS]uint32
	length := uint32(unsafe.Sizeof(info))
	_, _, errno := unix.Syscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.SOL_SOCKET, unix.SO_MEMINFO,
		uintptr(unsafe.Pointer(&info)), uintptr(unsafe.Pointer(&length)), 0)
	if errno != 0 || info[unix.SK_MEMINFO_DROPS] == c.last {
		return false
	}
	c.last = info[unix.SK_MEMINFO_DROPS]
	return true
}
