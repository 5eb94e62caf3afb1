// Package state holds what the parts of a director share while it is a member of one pool. Start
// with View, an immutable snapshot of the pool's settings, the roles, the links and the host. Each
// field has one writer, which publishes a new View through Env. Readers take no lock, so no part
// can delay another.
package state

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// ErrPending is Host.Err before the first attempt to prepare the node.
var ErrPending = errors.New("the node has not been prepared yet")

// View is a snapshot of the shared state. A published View must not be modified.
type View struct {
	// Pool is written by package director. Its name and number of groups never change.
	Pool Pool
	// Groups, indexed by number, and Candidacy are written by package roles.
	Groups    []*Group
	Candidacy election.Candidacy
	// OnlyLacksSession is true if Candidacy is impaired for no other reason than roles.Impairments.LacksSession.
	OnlyLacksSession bool
	// Links, Placement and Host are written by package uplink. The first link is the primary, which carries
	// gossip, connection sync and the election's probes.
	Links []Link
	// Placement is never nil, and is replaced only if it differs.
	Placement *netstate.Placement
	Host      Host
	// Faults is written by package director.
	Faults []Fault
}

// Role is this director's role in one group of VIPs.
type Role struct {
	// Leader is true if this director has won the group's election, with the Lease or
	// provisionally. The leader does what only one director may do: it answers ARP and NDP, writes
	// status and publishes health results.
	Leader bool
	// Since is when Leader last changed.
	Since time.Time
	// Term is the epoch in which this director is confirmed to hold the Lease, or 0.
	Term      int64
	TermSince time.Time
	// Holder is the node that the Lease names, or empty if it is vacant or unknown. HeldSince is
	// when this director first saw that holder in that Epoch.
	Holder    string
	Epoch     int64
	HeldSince time.Time
	// Previous is the last other director that held the Lease.
	Previous string
}

// Group is a Role with the decision that led to it.
type Group struct {
	Role
	Decision election.Decision
	// LastHolder is Holder, or the one before while the Lease is vacant. Env.SetGroup maintains it.
	LastHolder string
	// PendingSince is when the decision became pending, or zero if it is not.
	PendingSince time.Time
}

// Link is an announcement interface.
type Link struct {
	// Interface is its name, even while no such interface exists.
	Interface string
	// Link is valid if Observed is true. The zero value then means that the interface is missing.
	netdev.Link
	Observed bool
	// Err is why VIPs cannot be announced on it.
	Err error
}

// Host is the result of preparing the node.
type Host struct {
	Facts kernel.Facts
	// Err is why the node cannot forward traffic for VIPs.
	Err error
	// Guarded is true once the guard matches the current settings and interface.
	Guarded bool
	// Secondary are the secondary interfaces that have been prepared.
	Secondary []string
	// Sloppy is the sloppy mode that this process last set in IPVS, or nil.
	Sloppy *netstate.Sloppy
}

// Placed reports whether Placement reflects the pool's current ranges and gateways.
func (v *View) Placed() bool {
	return slices.Equal(v.Placement.Within, v.Pool.Within) && slices.Equal(v.Placement.Gateways, v.Pool.Gateways)
}

// Routed reports whether a VIP is on none of the node's networks, and clients reach it by BGP alone.
// A router may answer ARP for it by proxy, so an answer does not indicate another owner.
func (v *View) Routed(vip netip.Addr) bool {
	return !v.Pool.BGP.RangeOf(vip).NoBGP && v.Placement.Connected.Of(vip).Link == ""
}

// GroupOf returns the number of a VIP's group.
func (v *View) GroupOf(vip netip.Addr) int { return election.GroupOf(vip, len(v.Groups)) }

// Stale reports whether a group's last decision is too old to rely on. After a stall, a reader may
// run before the elector does, and must not see the director as the leader.
func (v *View) Stale(g *Group, now time.Time) bool {
	return now.Sub(g.Decision.At) >= v.Pool.LeaseDuration()
}

// Any reports whether a group satisfies match.
func (v *View) Any(match func(*Group) bool) bool { return slices.ContainsFunc(v.Groups, match) }

// Primary returns the primary link, or the zero Link before one has been chosen.
func (v *View) Primary() Link {
	if len(v.Links) == 0 {
		return Link{}
	}
	return v.Links[0]
}

// Link returns the link with a name, or the zero Link.
func (v *View) Link(name string) Link {
	if i := slices.IndexFunc(v.Links, func(l Link) bool { return l.Interface == name }); i >= 0 {
		return v.Links[i]
	}
	return Link{}
}

// Source returns the first address of a family that is not link-local. An address without a
// network is the last resort, because programs such as keepalived move those between nodes.
func Source(addresses []netip.Prefix, family func(netip.Addr) bool) netip.Addr {
	var fallback netip.Addr
	for _, prefix := range addresses {
		switch addr := prefix.Addr(); {
		case !family(addr) || addr.IsLinkLocalUnicast():
		case !prefix.IsSingleIP():
			return addr
		case !fallback.IsValid():
			fallback = addr
		}
	}
	return fallback
}

// PreferredSource returns the IPv4 Source if there is one, and otherwise the IPv6 Source.
func PreferredSource(addresses []netip.Prefix) netip.Addr {
	return cmp.Or(Source(addresses, netip.Addr.Is4), Source(addresses, netip.Addr.Is6))
}

// Unfit reports whether the host or the primary link is known to be unusable. One that has not
// been examined yet is not unfit.
func (v *View) Unfit() bool {
	link, err := v.Primary(), v.Host.Err
	return err != nil && !errors.Is(err, ErrPending) || link.Err != nil || link.Observed && (!link.Up || !link.Running)
}
