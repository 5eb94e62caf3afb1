package director

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/internal/director/handoff"
	"github.com/lvs-operator/lvs-operator/internal/director/l2"
	"github.com/lvs-operator/lvs-operator/internal/director/roles"
	"github.com/lvs-operator/lvs-operator/internal/director/routes"
	"github.com/lvs-operator/lvs-operator/internal/director/selfcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// pendingTimeout is how long a pending election.Decision keeps Status.RolePending true, at most.
const pendingTimeout = 3 * time.Second

// Status is a director's report on itself.
type Status struct {
	// Pool is empty if the director is in none.
	Pool string
	// Link is the primary interface. Address is the node's address on it, preferably IPv4.
	// IPv6Address may be link-local.
	Link                 netdev.Link
	Address, IPv6Address netip.Addr
	Facts                kernel.Facts
	// Secondary are the other announcement interfaces.
	Secondary []SecondaryLink
	// Fault is the most serious problem of a secondary network.
	Fault state.Fault
	// Gateways are the pool's gateways.
	Gateways []netip.Addr
	// NeedsMarks is true if IPVS services must use firewall marks on this node.
	NeedsMarks bool
	// Addresses lists the node's addresses on all interfaces, without VIPs.
	Addresses []netip.Prefix
	// Err is why the node cannot forward traffic for any VIP.
	Err error
	// Failures lists the VIPs that the kernel rejects. PersistentFailures lists those that it has rejected for
	// long enough to impair the director.
	Failures, PersistentFailures []programmer.Failure
	Waiting                      Waiting
	// Announcing is true if the director advertises the VIPs of at least one group.
	Announcing bool
	// Active lists the groups for which the election made it active, in order. Groups is the pool's total.
	Active []ActiveGroup
	Groups int
	// RolePending is true while the director is finding out whether it still leads a group.
	RolePending bool
	// Programmed is true once all plans have been in the kernel.
	Programmed bool
	// APIReachable is true if the API server responds for at least one Lease.
	APIReachable bool
	// KernelAnswers is true if the kernel answers ARP and NDP for the VIPs.
	KernelAnswers bool
	// Conflicts lists the announced VIPs for which another host answers too.
	Conflicts []l2.Conflict
	// Occupied lists the new VIPs whose addresses belong to other hosts.
	Occupied []netip.Addr
	// Unseen lists the groups of other directors whose announcements do not arrive.
	Unseen []l2.Unseen
	// Transitions holds the last transition of each group. Last is the latest of them, or nil.
	Transitions []roles.Transition
	Last        *roles.Transition
	Sync        handoff.SyncStatus
	Routes      routes.Status
	// DifferingTables lists the VIPs whose hash tables differ from those of their leader.
	DifferingTables []netip.Addr
	// VIPs, Services and Destinations count the entries in the kernel.
	VIPs, Services, Destinations int
}

// ActiveGroup is a group that the director leads.
type ActiveGroup struct {
	Group int
	Epoch int64
	Since time.Time
}

// SecondaryLink is a secondary interface, with the networks that the pool uses on it.
type SecondaryLink struct {
	Name     string
	MAC      net.HardwareAddr
	Networks netstate.Networks
}

// Status returns the director's current status.
func (d *Director) Status() Status {
	status := Status{
		Waiting:  Waiting{WaitingForPool, "no DirectorPool selects the node"},
		Failures: d.Plans.Worker.Failures(), Occupied: d.Plans.Addresses.Occupied(),
	}
	status.VIPs, status.Services, status.Destinations, status.KernelAnswers = d.Plans.Worker.Counts()
	s := d.current()
	if s == nil {
		status.RolePending = d.PoolName() != ""
		return status
	}
	view, result := s.env.View(), s.candidacy.result()
	status.Pool, status.Sync = s.name, s.connSync.Status()
	status.Waiting, status.Programmed, status.PersistentFailures = result.waiting, result.programmed, result.rejected
	status.Link, status.Facts, status.Err = view.Primary().Link, view.Host.Facts, view.Host.Err
	status.NeedsMarks, status.Addresses = d.needsMarks(status.Facts), s.env.WithoutVIPs(status.Facts.Addresses)
	own := s.env.WithoutVIPs(status.Link.Addresses)
	status.Address, status.IPv6Address = state.PreferredSource(own), state.Source(own, netip.Addr.Is6)
	for _, prefix := range own {
		if addr := prefix.Addr(); addr.Is6() && addr.IsLinkLocalUnicast() {
			status.IPv6Address = cmp.Or(status.IPv6Address, addr)
		}
	}
	for _, l := range s.links.all() {
		status.Conflicts = append(status.Conflicts, l.monitor.Conflicts()...)
	}
	status.Unseen, status.Fault, status.Gateways = s.links.unseen(), view.WorstFault(), view.Pool.Gateways
	for _, name := range view.Placement.Secondary.Links() {
		networks := slices.DeleteFunc(slices.Clone(view.Placement.Secondary), func(n netstate.Network) bool { return n.Link != name })
		status.Secondary = append(status.Secondary, SecondaryLink{Name: name, MAC: view.Link(name).MAC, Networks: networks})
	}
	status.Routes, status.DifferingTables = *s.routes.Status(), s.health.Differing()
	// The node's addresses are still unknown. If all directors restarted and reported none, no node
	// with pods would count as adjacent.
	status.RolePending = errors.Is(view.Host.Err, state.ErrPending)
	s.describeRoles(view, &status)
	return status
}

