package ethernet

import (
	"bytes"
	"net"
)

// MAC is a comparable Ethernet address. The zero value means no address.
type MAC [6]byte

// Broadcast is the Ethernet broadcast address.
var Broadcast = MAC{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

// MACFrom converts hw, and returns false if it is not six bytes long.
func MACFrom(hw net.HardwareAddr) (MAC, bool) {
	if len(hw) != len(MAC{}) {
		return MAC{}, false
	}
	return MAC(hw), true
}

// String returns the address in lowercase colon notation.
func (m MAC) String() string { return net.HardwareAddr(m[:]).String() }

// Compare orders addresses.
func (m MAC) Compare(other MAC) int { return bytes.Compare(m[:], other[:]) }

// IsZero reports whether m is the zero value.
func (m MAC) IsZero() bool { return m == MAC{} }

// IsUnicast reports whether m is neither zero nor a group address.
func (m MAC) IsUnicast() bool { return !m.IsZero() && m[0]&1 == 0 }
