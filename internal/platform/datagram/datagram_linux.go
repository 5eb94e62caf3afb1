package datagram

import (
	"net/netip"

	"golang.org/x/sys/unix"
)

// Send sends one packet. The error is unix.EAGAIN if the socket's buffer is full.
func Send(fd int, packet []byte, to netip.AddrPort) error {
	if addr := to.Addr().Unmap(); addr.Is4() {
		return unix.Sendto(fd, packet, unix.MSG_DONTWAIT, &unix.SockaddrInet4{Addr: addr.As4(), Port: int(to.Port())})
	}
	return unix.Sendto(fd, packet, unix.MSG_DONTWAIT, &unix.SockaddrInet6{Addr: to.Addr().As16(), Port: int(to.Port())})
}

// Source discards the next packet and returns its sender. The error is unix.EAGAIN if there is none.
func Source(fd int) (netip.Addr, error) {
	_, from, err := unix.Recvfrom(fd, nil, unix.MSG_DONTWAIT)
	switch from := from.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrFrom4(from.Addr), err
	case *unix.SockaddrInet6:
		return netip.AddrFrom16(from.Addr), err
	default:
		return netip.Addr{}, err
	}
}
