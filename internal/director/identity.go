package director

import (
	"cmp"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/checkpoint"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/plan/topology"
)

// KeepAddresses makes the director use the addresses in its status for as long as its primary interface has them.
// Peers gossip with those addresses, and their networks decide by which address directors know every other node.
// It must not be called concurrently.
func (d *Director) KeepAddresses(status *v1alpha1.DirectorStatus) {
	before := cmp.Or(d.reported.Load(), &checkpoint.OwnAddresses{})
	own := *before
	for _, text := range []string{status.Address, status.IPv6Address} {
		// A family keeps its entry while it has no address, because the address may return with the carrier.
		if addr, _ := netip.ParseAddr(text); addr.Is4() {
			own.IPv4 = addr
		} else if addr.IsGlobalUnicast() {
			own.IPv6 = addr
		}
	}
	if own != *before {
		d.reported.Store(&own)
		d.checkpoints.SaveAddresses(own)
		d.reevaluate()
		d.cfg.Listener.SiteChanged()
	}
}

// primaryAddresses returns the node's own addresses on the primary interface, with those of KeepAddresses first.
func (s *session) primaryAddresses(view *state.View) []netip.Prefix {
	own := cmp.Or(s.reported.Load(), &checkpoint.OwnAddresses{})
	reported := []netip.Prefix{netip.PrefixFrom(own.IPv4, 32), netip.PrefixFrom(own.IPv6, 128)}
	return topology.KeepChoices(s.env.WithoutVIPs(view.Primary().Addresses), reported)
}
