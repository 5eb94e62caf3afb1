package director

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arming"
	"github.com/lvs-operator/lvs-operator/internal/director/evidence/selfcheck"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/report"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/election"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/liveness"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// pendingTimeout is how long a pending election.Decision keeps RolePending true, at most.
const pendingTimeout = 3 * time.Second

var processStart = time.Now()

// Status returns the director's current status, apart from the gateways, which depend on the planner.
func (d *Director) Status() conditions.DirectorOutcome {
	vips, services, destinations, hasCopies := d.Plans.Store.Counts()
	status := conditions.DirectorOutcome{
		Version:      version.Get(),
		BootID:       d.cfg.BootID,
		TotalGroups:  1,
		Counts:       v1alpha1.DirectorCounts{VirtualIPs: int32(vips), Services: int32(services), Destinations: int32(destinations)},
		Waiting:      Waiting{WaitingForPool, "no DirectorPool selects the node"}.failure(),
		Lacking:      report.Lacking(d.Plans.Store.Failures()),
		Occupied:     d.Plans.Addresses.Occupied(),
		API:          conditions.APIUnreachable,
		ControlPlane: d.cfg.ControlPlane.IsValid(),
		Uptime:       time.Since(processStart),
	}
	if s := d.current(); s == nil {
		status.RolePending = d.PoolName() != ""
	} else {
		view := s.env.View()
		s.describeNode(view, &status)
		s.describeNetwork(view, &status)
		s.describeRoles(view, &status)
		if d.needsMarks(view.Host.Facts) {
			status.KubeProxyMode = v1alpha1.KubeProxyIPVS
		}
	}
	if hasCopies {
		status.Answering = conditions.AnsweringAlone
	}
	return status
}

// Gateways returns the gateways of the director's pool.
func (d *Director) Gateways() []netip.Addr {
	if s := d.current(); s != nil {
		return s.env.View().Pool.Gateways
	}
	return nil
}

func (s *session) describeNode(view *state.View, status *conditions.DirectorOutcome) {
	result := s.candidacy.result()
	status.Waiting = result.waiting.failure()
	status.Programmed = result.programmed
	status.Refused = report.Refused(result.rejected)
	status.Failure = report.Failure(view.Host.Err)
	report.AddKernel(status, view.Host.Facts)

	link := view.Primary().Link
	own := s.primaryAddresses(view)
	status.Interface = link.Name
	status.MAC = link.MAC.String()
	status.Addresses = s.ownAddresses(view.Host.Facts)
	status.Address = state.PreferredSource(own)
	status.IPv6Address = state.Source(own, netip.Addr.Is6)
	for _, prefix := range own {
		if addr := prefix.Addr(); addr.Is6() && addr.IsLinkLocalUnicast() {
			status.IPv6Address = cmp.Or(status.IPv6Address, addr)
		}
	}
}

func (s *session) describeNetwork(view *state.View, status *conditions.DirectorOutcome) {
	for _, l := range s.links.all() {
		for _, c := range l.monitor.Conflicts() {
			status.Conflicts = append(status.Conflicts, conditions.Conflict{Addr: c.VIP, MAC: c.MAC.String(), Peer: c.Peer})
		}
	}
	status.Unseen = map[int32]string{}
	for _, unseen := range s.links.unseen() {
		status.Unseen[int32(unseen.Group)] = unseen.Node
	}
	connSync := s.connSync.Status()
	status.SyncAddress = connSync.Source
	status.Interfaces = report.Interfaces(view).WithFilter(s.reversePath.Worst())
	status.Syncing = report.Syncing(connSync, s.peerSet().List)
	status.Routing = report.Routing(s.bgpRoutes.Status(), s.health.Differing())
}

func (s *session) describeRoles(view *state.View, status *conditions.DirectorOutcome) {
	if s.elections.APIReachable() {
		status.API = conditions.APIReachable
	}
	// The node's addresses are still unknown. If all directors restarted and reported none, no node
	// with pods would count as adjacent.
	status.RolePending = errors.Is(view.Host.Err, state.ErrPending)
	for number, g := range view.Groups {
		// A holder that has just restarted or stalled is inactive until it has read its Lease. Reporting that at once
		// would show a failover that has not happened, so the Director keeps its previous status meanwhile.
		pending := !g.PendingSince.IsZero() && time.Since(g.PendingSince) < pendingTimeout
		staleLeader := g.Leader && view.Stale(g, s.env.Clock.Now())
		status.RolePending = status.RolePending || pending || staleLeader
		if g.Leader {
			status.Groups = append(status.Groups, v1alpha1.GroupStatus{Group: int32(number), Epoch: g.Decision.Epoch, Since: report.Time(g.Since)})
		}
	}
	if len(status.Groups) == 0 && status.Routing != nil {
		status.Routing.Awaited = s.readiness.awaited()
	}
	status.Answering = s.answering(view, len(status.Groups) > 0)
	status.Takeover = conditions.Takeover(s.elections.Outlook.Current())
	status.TotalGroups = int32(max(len(view.Groups), 1))
	report.AddTransitions(status, s.elections.Transitions())
}

