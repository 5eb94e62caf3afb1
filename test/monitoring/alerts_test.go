//go:build programs

package monitoring

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

const alertsFile = "../../charts/lvs-operator/monitoring/alerts.yaml"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func load[T any](path string) (value T) {
	err := yaml.Unmarshal(must(os.ReadFile(path)), &value)
	return must(value, err)
}

func TestEachFaultFiresOnlyItsAlert(t *testing.T) {
	tree := must(machine.UnpackTree(t.Context(), must(cache.Default()), "prometheus", t.Output()))
	promtool, err := exec.LookPath(filepath.Join(tree, "usr/bin/promtool"))
	if err != nil {
		promtool = "promtool" // The package is installed, so nothing was unpacked.
	}
	series := load[struct {
		Healthy map[string]string
		Faults  map[string]map[string]string
		Cases   map[string]struct {
			Fires  string
			Series map[string]string
		}
	}]("testdata/series.yaml")
	run := func(t *testing.T, fault map[string]string, want ...any) {
		all := maps.Clone(series.Healthy)
		maps.Copy(all, fault)
		var input []any
		for name, values := range all {
			input = append(input, map[string]string{"series": name, "values": values})
		}
		const firing = `count by (alertname) (ALERTS{alertstate="firing"})`
		file := filepath.Join(t.TempDir(), "test.yaml")
		must(0, os.WriteFile(file, must(yaml.Marshal(map[string]any{
			"rule_files": []string{must(filepath.Abs(alertsFile))},
			"tests": []any{map[string]any{"interval": "1m", "input_series": input, "promql_expr_test": []any{
				// A single sample, such as one from the middle of a handover, must not fire anything.
				map[string]any{"expr": firing, "eval_time": "0m"},
				map[string]any{"expr": firing, "eval_time": "15m", "exp_samples": want},
			}}},
		})), 0o600))
		if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput(); err != nil {
			t.Errorf("promtool: %v\n%s", err, out)
		}
	}
	t.Run("healthy", func(t *testing.T) { run(t, nil) })
	type group struct{ Rules []struct{ Alert string } }
	rules := load[struct{ Groups []group }](alertsFile).Groups[0].Rules
	if len(rules) != len(series.Faults) {
		t.Errorf("there are %d alerts and %d faults, want one fault for each", len(rules), len(series.Faults))
	}
	for _, rule := range rules {
		t.Run(rule.Alert, func(t *testing.T) {
			run(t, series.Faults[rule.Alert], once(rule.Alert)...)
		})
	}
	for name, c := range series.Cases {
		t.Run(name, func(t *testing.T) { run(t, c.Series, once(c.Fires)...) })
	}
}

// once returns the samples for one firing instance of an alert, or none for "".
func once(alert string) []any {
	if alert == "" {
		return nil
	}
	return []any{map[string]any{"labels": `{alertname="` + alert + `"}`, "value": 1}}
}
