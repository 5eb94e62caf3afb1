package routetable

import (
	"strings"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/internal/kernel/drift"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop"
	"github.com/lvs-operator/lvs-operator/internal/nftables/racks"
)

// AffectsTunnels reports whether a change may need a repair by TunnelEnd.Prepare.
func AffectsTunnels(c drift.Change) bool {
	switch c.Kind {
	case drift.Table:
		return c.Name == lasthop.TunnelTableName
	case drift.Link:
		return c.Removed && (strings.HasPrefix(c.Name, "tunl") || strings.HasPrefix(c.Name, "ip6tnl"))
	case drift.Address:
		return c.Prefix.Addr() == tunnelAddress
	default:
		return c.Kind == drift.Setting
	}
}

// AffectsReplies reports whether a change may need a repair by Replies.Prepare.
func AffectsReplies(c drift.Change) bool {
	ours := c.RoutingTable >= repliesTable && c.RoutingTable <= repliesTable+netstate.ReplyLinkMask
	return c.Kind == drift.Setting || c.Removed && ours || c.Kind == drift.Rule && c.RoutingTable == unix.RT_TABLE_MAIN
}

// ReportSettings sets sysctl.Tree.OnSet for the following calls of Prepare.
func (e *TunnelEnd) ReportSettings(report func(what string)) { e.sysctls.OnSet = report }

// ReportSettings sets sysctl.Tree.OnSet for the following calls of Prepare.
func (r *Replies) ReportSettings(report func(what string)) { r.sysctls.OnSet = report }

// AffectsDelivery reports whether a change concerns a device, address or route of a Delivery.
func AffectsDelivery(c drift.Change) bool {
	addr := c.Prefix.Addr()
	switch c.Kind {
	case drift.Table:
		return c.Name == racks.TableName
	case drift.Link:
		return c.Name == netstate.OwnPodsLink || c.Name == netstate.OwnPodsEnd
	case drift.Address:
		return addr == ownPodsAddress
	case drift.Neighbor:
		return isOwnPodsGateway(addr)
	case drift.Route:
		// The route of a whole network only rejects packets, and Repair adds it again only if it is missing.
		return netstate.IsDeliveryAddress(addr) && (c.Removed || c.Prefix.IsSingleIP())
	default:
		return false
	}
}
