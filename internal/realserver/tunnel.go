package realserver

import (
	"fmt"
	"net/netip"
	"slices"
)

// maxTunnelSources bounds the filter, which has one rule for each source.
const maxTunnelSources = 64

// ParseTunnelSources parses networks and single addresses. Each VIP needs one of its family.
func ParseTunnelSources(texts []string, vips []netip.Addr) (sources []netip.Prefix, err error) {
	if len(texts) > maxTunnelSources {
		return nil, fmt.Errorf("%d networks are listed, and the limit is %d", len(texts), maxTunnelSources)
	}
	for _, text := range texts {
		source, _ := netip.ParsePrefix(text)
		if addr, err := netip.ParseAddr(text); err == nil && addr.Zone() == "" {
			source = netip.PrefixFrom(addr, addr.BitLen())
		}
		if !source.IsValid() || source.Addr().Is4In6() {
			return nil, fmt.Errorf("%q is not an IPv4 or IPv6 address or CIDR", text)
		}
		if source != source.Masked() {
			return nil, fmt.Errorf("%s has host bits: write %s or %s", source, source.Masked(), source.Addr())
		}
		sources = append(sources, source)
	}
	for _, vip := range vips {
		if !slices.ContainsFunc(sources, func(source netip.Prefix) bool { return source.Addr().Is4() == vip.Is4() }) {
			return nil, fmt.Errorf("the directors' network in the address family of VIP %s is required", vip)
		}
	}
	return sources, nil
}
