package ethernet

import (
	"errors"
	"net/netip"
)

// Family is an address family, identified by its IP version.
type Family uint8

// The families.
const (
	IPv4 Family = 4
	IPv6 Family = 6
)

// FamilyOf returns the family of an address.
func FamilyOf(addr netip.Addr) Family {
	if addr.Is4() {
		return IPv4
	}
	return IPv6
}

// Normalize removes the zone and the IPv4-in-IPv6 mapping from an address. It returns false if the
// address cannot belong to a host.
func Normalize(addr netip.Addr) (netip.Addr, bool) {
	addr = addr.Unmap().WithZone("")
	return addr, addr.IsValid() && !addr.IsUnspecified() && !addr.IsMulticast()
}

// NormalizeAll returns a new slice with the normalized addresses that can belong to a host.
func NormalizeAll(addrs []netip.Addr) []netip.Addr {
	normalized := make([]netip.Addr, 0, len(addrs))
	for _, addr := range addrs {
		if addr, ok := Normalize(addr); ok {
			normalized = append(normalized, addr)
		}
	}
	return normalized
}

// Network opens sockets.
type Network interface {
	// Listen opens a packet socket on an interface, for ARP (IPv4) or NDP (IPv6).
	Listen(index int, f Family) (Port, error)
	// Member opens a socket for joining multicast groups on an interface.
	Member(index int) (Member, error)
}

// ErrQueueFull means that a frame was not sent because the transmit queue is full.
var ErrQueueFull = errors.New("the transmit queue is full")

// Port is a packet socket. One goroutine may call Wait while others call the remaining methods.
type Port interface {
	// Wait blocks until a frame may be available. It returns an error once the port is closed.
	Wait() error
	// Receive copies the next frame to buf and returns its length, or false if there is none. It
	// does not block.
	Receive(buf []byte) (int, bool, error)
	// Send sends a frame. It returns ErrQueueFull instead of blocking.
	Send(frame []byte) error
	Close() error
}

// maxDrainFrames is more than a socket's receive buffer holds. It keeps Drain finite during a flood.
const maxDrainFrames = 1 << 14

// Drain calls handle for each queued frame, without blocking. The frame is valid only during the call.
func Drain(port Port, handle func(frame []byte)) error {
	buf := make([]byte, MaxFrameLen)
	for range maxDrainFrames {
		n, ok, err := port.Receive(buf)
		if err != nil || !ok {
			return err
		}
		handle(buf[:n])
	}
	return nil
}

// Member is a socket that holds multicast memberships. Closing it leaves all its groups.
type Member interface {
	Join(group netip.Addr) error
	Leave(group netip.Addr) error
	Close() error
}
