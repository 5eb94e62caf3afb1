package ethernet

import (
	"errors"
	"net/netip"
)

// Family is an address family, by its IP version.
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

// Normalize returns an address as packets have it, and false for one that no
// station can have.
func Normalize(addr netip.Addr) (netip.Addr, bool) {
	addr = addr.Unmap().WithZone("")
	return addr, addr.IsValid() && !addr.IsUnspecified() && !addr.IsMulticast()
}

// Network opens sockets.
type Network interface {
	// Listen opens a socket for whole Ethernet frames on the interface with
	// this index: ARP for IPv4, neighbour discovery for IPv6.
	Listen(index int, f Family) (Port, error)
	// Member opens a socket to join multicast groups on that interface with.
	Member(index int) (Member, error)
}

// ErrNoRoom says that too many frames wait to leave the machine.
var ErrNoRoom = errors.New("there is no room for another frame")

// Port is a packet socket. One goroutine may wait while others receive, send
// and close.
type Port interface {
	// Wait returns when there may be a frame, or with an error once the port is
	// closed or can't be waited for.
	Wait() error
	// Receive copies the next frame to buf and returns its length; false if
	// there is none. It does not block.
	Receive(buf []byte) (int, bool, error)
	// Send sends a frame. It does not block: if it would have to, it is ErrNoRoom.
	Send(frame []byte) error
	Close() error
}

// Member is a socket that is in multicast groups until it leaves them or is
// closed.
type Member interface {
	Join(group netip.Addr) error
	Leave(group netip.Addr) error
	Close() error
}
