package programmer

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// Config configures a Worker. ServiceTable, Urgent and Metrics may be nil.
type Config struct {
	Kernel   Kernel
	Servers  Servers
	Listener Listener
	// ServiceTable enables Worker.AuditServices.
	ServiceTable ServiceTable
	// Urgent delays audits while it is held.
	Urgent  *wakeup.Gate
	Metrics *Metrics
	Log     *slog.Logger
}

// Kernel is the network namespace that a director programs.
type Kernel interface {
	// Keys lists the VIPs that the operator owns.
	Keys(context.Context) ([]netstate.Key, error)
	// ObserveAll returns the state or an error for each key.
	ObserveAll(context.Context, []netstate.Key) ([]netstate.Observation, []error)
	// ApplyAll performs idempotent operations in order and returns the error of each. It continues
	// after an error, unless the kernel stops responding.
	ApplyAll(context.Context, []netstate.Op) []error
	// Intact reports in constant time whether a service exists. It may also return false if other
	// services are missing.
	Intact(context.Context, netstate.ServiceKey) (bool, error)
	// LacksScheduler loads the module of a scheduler, and reports whether that failed.
	LacksScheduler(ctx context.Context, name string) bool
	// SetTranslation sets the NAT destinations and gateways of all keys.
	SetTranslation(context.Context, netstate.Translation) error
	// SetEgress sets the nodes that get the replies to connections from VIPs, and Egress reads them.
	SetEgress(context.Context, []netstate.EgressReturn) error
	Egress(context.Context) ([]netstate.EgressReturn, error)
	// SetRescheduling determines whether a SYN leaves a destination at weight 0 although its connection entry leads there.
	SetRescheduling(ctx context.Context, enabled bool) error
	// CheckForwarding returns an error if the node does not route the replies of a real server.
	CheckForwarding(context.Context, netip.Addr) error
	// Digests returns a hash of each key's state, without thresholds, scheduler flags and connections.
	Digests(context.Context) (map[netstate.Key]uint64, error)
	// DigestOf returns the hash that Digests would return for a state, or false if it is unpredictable.
	DigestOf(netstate.Key, netstate.State) (uint64, bool)
}

// Servers reports the condition of real servers, which decides their weights. The Worker calls it in every
// reconcile, without locks, so it must not block. When a result changes, its owner must call Worker.HealthChanged.
type Servers interface {
	// Report returns the result of a health check.
	Report(health.Probe) health.Report
	// Ejected returns the servers of a VIP that passive failure detection has ejected.
	Ejected(netstate.Key) ejection.Set
	// PeerStatuses returns the health results of the active director. With a netstate.Ordered scheduler, all directors
	// must build the same hash table, so those results override the local ones.
	PeerStatuses(plan.Desired) PeerStatuses
	// PodRuns returns false if no pod has this name and address any longer.
	PodRuns(plan.PodAddress) bool
}

// Listener learns what a Worker has done. It is called without locks, and must not block.
type Listener interface {
	// VIPChanged is called after each reconcile that changed the Outcome of a VIP.
	VIPChanged(netstate.Key)
	// Repaired describes a change by another program that the Worker has undone.
	Repaired(what string)
}

// ServiceTable reads the IPVS table alone, which costs less than Kernel.Digests. ipvs.Table implements it.
type ServiceTable interface {
	Digests(context.Context) (map[netstate.Key]uint64, error)
}
