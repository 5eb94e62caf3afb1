package pipeline

import (
	"context"
	"log/slog"
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/director/evidence/hosts"
	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// Config configures a Manager.
type Config struct {
	// Node is the name of the director's node.
	Node     string
	Director Director
	Cluster  Cluster
	Kernel   Kernel
	// Handshakes enables passive failure detection. It may be nil.
	Handshakes passive.Kernel
	// ProbeVIP is passive.Config.ProbeVIP.
	ProbeVIP   func(netstate.Path) error
	Checkers   map[health.Type]health.Checker
	HostProbes hosts.Probes
	Drops      health.Drops
	// The Manager passes the remaining fields to its programmer.Worker.
	ServiceTable programmer.ServiceTable
	Urgent       *wakeup.Gate
	Metrics      *programmer.Metrics
	Log          *slog.Logger
}

// Kernel programs VIPs and the routes that they need.
type Kernel interface {
	programmer.Kernel
	RoutesKernel
}

// Director is the rest of the director. Only PollHandshakes may block.
type Director interface {
	programmer.Listener
	// LinksChanged is called when a plan reaches its real servers through other interfaces.
	LinksChanged()
	// PlansChanged is called when a plan has been added, changed or removed.
	PlansChanged()
	// NodeOf returns the node of the director that has a MAC address, or "".
	NodeOf(ethernet.MAC) string
	// OwnAddresses lists the addresses of the director's node, without VIPs.
	OwnAddresses() []netip.Addr
	// PeerStatuses returns the active director's health results for a plan.
	PeerStatuses(plan.Desired) programmer.PeerStatuses
	// PollHandshakes gives another reader its turn with Config.Handshakes, which is not safe for concurrent use.
	// It reports whether that reader needs the kernel to keep recording.
	PollHandshakes() bool
	// PodRefused is called when a server with a closed port is ejected. node is its plan.Delivered.By, if it has one.
	PodRefused(node netip.Addr)
}

// Cluster answers questions about the objects in the API server.
type Cluster interface {
	// ListDesired lists the desired VIPs, bypassing caches. Nothing is removed while it fails.
	ListDesired(context.Context) (map[netstate.Key]struct{}, error)
	// PodRuns returns false if no pod has this name and address any longer. It does not wait for the API server.
	PodRuns(plan.PodAddress) bool
}
