package lasthop

import (
	"encoding/binary"
	"net"
	"net/netip"
	"slices"

	"github.com/google/nftables"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/conntrack"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop/flows"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// This file connects the table to package flows.

// Flows returns the reconciler of the table's conntrack entries. The first call reads the table of an earlier process.
func (h *LastHop) Flows() *flows.Reconciler {
	h.inherit.Do(func() {
		from := flows.Inherited{VIPs: h.listAddresses(vipSet), Sources: h.listAddresses(portSet)}
		from.Ports = slices.Concat(h.listPorts(deliveredSet), h.listPorts(retainedSet))
		h.reconciler = flows.NewReconciler(conntrack.Table{NetNS: h.NetNS}, from, h.Changed.Notify)
	})
	return h.reconciler
}

// listPorts returns the keys of a set of single ports, or none if it cannot be read.
func (h *LastHop) listPorts(set func(nft.Family) *nftables.Set) (ports []netstate.ServiceKey) {
	keys, _ := h.keysOf(set)
	for _, key := range keys {
		if protocol, at, ok := parsePort(key); ok {
			ports = append(ports, netstate.ServiceKey{Key: netstate.Key{Addr: at.Addr()}, Protocol: protocol, Port: at.Port()})
		}
	}
	return ports
}

// parsePort is the inverse of nft.ServiceKey.
func parsePort(key []byte) (_ netstate.Protocol, _ netip.AddrPort, ok bool) {
	const padded = 4
	size := max(len(key)-2*padded, 0)
	addr, ok := netip.AddrFromSlice(key[:size])
	if !ok {
		return 0, netip.AddrPort{}, false
	}
	return netstate.Protocol(key[size]), netip.AddrPortFrom(addr, binary.BigEndian.Uint16(key[size+padded:])), true
}

// listAddresses returns the addresses with which the keys of a set begin, or none if it cannot be read.
func (h *LastHop) listAddresses(set func(nft.Family) *nftables.Set) map[netip.Addr]bool {
	addresses := map[netip.Addr]bool{}
	keys, _ := h.keysOf(set)
	for _, key := range keys {
		size := net.IPv4len
		if len(key) >= net.IPv6len {
			size = net.IPv6len
		}
		addresses[nft.ParseAddress(key[:min(size, len(key))])] = true
	}
	return addresses
}

// keysOf reads a set of both families.
func (h *LastHop) keysOf(set func(nft.Family) *nftables.Set) (keys [][]byte, _ error) {
	conn, done, err := h.namespace().Session()
	if err != nil {
		return nil, err
	}
	defer done()
	for _, f := range nft.Families {
		elements, err := conn.GetSetElements(set(f))
		if err != nil {
			return nil, err
		}
		for _, element := range elements {
			keys = append(keys, element.Key)
		}
	}
	return keys, nil
}
