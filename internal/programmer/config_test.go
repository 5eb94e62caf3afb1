package programmer

import (
	"log/slog"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/internal/plan/ejection"
)

// healthyServers is a Servers and a Listener. All its checks pass, and it sends the changed keys to a channel, if it has one.
type healthyServers struct{ changed chan netstate.Key }

func (healthyServers) Report(health.Probe) health.Report      { return health.Report{Status: health.Up} }
func (healthyServers) Ejected(netstate.Key) ejection.Set      { return nil }
func (healthyServers) PeerStatuses(plan.Desired) PeerStatuses { return PeerStatuses{} }
func (healthyServers) PodRuns(plan.PodAddress) bool           { return true }
func (healthyServers) Repaired(string)                        {}

func (s healthyServers) VIPChanged(key netstate.Key) {
	if s.changed != nil {
		s.changed <- key
	}
}

func (s healthyServers) newWorker(kernel Kernel, log slog.Handler) *Worker {
	return New(Config{Kernel: kernel, Servers: s, Listener: s, Log: slog.New(log)})
}
