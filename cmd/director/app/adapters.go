package app

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	directorcontroller "github.com/lvs-operator/lvs-operator/controllers/director"
	"github.com/lvs-operator/lvs-operator/controllers/virtualserver"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/director"
	"github.com/lvs-operator/lvs-operator/internal/director/attract/arppolicy"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/inspect"
	"github.com/lvs-operator/lvs-operator/internal/director/observe/report"
	"github.com/lvs-operator/lvs-operator/internal/director/state"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/kernel"
	"github.com/lvs-operator/lvs-operator/internal/kernel/ipvs"
	"github.com/lvs-operator/lvs-operator/internal/kernel/netdev"
	"github.com/lvs-operator/lvs-operator/internal/kernel/routetable"
	"github.com/lvs-operator/lvs-operator/internal/l2/announce"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/admission"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// member adapts the director to the controllers for membership and the Director's status.
type member struct{ *cluster }

// Join implements directorcontroller.Member.
func (m member) Join(pool v1alpha1.DirectorPool, nodeLabels map[string]string) {
	m.configureNotifications(pool.Spec.Notify)
	settings := poolOf(pool)
	settings.BGP = bgpOf(pool.Spec.BGP, nodeLabels)
	m.director.Join(settings)
}

// Leave implements directorcontroller.Member.
func (m member) Leave(ctx context.Context) error { return m.director.Leave(ctx) }

// PoolName implements directorcontroller.Member.
func (m member) PoolName() string { return m.director.PoolName() }

// NeedsCleanup implements directorcontroller.Member.
func (m member) NeedsCleanup() bool { return m.director.NeedsCleanup() }

// MembershipKnown implements directorcontroller.Member and StatusSource.
func (m member) MembershipKnown() bool { return m.director.MembershipKnown() }

// vipAdapter adapts the director to the controllers for plans, VirtualServer status and liveness.
type vipAdapter struct{ *cluster }

// Program implements virtualserver.Programmer.
func (a vipAdapter) Program(desired plan.Desired) {
	a.plans.Program(desired)
	a.changed.Add(desired.Key)
}

// Remove implements virtualserver.Programmer.
func (a vipAdapter) Remove(key netstate.Key) {
	a.plans.Remove(key)
	a.changed.Add(key)
}

// Keys implements virtualserver.Programmer.
func (a vipAdapter) Keys() []netstate.Key { return a.plans.Keys() }

// Synced implements virtualserver.Programmer.
func (a vipAdapter) Synced(pool string) { a.director.Synced(pool) }

// PoolName implements directorcontroller.ElectionState.
func (a vipAdapter) PoolName() string { return a.director.PoolName() }

// Term implements directorcontroller.ElectionState.
func (a vipAdapter) Term(group int32) (epoch int64, since time.Time) {
	role := a.director.Role(int(group))
	return role.Term, role.TermSince
}

// Holders implements directorcontroller.ElectionState.
func (a vipAdapter) Holders() []directorcontroller.LeaseHolder {
	var holdings []directorcontroller.LeaseHolder
	for _, role := range a.director.Roles() {
		holdings = append(holdings, directorcontroller.LeaseHolder{Node: role.Holder, Epoch: role.Epoch, Since: role.HeldSince})
	}
	return holdings
}

// DeadSince implements directorcontroller.ElectionState.
func (a vipAdapter) DeadSince(node string) time.Time { return a.director.DeadSince(node) }

// Group implements virtualserver.Observed.
func (a vipAdapter) Group(vip netip.Addr) int32 { return int32(a.director.Group(vip)) }

// Active implements virtualserver.Observed.
func (a vipAdapter) Active(group int32) bool { return a.director.Role(int(group)).Leader }

// Plan implements virtualserver.Observed.
func (a vipAdapter) Plan(addr netip.Addr) (plan.Desired, bool) {
	return a.plans.Plan(netstate.Key{Addr: addr})
}

// Report implements virtualserver.Observed.
func (a vipAdapter) Report(probe health.Probe) health.Report {
	return a.plans.Report(probe)
}

// Address implements virtualserver.Observed. For a group that this director does not lead, it names
// the Lease's holder, which has the same plan.
func (a vipAdapter) Address(addr netip.Addr) conditions.Address {
	outcome, _ := a.plans.Outcome(netstate.Key{Addr: addr})
	address := conditions.Address{
		Programmed: outcome.Programmed, Failure: report.Failure(outcome.Err), State: outcome.State,
		Draining: outcome.Draining, Decisions: outcome.Decisions,
		QuorumLost: outcome.QuorumLost, Group: a.Group(addr), Refused: map[netstate.ServiceKey]conditions.Failure{},
	}
	for service, err := range outcome.ServiceErrors {
		address.Refused[service] = report.Failure(err)
	}
	for service, why := range a.director.Dropped(addr) {
		if address.Dropped == nil {
			address.Dropped = map[netstate.ServiceKey]conditions.Failure{}
		}
		address.Dropped[service] = conditions.Failure{
			Reason:  v1alpha1.ReasonDroppedBeforeIPVS,
			Message: fmt.Sprintf("%s on node %s drops client traffic; %s", why.Chain, a.options.node, why.Advice),
		}
	}
	if planner := a.planner.Load(); planner != nil {
		address.FilteredNodes = planner.Shared.FilteredNodes(addr)
	}
	a.nat.Annotate(addr, &address)
	address.Handshakes = a.director.Ports.Failing(addr)
	location := a.director.Locate(addr)
	addLocation(&address, location, a.options.node)
	switch role := a.director.Role(int(address.Group)); {
	case role.Leader && location.Unreachable.Reason != "":
		location.Unreachable.Message = "the active director " + a.options.node + " " + location.Unreachable.Message
		address.Failure = cmp.Or(address.Failure, location.Unreachable)
		address.Unreachable = location.Unreachable
	case a.director.Announces(addr):
		address.Director = a.options.node
	case !role.Leader && role.Holder != a.options.node:
		address.Director = role.Holder
	}
	return address
}

