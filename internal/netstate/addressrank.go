package netstate

import (
	"cmp"
	"net/netip"
)

// AddressRank orders a node's addresses by how long they are likely to stay. Lower ranks last longer.
type AddressRank int

// The values of AddressRank.
const (
	// PermanentAddress is a primary address without a lifetime.
	PermanentAddress AddressRank = iota
	// LeasedAddress is a primary address that DHCP or router advertisements renew.
	LeasedAddress
	// TransientAddress is secondary, as those of keepalived are, or temporary, deprecated or a duplicate.
	TransientAddress
)

// AddressRanks has the ranks of some addresses.
type AddressRanks map[netip.Prefix]AddressRank

// Compare orders addresses by network, then by rank, and then by value.
func (r AddressRanks) Compare(a, b netip.Prefix) int {
	return cmp.Or(a.Masked().Compare(b.Masked()), cmp.Compare(r[a], r[b]), a.Compare(b))
}
