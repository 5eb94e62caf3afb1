package datagram

import (
	"encoding/binary"
	"net/netip"
	"unsafe"

	"golang.org/x/sys/unix"
)

// address is a struct sockaddr_in or sockaddr_in6.
type address [unix.SizeofSockaddrInet6]byte

// Send sends one packet. The error is unix.EAGAIN if the socket's buffer is full.
func Send(fd int, packet []byte, to netip.AddrPort) error {
	var name address
	binary.BigEndian.PutUint16(name[2:], to.Port())
	if addr := to.Addr().Unmap(); addr.Is4() {
		binary.NativeEndian.PutUint16(name[:], unix.AF_INET)
		copy(name[4:], addr.AsSlice())
	} else {
		binary.NativeEndian.PutUint16(name[:], unix.AF_INET6)
		copy(name[8:], addr.AsSlice())
	}
	_, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(packet))), uintptr(len(packet)),
		unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&name)), uintptr(len(name)))
	if errno != 0 {
		return errno
	}
	return nil
}

// Receive returns the size of the next packet, and its source if that is an IP address.
// The error is unix.EAGAIN if there is none.
func Receive(fd int, buf []byte) (int, netip.AddrPort, error) {
	var name address
	length := uint32(len(name))
	size, _, errno := unix.RawSyscall6(unix.SYS_RECVFROM, uintptr(fd), uintptr(unsafe.Pointer(unsafe.SliceData(buf))), uintptr(len(buf)),
		unix.MSG_DONTWAIT, uintptr(unsafe.Pointer(&name)), uintptr(unsafe.Pointer(&length)))
	if errno != 0 {
		return 0, netip.AddrPort{}, errno
	}
	addr := netip.AddrFrom16([16]byte(name[8:]))
	if binary.NativeEndian.Uint16(name[:]) == unix.AF_INET {
		addr = netip.AddrFrom4([4]byte(name[4:]))
	}
	return int(size), netip.AddrPortFrom(addr, binary.BigEndian.Uint16(name[2:])), nil
}
