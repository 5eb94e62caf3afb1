package agent

import (
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/health"
)

func TestOnlyStartupProbesArePresumedUp(t *testing.T) {
	early, late := health.Probe{Target: health.Target{Port: 1}}, health.Probe{Target: health.Target{Port: 2}}
	var checks podChecks
	checks.update(&fakeHealth{}, map[health.Probe]string{early: "shop"}, false)
	checks.update(&fakeHealth{}, map[health.Probe]string{early: "shop", late: "shop"}, true)
	for name, test := range map[string]struct {
		probe  health.Probe
		report health.Report
		want   health.Status
	}{
		"startup probe without a result": {early, health.Report{}, health.Up},
		"startup probe after a failure":  {early, health.Report{LastError: "connection refused"}, health.Unknown},
		"later probe without a result":   {late, health.Report{}, health.Unknown},
	} {
		if got := checks.status(test.probe, test.report); got != test.want {
			t.Errorf("%s: status() = %v, want %v", name, got, test.want)
		}
	}
}
