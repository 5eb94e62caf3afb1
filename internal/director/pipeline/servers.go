package pipeline

import (
	"errors"
	"maps"
	"net/netip"
	"strings"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
	"github.com/lvs-operator/lvs-operator/internal/programmer"
)

// The weight of a real server depends on its health checks, on passive failure detection, on the results of the active
// director and on its pod. The methods below collect these for the worker, and implement programmer.Servers.

// Report returns the result of a health check.
func (m *Manager) Report(p health.Probe) health.Report { return m.Health.Report(p) }

// Ejected returns the servers of a VIP that are on a silent node, or that passive failure detection has ejected.
func (m *Manager) Ejected(key netstate.Key) ejection.Set {
	set := ejection.Set{}
	for _, node := range *m.silentNodes.Load() {
		desired, _ := m.Store.Plan(key)
		maps.Copy(set, desired.EjectableOn(node))
	}
	maps.Copy(set, m.Detector.Ejected(key))
	return set
}

// SetSilentNodes ejects the servers on some nodes, and lets those on all others return. It reconciles only the VIPs
// that this affects. Calls must not overlap.
func (m *Manager) SetSilentNodes(nodes map[string]ejection.Node) {
	before := *m.silentNodes.Swap(&nodes)
	changed := map[string]ejection.Node{}
	maps.Copy(changed, before)
	for name, node := range nodes {
		changed[name] = node
		if _, known := before[name]; known {
			delete(changed, name)
		}
	}
	for _, node := range changed {
		for _, desired := range m.Store.Plans() {
			if len(desired.EjectableOn(node)) > 0 {
				m.Worker.HealthChanged(desired.Key)
			}
		}
	}
}

// PeerStatuses returns the active director's health results for a plan.
func (m *Manager) PeerStatuses(desired plan.Desired) programmer.PeerStatuses {
	return m.cfg.Director.PeerStatuses(desired)
}

// PodRuns returns false if no pod has this name and address any longer.
func (m *Manager) PodRuns(pod plan.PodAddress) bool { return m.cfg.Cluster.PodRuns(pod) }

func (m *Manager) healthStatus(p health.Probe) health.Status { return m.Health.Report(p).Status }

// healthChanged receives the owner of a check whose result has changed. A VIP that is held back is not in the
// kernel, so only its status changes.
func (m *Manager) healthChanged(owner string) {
	vip, held := strings.CutPrefix(owner, heldPrefix)
	switch addr, err := netip.ParseAddr(vip); {
	case err != nil:
	case held:
		m.cfg.Director.VIPChanged(netstate.Key{Addr: addr})
	default:
		m.Worker.HealthChanged(netstate.Key{Addr: addr})
	}
}

func (m *Manager) newDetector() *passive.Detector {
	return passive.New(passive.Config{
		Kernel: m.cfg.Handshakes, Enabled: m.Store.Ejects, Services: m.ejectableAt, Report: m.Report, Probe: passive.Probe,
		ProbeVIP: m.cfg.ProbeVIP, Drops: m.cfg.Drops, SharedPoll: m.cfg.Director.PollHandshakes, Log: m.cfg.Log,
		Changed: func(server netstate.DestinationKey, cause error) {
			m.Worker.HealthChanged(server.Service.Key)
			if desired, _ := m.Store.Plan(server.Service.Key); errors.Is(cause, passive.ErrReset) {
				m.cfg.Director.PodRefused(desired.Delivered[server].By)
			}
		},
	})
}

// ServersAt returns the paths of the servers in service on a port.
func (m *Manager) ServersAt(port netip.AddrPort) (paths []netstate.Path) {
	// A node behind a router that drops its probes is in service without a check result.
	statusOf := func(p health.Probe) health.Status {
		if m.healthStatus(p) == health.Down {
			return health.Down
		}
		return health.Up
	}
	for _, desired := range m.Store.PlansTo(port.Addr()) {
		for _, server := range desired.Ejectable(port.Port(), statusOf, m.cfg.Director.OwnAddresses()) {
			if server.Path.To == port {
				paths = append(paths, server.Path)
			}
		}
	}
	return paths
}

// ejectableAt returns the services that can eject a server, among those that send packets to an address.
func (m *Manager) ejectableAt(to netip.AddrPort) (services []ejection.Service) {
	for _, desired := range m.Store.PlansTo(to.Addr()) {
		services = append(services, desired.EjectableAt(to, m.healthStatus, m.cfg.Director.OwnAddresses())...)
	}
	return services
}
