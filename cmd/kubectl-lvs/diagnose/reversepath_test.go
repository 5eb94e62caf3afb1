package diagnose

import (
	"net/netip"
	"testing"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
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

func TestStandbysFilterFailsOnlyWithBGP(t *testing.T) {
	for name, c := range map[string]struct {
		usesBGP  bool
		announce v1alpha1.AnnounceBy
		want     Status
	}{"no BGP": {false, "", OK}, "an L2 range": {true, v1alpha1.AnnounceL2, OK}, "BGP": {true, "", Failed}} {
		w := newWorld()
		e := &evidence{state: &w.state, vs: w.vs, pool: w.state.Directors, active: "a", usesBGP: c.usesBGP}
		e.policy.Announce = c.announce
		e.probes = map[cluster.Reporter]telemetry.Probe{directorOn("b"): {ReversePath: telemetry.Filter{Message: "drops"}}}
		if f, reported := e.filteredElsewhere(); !reported || f.status != c.want {
			t.Errorf("%s: got %+v, want %s", name, f, c.want)
		}
	}
}
