package egress

import "net/netip"

// NeedsModule reports whether a director needs a kernel module to return the replies to a VIP. The names are those of
// a Director's status.missingModules.
func NeedsModule(vip netip.Addr, name string) bool {
	switch name {
	case "nf_tables", "nft_ct", "CONFIG_NF_CONNTRACK_ZONES", "nft_fib_inet", "nft_nat", "nft_chain_nat":
		return true
	case "nft_dup_ipv4":
		return vip.Is4()
	case "nft_dup_ipv6":
		return vip.Is6()
	default:
		return false
	}
}
