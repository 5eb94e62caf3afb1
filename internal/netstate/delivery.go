package netstate

import (
	"encoding/binary"
	"hash/crc32"
	"net/netip"
)

// No host has an address in these networks: 240.0.0.0/4 is reserved (RFC 1112), and 100::/64 is the
// discard prefix (RFC 6666).
var (
	deliveries4 = netip.MustParsePrefix("240.0.0.0/4")
	deliveries6 = netip.MustParsePrefix("100::/64")
)

// DeliveryAddress returns the IPVS destination address that all directors use for a node on their
// L2 network. The node's real address would be local on that node, which IPVS treats differently,
// so synchronized connections would go astray there. The result keeps the last 28 bits of an IPv4
// address and the last 64 of an IPv6 address.
func DeliveryAddress(node netip.Addr) netip.Addr {
	if node.Is4() {
		addr := node.As4()
		addr[0] |= 0xf0
		return netip.AddrFrom4(addr)
	}
	addr, network := node.As16(), deliveries6.Addr().As16()
	copy(addr[:8], network[:8])
	return netip.AddrFrom16(addr)
}

// SecondaryDeliveryAddress is DeliveryAddress for the network of a secondary interface. It mixes in
// a hash of an IPv6 prefix, because a node usually has the same last 64 bits in all its networks.
func SecondaryDeliveryAddress(node netip.Addr) netip.Addr {
	if node.Is4() {
		return DeliveryAddress(node)
	}
	addr := node.As16()
	binary.BigEndian.PutUint32(addr[8:], binary.BigEndian.Uint32(addr[8:])^crc32.ChecksumIEEE(addr[:8]))
	return DeliveryAddress(netip.AddrFrom16(addr))
}

// IsDeliveryAddress reports whether addr is in one of the DeliveryNetworks.
func IsDeliveryAddress(addr netip.Addr) bool {
	return deliveries4.Contains(addr) || deliveries6.Contains(addr)
}

// IsNodeDestination reports whether a destination represents a node and its pods: by a delivery
// address on the directors' network, or by a tunnel behind a router.
func IsNodeDestination(key DestinationKey, destination Destination) bool {
	return IsDeliveryAddress(key.Addr) || destination.Method == TUN
}

// DeliveryNetworks returns the networks of all delivery addresses.
func DeliveryNetworks() [2]netip.Prefix { return [...]netip.Prefix{deliveries4, deliveries6} }

// DeliveryProbePort is the port of the SYN that a director sends to a delivery address with a hop
// limit of 1. The node's rules answer with a reset. A node without them tries to forward the packet.
const DeliveryProbePort = 7960

// RemoteProbeMSS marks the probe of a node behind a router, which goes to DeliveryProbePort of the
// node's own address. A node with rules replies "no route", and any other node with a reset. It is
// below the values to which routers clamp the MSS.
const RemoteProbeMSS = 796

// TunnelLink6 is the interface on which tunneled IPv6 packets arrive on a node.
const TunnelLink6 = "ip6tnl0"