func (w Waiting) failure() conditions.Failure {
	reasons := map[Wait]string{
		WaitingForPool:      v1alpha1.ReasonNoDirectorPool,
		WaitingForNode:      v1alpha1.ReasonStarting,
		WaitingForLink:      v1alpha1.ReasonLinkDown,
		WaitingForPlan:      v1alpha1.ReasonStarting,
		WaitingForKernel:    v1alpha1.ReasonStarting,
		WaitingForHealth:    v1alpha1.ReasonWaitingForVerdicts,
		WaitingForPeer:      v1alpha1.ReasonPeerKernelAnswers,
		WaitingForPeerGuard: v1alpha1.ReasonUnknownToPeer,
	}
	return conditions.Failure{Reason: reasons[w.For], Message: w.Message}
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
		if view.Stale(g, s.env.Clock.Now()) {
			role.Leader = false
			role.Term = 0
			role.TermSince = time.Time{}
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
	if s != nil && s.env.View().Pool.BGP.RangeOf(vip).NoL2 {
		return d.Role(d.Group(vip)).Leader && d.Plans.Store.MayAnnounce(netstate.Key{Addr: vip})
	}
	return s != nil && s.vips.Advertises(vip)
}

// DeadSince returns when gossip declared a peer dead, or the zero time if the peer is not dead.
func (d *Director) DeadSince(node string) time.Time {
	if s := d.current(); s != nil {
		if m, _ := s.gossip.View().Member(node); m.Liveness.Is(liveness.Dead) {
			return s.env.Clock.ToWall(m.Liveness.DiedAt)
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

// Starting reports whether the director is not a candidate because it has yet to read or program its VIPs.
func (d *Director) Starting() bool {
	s := d.current()
	if s == nil {
		return false
	}
	waiting := s.candidacy.result().waiting.For
	return waiting == WaitingForPlan || waiting == WaitingForKernel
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
		Pool: s.name, Interface: link.Name, Source: state.Source(s.primaryAddresses(view), netip.Addr.Is4),
		Placement: view.Placement, NeedsMarks: d.needsMarks(facts),
		Gateways: slices.DeleteFunc(slices.Clone(facts.Gateways), func(addr netip.Addr) bool { return slices.Contains(view.Pool.Gateways, addr) }),
	}
	for _, prefix := range s.ownAddresses(facts) {
		local.Own = append(local.Own, prefix.Addr())
	}
	return local
}

// ownAddresses returns the node's addresses. They include the API server's VIP if another program has added it.
func (s *session) ownAddresses(facts kernel.Facts) []netip.Prefix {
	own := s.env.WithoutVIPs(facts.Addresses)
	for _, prefix := range facts.Foreign {
		if prefix.Addr() == s.cfg.ControlPlane {
			own = append(own, prefix)
		}
	}
	return own
}

// failStatic returns the state of the rules on all announcement interfaces.
func (s *session) failStatic() arming.Status {
	status := arming.Status{Unavailable: s.cfg.Network.FailStatic == nil}
	for _, l := range s.links.all() {
		status = status.Or(l.armer.Status())
	}
	return status
}

// kernelAnswers reports whether the kernel answers every request for a VIP, by rules or by a copy.
func (s *session) kernelAnswers() bool {
	_, _, _, hasCopies := s.Plans.Store.Counts()
	return hasCopies || s.failStatic().Answers
}

func (s *session) answering(view *state.View, isActive bool) conditions.Answering {
	switch needsCopies := s.failStatic().Unavailable; {
	case s.kernelAnswers():
		return conditions.AnsweringAlone
	case !isActive:
		return conditions.AnsweringStandby
	case needsCopies && view.Host.Facts.AdoptsAddresses():
		return conditions.AnsweringUnsafe
	case needsCopies && view.Pool.BGP.RestrictsL2():
		return conditions.AnsweringRestricted
	default:
		return conditions.AnsweringPeer
	}
}