// ServiceOf implements inspect.Director.
func (a vipAdapter) ServiceOf(name types.NamespacedName) string {
	if planner := a.planner.Load(); planner != nil {
		return planner.Shared.ServiceOf(name)
	}
	return ""
}

// Site returns the properties of the node that plans depend on.
func (a vipAdapter) Site() virtualserver.Site {
	local := a.director.Local()
	site := virtualserver.Site{
		Node: a.options.node, Pool: local.Pool, Interface: local.Interface, Source: local.Source, Placement: local.Placement,
		Reserved: map[netip.Addr]string{}, Reach: a.director.RouteCache.Lookup, NeedsMarks: local.NeedsMarks,
		Own: local.Own, Gateways: local.Gateways,
		ControlPlane: admission.ControlPlane{Namespace: a.options.namespace, Address: a.options.controlPlane.Addr()},
	}
	for _, addr := range local.Own {
		site.Reserved[addr] = "an address of node " + site.Node
	}
	for _, addr := range local.Gateways {
		site.Reserved[addr] = "a gateway of node " + site.Node
	}
	for _, addr := range a.apiServer {
		site.Reserved[addr] = "the API server's address"
	}
	return site
}

// scraped adapts the director to the metrics.
type scraped struct {
	*inspect.Inspector

	director *director.Director
}

// Starting implements export.Director.
func (s scraped) Starting() bool { return s.director.Starting() }

// AwaitAnnouncements implements export.Director.
func (s scraped) AwaitAnnouncements(ctx context.Context) { s.director.Urgent.Wait(ctx) }

// hostKernel is the part of director.NodeKernel that kernel.Client implements itself.
type hostKernel interface {
	programmer.Kernel
	Facts(context.Context) (kernel.Facts, error)
	Prepare(context.Context, netstate.Node) error
	Restore(context.Context) error
}

// kernelOf combines a client with its facilities.
func kernelOf(k *kernel.Client) director.NodeKernel {
	return struct {
		hostKernel
		*netdev.Links
		*routetable.Resolver
		*routetable.Delivery
		*kernel.Guard
		*ipvs.Syncer
	}{k, k.Links, k.Routes, k.Delivery, k.Guard, k.Syncer}
}

// announcerFactory returns the constructor of the ARP and NDP announcers.
func announcerFactory(k *kernel.Client) func(announce.Config) (arppolicy.Announcer, error) {
	return func(cfg announce.Config) (arppolicy.Announcer, error) {
		cfg.Neighbors = neighbors{k.Links, cfg.Interface}
		return announce.New(cfg)
	}
}

// neighbors is the kernel's neighbor table for one link.
type neighbors struct {
	links *netdev.Links
	link  string
}

// List implements announce.Neighbors.
func (n neighbors) List(ctx context.Context) map[netip.Addr]ethernet.MAC {
	entries, _ := n.links.Neighbors(ctx, n.link) // Without an entry, an announcement is broadcast.
	macs := make(map[netip.Addr]ethernet.MAC, len(entries))
	for addr, entry := range entries {
		if mac, ok := ethernet.MACFrom(entry); ok {
			macs[addr] = mac
		}
	}
	return macs
}

// addLocation adds the note and the filters of a VIP, and marks its services as unreachable if its interface has failed.
func addLocation(address *conditions.Address, at director.Location, node string) {
	address.Note = at.Note
	address.Filtered = at.Filtered.Services
	address.FilteredEgress = at.Filtered.Egress
	if at.Fault.Kind < state.Silent {
		return
	}
	failure := report.Fault(at.Fault, "node "+node+": ")
	if !address.Programmed && at.Fault.Kind == state.Down {
		address.Failure = cmp.Or(address.Failure, failure)
	}
	address.Dropped = map[netstate.ServiceKey]conditions.Failure{}
	for service := range address.State.Services {
		address.Dropped[service.Unmarked()] = failure
	}
}

// KeepAddresses implements directorcontroller.StatusSource.
func (m member) KeepAddresses(status *v1alpha1.DirectorStatus) { m.director.KeepAddresses(status) }

// Outcome implements directorcontroller.StatusSource.
func (m member) Outcome() conditions.DirectorOutcome {
	outcome := m.director.Status()
	for _, gateway := range m.director.Gateways() {
		outcome.Gateways = append(outcome.Gateways, m.gatewayFailure(gateway))
	}
	return outcome
}

// gatewayFailure returns why a gateway cannot be announced, or the zero Failure.
func (m member) gatewayFailure(gateway netip.Addr) conditions.Failure {
	subject := "gateway " + gateway.String()
	if planner := m.planner.Load(); planner != nil {
		if problem := planner.Shared.GatewayProblem(gateway); problem != "" {
			return conditions.Failure{Reason: v1alpha1.ReasonGatewayUnusable, Message: subject + " " + problem}
		}
	}
	if fault := m.director.Locate(gateway).Fault; fault.Kind >= state.Silent {
		return report.Fault(fault, subject+": ")
	}
	key := netstate.Key{Addr: gateway}
	outcome, _ := m.plans.Outcome(key)
	failure := report.Failure(outcome.Err)
	if failure.Reason == "" && !m.plans.Store.MayAnnounce(key) {
		return conditions.Failure{Reason: v1alpha1.ReasonStarting, Message: subject + " is not programmed yet"}
	}
	return failure
}
