//go:build install && envtest

package install

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

func TestChartRejectsOutdatedCRDs(t *testing.T) {
	kubeconfig := apiserver.New(t).Kubeconfig(t)
	kubectl := func(arguments ...string) {
		t.Helper()
		if _, err := run(t, "KUBECTL", append(arguments, "--kubeconfig", kubeconfig)...); err != nil {
			t.Fatal(err)
		}
	}
	render := func(arguments ...string) error {
		_, err := template(t, append(arguments, "--set", "image.tag=dev", "--dry-run=server", "--kubeconfig", kubeconfig)...)
		return err
	}
	without := func(definition, field string) []string {
		path := "/spec/versions/0/schema/openAPIV3Schema/properties/" + field
		return []string{"patch", "crd", definition, "--type=json", "--patch", `[{"op":"remove","path":"` + path + `"}]`}
	}
	const remedy = "apply --server-side --force-conflicts -f charts/lvs-operator/crds"
	for _, tc := range []struct {
		outdate []string
		want    string
	}{
		{without("directors.lvs-operator.io", "status/properties/addresses"), "directors.lvs-operator.io is older than the chart's: it lacks .status.addresses."},
		{without("directorpools.lvs-operator.io", "spec/properties/allow/items/properties/serviceSelector"), "it lacks .spec.allow.serviceSelector."},
		{[]string{"delete", "crd", "addressclaims.lvs-operator.io"}, "has no CustomResourceDefinition addressclaims.lvs-operator.io."},
	} {
		kubectl(tc.outdate...)
		if err := render(); err == nil || !strings.Contains(err.Error(), tc.want) || !strings.Contains(err.Error(), remedy) {
			t.Errorf("got %v, want an error with %q and the kubectl command", err, tc.want)
		}
		if err := render("--set", "skipCRDCheck=true"); err != nil {
			t.Errorf("with skipCRDCheck: %v", err)
		}
		kubectl(strings.Fields(strings.Replace(remedy, "charts", filepath.Join(root, "charts"), 1))...)
		if err := render(); err != nil {
			t.Errorf("after running the suggested command: %v", err)
		}
	}

	kubectl("delete", "-f", filepath.Join(root, "charts/lvs-operator/crds"))
	if err := render(); err != nil {
		t.Errorf("a dry run before the first installation: %v", err)
	}
}
