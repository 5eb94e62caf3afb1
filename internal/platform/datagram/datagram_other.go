//go:build !linux

package datagram

import (
	"errors"
	"net/netip"
)

// Send is not supported.
func Send(int, []byte, netip.AddrPort) error { return errors.ErrUnsupported }

// Receive is not supported.
func Receive(int, []byte) (int, netip.AddrPort, error) {
	return 0, netip.AddrPort{}, errors.ErrUnsupported
}
