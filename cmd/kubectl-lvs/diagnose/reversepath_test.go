package diagnose

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func TestReversePathFilter(t *testing.T) {
	pods := telemetry.Filter{Message: "drops", Command: "allow"}
	clients := telemetry.Filter{Message: "drops", Command: "allow", OnlyLocalClients: true}
	for name, tc := range map[string]struct {
		change      func(*world)
		step, cause string
	}{
		"it explains a failed probe": {func(w *world) {
			w.probes["a"].ReversePath = pods
			w.probes["b"].Through = telemetry.Silent
		}, "firewall", v1alpha1.ReasonReversePathFiltered},
		"a standby's pods":   {func(w *world) { w.probes["b"].ReversePath = pods }, "reverse path", v1alpha1.ReasonReversePathFiltered},
		"only local clients": {func(w *world) { w.probes["a"].ReversePath = clients }, "reverse path", v1alpha1.ReasonLocalClientsFiltered},
		"a worse fault comes first": {func(w *world) {
			w.probes["a"].ReversePath = clients
			w.probes["a"].Servers[0].VIP = telemetry.RoutedBack
		}, "VIP on server", CauseVIPMissing},
	} {
		w := newWorld()
		tc.change(w)
		report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
		if err != nil {
			t.Fatal(err)
		}
		path := report.Paths[0]
		if report.Status != Failed || path.Steps[len(path.Steps)-1].Name != tc.step || path.Problem.Cause != tc.cause {
			t.Errorf("%s: got %+v, want %s in the step %q", name, path, tc.cause, tc.step)
		}
	}
}
