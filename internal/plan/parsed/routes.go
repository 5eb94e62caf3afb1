package parsed

import (
	"cmp"
	"net/netip"
	"slices"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan/iprange"
)

// RoutePolicy returns the range that applies to a VIP, with the pool's default for withdraw. It is empty without BGP.
func RoutePolicy(settings *v1alpha1.BGP, vip netip.Addr) (policy v1alpha1.BGPRange) {
	if settings == nil {
		return policy
	}
	if i := slices.IndexFunc(settings.Ranges, func(r v1alpha1.BGPRange) bool { return iprange.ParseAll(r.Addresses).Contains(vip) }); i >= 0 {
		policy = settings.Ranges[i]
	}
	if policy.Announce != v1alpha1.AnnounceL2 {
		policy.Withdraw = cmp.Or(policy.Withdraw, settings.Withdraw)
	}
	return policy
}

// Withdraws reports whether a VIP has a route that is withdrawn while no server is usable.
func Withdraws(settings *v1alpha1.BGP, vip netip.Addr) bool {
	policy := RoutePolicy(settings, vip)
	return policy.Announce != v1alpha1.AnnounceL2 && policy.Withdraw == v1alpha1.WithdrawWhenUnavailable
}