func (s *session) describeRoles(view *state.View, status *Status) {
	status.Groups, status.APIReachable, status.Transitions = len(view.Groups), s.elections.APIReachable(), s.elections.Transitions()
	for number, g := range view.Groups {
		pending := !g.PendingSince.IsZero() && time.Since(g.PendingSince) < pendingTimeout
		status.RolePending = status.RolePending || pending || g.Leader && s.stale(view, g)
		status.Announcing = status.Announcing || g.Leader
		if g.Leader {
			status.Active = append(status.Active, ActiveGroup{number, g.Decision.Epoch, g.Since})
		}
	}
	for _, t := range status.Transitions {
		if status.Last == nil || status.Last.At.Before(t.At) {
			status.Last = &t
		}
	}
}

// stale reports whether a group's last decision is too old to rely on. After a stall, a reader may
// run before the elector does, and must not see the director as the leader.
func (s *session) stale(view *state.View, g *state.Group) bool {
	return s.env.Clock.Now().Sub(g.Decision.At) >= view.Pool.LeaseDuration()
}

// Roles returns the director's role in each group, or nil without a pool.
func (d *Director) Roles() []state.Role {
	s := d.current()
	if s == nil {
		return nil
	}
	view := s.env.View()
	all := make([]state.Role, len(view.Groups))
	for number, g := range view.Groups {
		role := g.Role
		if s.stale(view, g) {
			role.Leader, role.Term, role.TermSince = false, 0, time.Time{}
		}
		all[number] = role
	}
	return all
}

// Role returns the director's role in a group, or the zero Role if there is no such group.
func (d *Director) Role(group int) state.Role {
	if all := d.Roles(); group < len(all) {
		return all[group]
	}
	return state.Role{}
}

// Group returns the number of a VIP's group.
func (d *Director) Group(vip netip.Addr) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.pool == nil {
		return 0
	}
	return election.GroupOf(vip, d.pool.GroupCount())
}

// Announces reports whether the director leads a VIP's group and has the VIP in its kernel.
func (d *Director) Announces(vip netip.Addr) bool {
	s := d.current()
	return s != nil && s.vips.Advertises(vip)
}

// DeadSince returns when gossip declared a peer dead, or the zero time if the peer is not dead.
func (d *Director) DeadSince(node string) time.Time {
	if s := d.current(); s != nil {
		if m, _ := s.gossip.View().Member(node); m.Dead {
			return s.env.Clock.ToWall(m.DeadAt)
		}
	}
	return time.Time{}
}

// Dropped returns the services of a VIP that the node's firewall drops, by unmarked key.
func (d *Director) Dropped(vip netip.Addr) map[netstate.ServiceKey]selfcheck.Dropped {
	s := d.current()
	if s == nil {
		return nil
	}
	dropped := map[netstate.ServiceKey]selfcheck.Dropped{}
	for service, why := range s.firewall.Dropped() {
		if service.Key.Addr == vip {
			dropped[service] = why
		}
	}
	return dropped
}

// Alive returns an error if the kernel worker is stuck. It does not depend on the API server.
func (d *Director) Alive() error { return d.Plans.Worker.Alive() }

// Ready returns an error unless the director is active, is a candidate, waits only for a peer, or
// belongs to no pool.
func (d *Director) Ready() error {
	status, pool := d.Status(), d.PoolName()
	switch wait := status.Waiting.For; {
	case pool == "" && d.MembershipKnown():
		return nil
	case pool == "":
		return errors.New("it is not known yet which DirectorPool selects the node")
	case status.Pool == "":
		return state.ErrPending
	case status.Err != nil:
		return status.Err
	case status.Announcing || wait == WaitingForNothing || wait == WaitingForPeer || wait == WaitingForPeerGuard:
		return nil
	default:
		return errors.New(status.Waiting.Message)
	}
}

// Local holds the properties of the node that plans depend on.
type Local struct {
	Pool, Interface string
	// Source is the node's IPv4 address on the interface.
	Source    netip.Addr
	Placement *netstate.Placement
	// Own lists the node's addresses without VIPs, and Gateways the next hops of its routes, except
	// the pool's own gateways.
	Own, Gateways []netip.Addr
	// NeedsMarks is true if kube-proxy would delete IPVS services that have no firewall mark.
	NeedsMarks bool
}

// Local returns the zero value until the node and its announcement interface have been inspected.
func (d *Director) Local() Local {
	s := d.current()
	if s == nil {
		return Local{}
	}
	view := s.env.View()
	link, facts := view.Primary(), view.Host.Facts
	if !link.Exists() || facts.Release == "" {
		return Local{}
	}
	local := Local{
		Pool: s.name, Interface: link.Name, Source: state.Source(s.env.WithoutVIPs(link.Addresses), netip.Addr.Is4),
		Placement: view.Placement, NeedsMarks: d.needsMarks(facts),
		Gateways: slices.DeleteFunc(slices.Clone(facts.Gateways), func(addr netip.Addr) bool { return slices.Contains(view.Pool.Gateways, addr) }),
	}
	for _, prefix := range s.env.WithoutVIPs(facts.Addresses) {
		local.Own = append(local.Own, prefix.Addr())
	}
	return local
}
