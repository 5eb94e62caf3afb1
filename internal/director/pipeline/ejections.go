package pipeline

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// NewDetector returns the passive failure detection for the Manager's plans. Call it before the
// first plan. own lists the addresses of the director's node.
func (m *Manager) NewDetector(kernel passive.Kernel, own func() []netip.Addr) *passive.Detector {
	detector := passive.New(passive.Config{
		Kernel: kernel, Enabled: m.Worker.Store.Ejects, Report: m.Health.Report, Probe: passive.Probe, Log: m.cfg.Log,
		Changed: func(server netstate.DestinationKey, _ error) { m.Worker.Enqueue(server.Service.Key) },
		Services: func(to netip.AddrPort) (services []ejection.Service) {
			for _, desired := range m.Worker.Store.PlansTo(to.Addr()) {
				services = append(services, desired.EjectableAt(to, m.healthStatus, own())...)
			}
			return services
		},
	})
	m.Worker.SetEjected(detector.Ejected)
	return detector
}
