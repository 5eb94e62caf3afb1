package preflight

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

// make test-gitops runs the check against Argo CD and the guide's objects.
func TestRisksOfInstallers(t *testing.T) {
	const retry = "{strategy: {name: RetryOnFailure}}"
	for text, want := range map[string]string{
		"{kind: HelmChart}": "set failurePolicy",
		"{kind: HelmChart, spec: {failurePolicy: retry}}":                             "[]",
		"{kind: HelmChartConfig}":                                                     "[]",
		"{kind: HelmChartConfig, spec: {failurePolicy: reinstall}}":                   "set failurePolicy",
		"{kind: HelmRelease, spec: {upgrade: {crds: CreateReplace}}}":                 "remove CreateReplace",
		"{kind: HelmRelease, spec: {upgrade: " + retry + "}}":                         "RetryOnFailure",
		"{kind: HelmRelease, spec: {install: " + retry + ", upgrade: " + retry + "}}": "[]",
	} {
		var installer unstructured.Unstructured
		if err := yaml.Unmarshal([]byte(text), &installer.Object); err != nil {
			t.Fatal(err)
		}
		if got := fmt.Sprint(risksOf(installer)); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %q", text, got, want)
		}
	}
}
