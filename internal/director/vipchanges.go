package director

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/l2/ethernet"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// The pipeline calls vipChanged when a VIP is programmed or withdrawn, and when its address check or its health checks
// have a new result. A VIP may attract traffic only while it is programmed, so vipChanged updates its announcement and
// its BGP route. The Listener then updates the status of its VirtualServers.
func (d *Director) vipChanged(key netstate.Key) {
	if s := d.current(); s != nil {
		s.vips.Sync(key)
		s.bgpRoutes.Recheck(key)
		s.relay.UpdateVIP(key.Addr)
		s.connSync.UpdateVIP(key)
		s.env.Reevaluate()
	}
	d.cfg.Listener.StatusChanged(key)
}

// pipelineOwner implements pipeline.Director. The pipeline outlives the sessions, so each call uses the current one.
type pipelineOwner struct{ *Director }

func (d pipelineOwner) VIPChanged(key netstate.Key) { d.vipChanged(key) }

func (d pipelineOwner) Repaired(what string) { d.cfg.Listener.Repaired(what) }

func (d pipelineOwner) LinksChanged() { d.recheckNode() }

func (d pipelineOwner) PlansChanged() { d.checkpoints.Changed() }

func (d pipelineOwner) NodeOf(mac ethernet.MAC) string { return d.peers.Snapshot().NodeByMAC(mac) }

func (d pipelineOwner) OwnAddresses() []netip.Addr { return d.Local().Own }

func (d pipelineOwner) PollHandshakes() bool {
	checksPorts := d.Ports.Poll(d.cfg.Network.Handshakes)
	return d.tunnels.Poll(d.cfg.Network.Handshakes) || checksPorts
}

func (d pipelineOwner) PodRefused(node netip.Addr) { d.tunnels.PodRefused(node) }

// serversAt implements tunnels.Config.Servers.
func (d *Director) serversAt(port netip.AddrPort) []netstate.Path { return d.Plans.ServersAt(port) }

// tunneledVIP implements tunnels.Config.VIP.
func (d *Director) tunneledVIP(node, previous netip.Addr) (netip.Addr, bool) {
	if desired, _ := d.Plans.Store.Plan(netstate.Key{Addr: previous}); desired.ChecksTunnel(node) {
		return previous, true
	}
	for _, desired := range d.Plans.Store.Plans() {
		if desired.ChecksTunnel(node) {
			return desired.Key.Addr, true
		}
	}
	return netip.Addr{}, false
}

// tunneledNodeFails implements tunnels.Config.NodeFails.
func (d *Director) tunneledNodeFails(node netip.Addr) bool {
	return d.Plans.Health.Report(plan.TunneledNodeProbe(node)).Status == health.Down
}

// TunnelProven is tunnels.Checker.Proven.
func (d *Director) TunnelProven(node netip.Addr) bool { return d.tunnels.Proven(node) }

func (d pipelineOwner) PeerStatuses(desired plan.Desired) programmer.PeerStatuses {
	if s := d.current(); s != nil {
		return s.health.For(desired)
	}
	return programmer.PeerStatuses{}
}
