package pipeline

import (
	"net/netip"

	"github.com/lvs-operator/lvs-operator/internal/director/portcheck"
	"github.com/lvs-operator/lvs-operator/internal/health/passive"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// Handshakes observes the connections that a director forwards.
type Handshakes interface {
	passive.Kernel
	portcheck.Kernel
}

// NewDetector returns the passive failure detection for the Manager's plans. Call it before the
// first plan. own lists the addresses of the director's node. The Detector also polls Manager.Ports.
func (m *Manager) NewDetector(kernel Handshakes, own func() []netip.Addr) *passive.Detector {
	detector := passive.New(passive.Config{
		Kernel: kernel, Enabled: m.Worker.Store.Ejects, Report: m.Health.Report, Probe: passive.Probe, Log: m.cfg.Log,
		SharedPoll: func() bool { return m.Ports.Poll(kernel) },
		Changed:    func(server netstate.DestinationKey, _ error) { m.Worker.Enqueue(server.Service.Key) },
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
