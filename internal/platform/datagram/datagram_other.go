//go:build !linux

package datagram

import (
	"errors"
	"net/netip"
)

// Send is not supported.
func Send(int, []byte, netip.AddrPort) error { return errors.ErrUnsupported }

// SetBuffers does nothing.
func SetBuffers(_, _ int) {}
