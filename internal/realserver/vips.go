// Package realserver configures a host as a real server for direct routing: the VIPs are on lo, and
// the host does not answer ARP for them. Start with Reconciler. The functions in state.go decide
// what to change, and a Host applies it. MaintainTunnel adds the forwarding method TUN.
package realserver

import (
	"errors"
	"fmt"
	"net/netip"
	"slices"
)

// ParseVIPs parses a non-empty list of distinct unicast addresses, and keeps their order.
func ParseVIPs(texts []string) ([]netip.Addr, error) {
	if len(texts) == 0 {
		return nil, errors.New("at least one VIP is required")
	}
	vips := make([]netip.Addr, 0, len(texts))
	for _, text := range texts {
		vip, err := netip.ParseAddr(text)
		if err != nil {
			return nil, fmt.Errorf("VIP %q is not an IP address", text)
		}
		if kind := invalidKind(vip); kind != "" {
			return nil, fmt.Errorf("VIP %s is %s", text, kind)
		}
		if slices.Contains(vips, vip) {
			return nil, fmt.Errorf("VIP %s is listed twice", vip)
		}
		vips = append(vips, vip)
	}
	return vips, nil
}

// invalidKind describes an address that cannot be a VIP. It returns "" for a valid one.
func invalidKind(vip netip.Addr) string {
	switch {
	case vip.Is4In6():
		return "an IPv4-mapped address: write " + vip.Unmap().WithZone("").String()
	case vip.IsUnspecified():
		return "the unspecified address"
	case vip.IsLoopback():
		return "a loopback address"
	case vip.IsMulticast():
		return "a multicast address"
	case vip.IsLinkLocalUnicast():
		return "a link-local address"
	case vip.Zone() != "":
		return "an address with a zone"
	case vip == netip.AddrFrom4([4]byte{255, 255, 255, 255}):
		return "the broadcast address"
	}
	return ""
}
