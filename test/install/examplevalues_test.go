//go:build install && envtest

package install

import (
	"path/filepath"
	"strings"
	"testing"
)

// The output of kubectl lvs import is a second file, which users pass before or after the example values.
func TestExampleValuesKeepARangeFromElsewhere(t *testing.T) {
	const addresses = "192.0.2.0/28"
	example := "--values=" + filepath.Join(root, "charts/lvs-operator/examples/values.yaml")
	imported := "--values=" + saved(t, "range: ["+addresses+"]")
	for _, arguments := range [][]string{{example, imported}, {imported, example}, {example, "--set=range[0]=" + addresses}} {
		if manifests, err := template(t, arguments...); !strings.Contains(string(manifests), addresses) {
			t.Errorf("%q: the manifests lack the range; error: %v", arguments, err)
		}
	}
}

func TestNotesSayWhetherTheUserMustLabelNodes(t *testing.T) {
	c := newCluster(t)
	c.install(t)
	for selector, want := range map[string]bool{
		"{}": false,
		"{lvs-operator.io/director: null, role: lb}": false,
		"{rack: a}": true,
		"{lvs-operator.io/director: null, role: lb, rack: a}": true,
	} {
		values := saved(t, "range: 192.0.2.0/28\nimage: {tag: dev}\ndirector: {nodeSelector: "+selector+"}")
		_, notes, _ := strings.Cut(c.run(t, "HELM", upgradeCommand("--dry-run=client", "--values", values)...), "\nNOTES:")
		if got := strings.Contains(notes, "kubectl label node"); got != want {
			t.Errorf("%s: the notes ask for labels: %t, want %t:%s", selector, got, want, notes)
		}
	}
}
