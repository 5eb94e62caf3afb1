package agent

import (
	"log/slog"
	"net/netip"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/agent/podegress"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/nftables/lasthop/flows"
	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
)

// calicoBPFLink exists only with Calico's eBPF data plane.
const calicoBPFLink = "bpfin.cali"

// egressNode implements controller.EgressNode.
type egressNode struct {
	*podegress.Monitor

	flows *flows.Reconciler
	// tracker stands between the forwarder and the node's table.
	tracker *podegress.Tracker
}

func newEgressNode(node *repairer, runtime podegress.Runtime, changed wakeup.Signal, log *slog.Logger) egressNode {
	monitor := podegress.NewMonitor(node.hop, changed.Notify, log)
	return egressNode{Monitor: monitor, flows: node.hop.Flows(), tracker: podegress.NewTracker(node, runtime, log)}
}

// ConnectionsOf implements controller.EgressNode.
func (e egressNode) ConnectionsOf(pod netip.Addr) netstate.PodConnections {
	return e.flows.ConnectionsOf(pod)
}

// SetPlan implements controller.EgressNode.
func (e egressNode) SetPlan(plan egress.Node) {
	e.tracker.SetPlan(plan)
	e.Monitor.SetPlan(plan)
}

// Obstacle implements controller.EgressNode.
func (egressNode) Obstacle() string {
	if _, err := netlink.LinkByName(calicoBPFLink); err == nil {
		return "Calico's eBPF data plane can bypass the node's nftables rules; use its iptables or nftables data plane"
	}
	return ""
}
