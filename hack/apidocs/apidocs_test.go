package main

import (
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
)

func reference(t *testing.T) string {
	t.Helper()
	definitions, err := read("../../config/crd")
	if err != nil {
		t.Fatal(err)
	}
	return render(definitions)
}

func TestReferenceIsUpToDate(t *testing.T) {
	got, err := os.ReadFile("../../docs/reference/api.md")
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(reference(t), string(got)); diff != "" {
		t.Errorf("docs/reference/api.md is outdated: run make generate (-want +got):\n%s", diff)
	}
}

func TestReferenceRendersEachSchemaFeature(t *testing.T) {
	text := reference(t)
	for feature, want := range map[string]string{
		"default":           "\n- **`spec.healthChecks[].interval`** (string, default `2s`): ",
		"bounds":            "**`spec.ports[].port`** (integer, 1-65535, required)",
		"enum":              "**`spec.guard`** (`Enabled` or `Disabled`, default `Enabled`)",
		"list":              "**`spec.addresses`** (list of string, 1-16, required)",
		"list element rule": "*must be A:B with numbers",
		"address format":    "Format: [IP address](#ip-address).",
		"rule of a spec":    "\n- *nat requires forwardingMethod NAT.*\n",
		"object rule":       "Rule: metadata.name must equal spec.nodeName.",
		"Kubernetes type":   "**`spec.nodeSelector`** (LabelSelector, required)",
		"order of kinds":    "in each status.\n\n## VirtualServer\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("%s is missing: %s", feature, want)
		}
	}
}

func TestAddressRulesAreStatedOnce(t *testing.T) {
	text := reference(t)
	for _, format := range addressFormats {
		if got := strings.Count(text, "*"+format.firstRule); got != 1 {
			t.Errorf("the rules of the format %q appear %d times, want once", format.name, got)
		}
	}
}

func TestFieldWithAFurtherRuleKeepsItsRules(t *testing.T) {
	out := &page{formatRules: map[string][]string{}}
	address := apiextensionsv1.ValidationRule{Message: "must be a plain IP address"}
	out.rulesOrLink(apiextensionsv1.ValidationRules{address})
	got := out.rulesOrLink(apiextensionsv1.ValidationRules{address, {Message: "is immutable"}})
	if diff := cmp.Diff([]string{"*must be a plain IP address.*", "*is immutable.*"}, got); diff != "" {
		t.Errorf("rules (-want +got):\n%s", diff)
	}
}
