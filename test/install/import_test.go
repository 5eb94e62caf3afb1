//go:build install

package install

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/importertest"
)

// TestImportedValues checks that the chart turns the values of kubectl lvs import into the imported pool.
func TestImportedValues(t *testing.T) {
	testData := filepath.Join(root, "cmd/kubectl-lvs/importer/importertest/testdata")
	examples, err := os.ReadDir(testData)
	if err != nil || len(examples) == 0 {
		t.Fatalf("found no examples: %v", err)
	}
	for _, example := range examples {
		t.Run(example.Name(), func(t *testing.T) {
			result, file := importValues(t, filepath.Join(testData, example.Name()))
			rendered := chart(t, "--values", file, "--set", "image.repository=registry.example/lvs-operator")
			got, want := typed[v1alpha1.DirectorPool](t, rendered, "DirectorPool/default").Spec, result.Pool.Spec
			if result.Chart.ControlPlane.IsValid() {
				last := got.Allow[len(got.Allow)-1]
				if string(last.Addresses[0]) != result.Chart.ControlPlane.String() || last.Nodes.Ports[0].Port != result.Chart.ControlPlanePort {
					t.Errorf("got the last rule %+v, want one for %+v", last, result.Chart)
				}
				got.Allow = got.Allow[:len(got.Allow)-1]
			}
			// The chart also selects the directors' label.
			delete(got.NodeSelector.MatchLabels, "lvs-operator.io/director")
			if len(got.NodeSelector.MatchLabels) == 0 {
				got.NodeSelector.MatchLabels = nil
			}
			// The chart renders the default that the API server would otherwise add.
			if want.IPVS.TCPTimeout.Duration == 0 {
				want.IPVS.TCPTimeout.Duration = 3 * time.Hour
			}
			if diff := cmp.Diff(want, got); diff != "" {
				t.Errorf("(-imported +rendered):\n%s", diff)
			}
			for _, class := range result.Chart.ExtraClasses {
				args := typed[appsv1.Deployment](t, rendered, "Deployment/lvs-operator-manager").Spec.Template.Spec.Containers[0].Args
				if !slices.ContainsFunc(args, func(arg string) bool { return strings.Contains(arg, class) }) {
					t.Errorf("the manager's arguments %q lack %s", args, class)
				}
			}
		})
	}
}

// importValues imports the files of a directory, and writes the values to a file.
func importValues(t *testing.T, dir string) (result importer.Result, file string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, entry := range entries {
		if !entry.IsDir() {
			names = append(names, entry.Name())
		}
	}
	if result, err = importer.Import(names, importertest.Options(os.DirFS(dir))); err != nil {
		t.Fatal(err)
	}
	values, err := result.Values()
	if err != nil {
		t.Fatal(err)
	}
	file = filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(file, values, 0o600); err != nil {
		t.Fatal(err)
	}
	return result, file
}
