package firewall

import (
	"fmt"
	"math"

	"github.com/google/nftables/expr"
	"github.com/google/nftables/xt"

	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/nft"
)

// IPv6 has no sysctl for reverse path filtering, so firewalls implement it with a rule. The operator can loosen
// rp_filter for IPv4, but no table can overrule a drop in another, so it can only report such a rule.

// Route is the node's route to the source of a packet.
type Route int

// The routes.
const (
	// RouteBack leaves by the packet's incoming interface, and passes every filter.
	RouteBack Route = iota
	// RouteElsewhere leaves by another interface, and passes only a loose filter.
	RouteElsewhere
	// RouteLocal means that the source is an address of the node, as a VIP is on a director. It passes neither a
	// strict nor a loose filter (nft_fib6_eval in nft_fib_ipv6.c).
	RouteLocal
)

func (r Route) passes(loose bool) bool {
	if loose {
		return r != RouteLocal
	}
	return r == RouteBack
}

// fib returns the result of a route lookup, or nil unless it asks for the interface toward the source.
func (p Packet) fib(lookup *expr.Fib) []byte {
	if !lookup.FlagSADDR || !lookup.ResultOIF || lookup.FlagOIF {
		return nil
	}
	switch {
	case !p.SourceRoute.passes(!lookup.FlagIIF):
		return nft.Uint32(0)
	case lookup.FlagPRESENT:
		return []byte{1}
	case p.SourceRoute == RouteBack:
		return p.meta(expr.MetaKeyIIF)
	default:
		return nft.Uint32(math.MaxUint32) // Stands for any other interface.
	}
}

// rpfilter evaluates the iptables match of that name.
func (p Packet) rpfilter(info xt.InfoAny) matchResult {
	// The flags of linux/netfilter/xt_rpfilter.h.
	const loose, acceptLocal, invert = 1 << 0, 1 << 2, 1 << 3
	data, isRaw := info.(*xt.Unknown)
	if !isRaw || len(*data) == 0 {
		return unknown
	}
	flags := (*data)[0]
	passes := p.SourceRoute.passes(flags&loose != 0)
	if p.SourceRoute == RouteLocal {
		passes = flags&acceptLocal != 0
	}
	return resultOf(passes == (flags&invert == 0))
}

// filterName names a reverse path filter by its setting, if it has one.
func (c Chain) filterName() string {
	if c.Manager == "firewalld" {
		return "firewalld's IPv6_rpfilter"
	}
	return fmt.Sprintf("the reverse path filter in chain %s of table %s %s", c.Name, c.Family, c.Table)
}

// filterRemedy returns the instruction and the command for a reverse path filter. firewalld has no exemptions.
// Exempting any interface but the operator's own would let all of its traffic skip the rest of the chain.
func (c Chain) filterRemedy(p Packet) (instruction, command string) {
	chain := fmt.Sprintf("%s %s %s", c.Family, c.Table, c.Name)
	switch {
	case c.Manager == "firewalld":
		return "turn it off",
			"sed -i --follow-symlinks 's/^IPv6_rpfilter=.*/IPv6_rpfilter=no/' /etc/firewalld/firewalld.conf && firewall-cmd --reload"
	case p.SourceRoute == RouteLocal:
		return "allow them", fmt.Sprintf("nft insert rule %s ip6 saddr %s accept", chain, p.Source)
	case p.Interface == netstate.OwnPodsEnd, p.Interface == netstate.TunnelLink6:
		return "allow them", fmt.Sprintf("nft insert rule %s iifname %s accept", chain, p.Interface)
	default:
		return "find that rule and make it loose", "nft --handle list chain " + chain
	}
}
