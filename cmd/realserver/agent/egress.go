package agent

import (
	"log/slog"

	"github.com/vishvananda/netlink"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	"github.com/lvs-operator/lvs-operator/internal/plan/egress"
	"github.com/lvs-operator/lvs-operator/internal/platform/logging"
	"github.com/lvs-operator/lvs-operator/internal/realserver/podegress"
)

// calicoBPFLink exists only with Calico's eBPF data plane.
const calicoBPFLink = "bpfin.cali"

// egressNode implements controller.EgressNode.
type egressNode struct {
	*podegress.Monitor
	tracker *podegress.Tracker
}

// addEgress puts a Tracker between the forwarder and the node's table.
func (c *cluster) addEgress(node *repairer, runtime podegress.Runtime) {
	log := slog.New(logging.WithoutRepeats(c.log.Handler()))
	c.egress = egressNode{podegress.NewMonitor(node.hop, c.changed.Notify, log), podegress.NewTracker(node, runtime, log)}
	c.forwarder.LastHop = c.egress.tracker
	c.forwarder.Egress.Node = c.egress
	c.forwarder.Egress.Connections = node.hop.Flows().ConnectionsOf
	metrics.Registry.MustRegister(c.egress.Monitor)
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
