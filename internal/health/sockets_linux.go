package health

import (
	"errors"
	"syscall"
)

// KeepHalfOpen prepares a TCP socket to connect without completing the handshake. The kernel then delays the
// handshake's last packet by 200 ms (tcp_rcv_synsent_state_process), and close sends a reset in its place.
func KeepHalfOpen(fd int) error {
	return errors.Join(
		syscall.SetsockoptInt(fd, syscall.IPPROTO_TCP, syscall.TCP_QUICKACK, 0),
		syscall.SetsockoptLinger(fd, syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1}))
}

// reportUnreachable makes a read from a UDP socket fail if the host or its network is unreachable, which includes
// a failure of ARP or NDP. Linux otherwise treats these errors as transient, and discards them (udp_err in udp.c).
func reportUnreachable(network, address string, conn syscall.RawConn) error {
	level, option := syscall.IPPROTO_IP, syscall.IP_RECVERR
	if network == "udp6" {
		level, option = syscall.IPPROTO_IPV6, syscall.IPV6_RECVERR
	}
	return control(func(fd int) error { return syscall.SetsockoptInt(fd, level, option, 1) })(network, address, conn)
}
