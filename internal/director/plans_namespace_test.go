package director

import (
	"testing"

	"k8s.io/apimachinery/pkg/types"

	"github.com/lvs-operator/lvs-operator/internal/health"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
	"github.com/lvs-operator/lvs-operator/internal/plan"
)

func TestProbesAreChargedToTheirNamespaceAfterARestart(t *testing.T) {
	service, probe := netstate.ServiceKey{Port: 80}, health.Probe{Target: health.Target{Type: health.TCP, Port: 80}}
	desired := plan.Desired{
		Owners: map[netstate.ServiceKey]types.NamespacedName{service: {Namespace: "shop", Name: "web"}},
		Checks: map[netstate.DestinationKey][]plan.Check{{Service: service}: {{Probe: probe}}},
	}
	if got := probes(recorded(record(desired)))[probe]; got != "shop" {
		t.Errorf("the probe is charged to %q", got)
	}
}
