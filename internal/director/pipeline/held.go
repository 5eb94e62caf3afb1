package pipeline

import (
	"maps"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

// heldPrefix precedes the VIP in the owner of the health checks of a plan that is not programmed.
const heldPrefix = "held "

// hold leaves a VIP to another host. API servers are checked meanwhile, because that host may release the address
// only once one of them is known to be ready.
func (m *Manager) hold(desired plan.Desired) {
	checked := probes(desired)
	maps.DeleteFunc(checked, func(probe health.Probe, _ string) bool { return probe.Target.Type != health.APIServer })
	m.Health.SetForNamespaces(heldPrefix+desired.Key.String(), checked)
	if len(desired.Holders) > 0 {
		m.withdraw(desired.Key)
	}
}

func (m *Manager) stopHeldChecks(key netstate.Key) { m.Health.SetFor(heldPrefix+key.String(), nil) }
