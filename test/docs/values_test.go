package docs

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"sigs.k8s.io/yaml"
)

// valuesInfo is the info string of a fenced block with chart values.
const valuesInfo = "yaml values"

func valuesBlocks(page string) (blocks []string) {
	for _, block := range fencedBlock.FindAllStringSubmatch(page, -1) {
		if block[1] == valuesInfo {
			blocks = append(blocks, block[2])
		}
	}
	return blocks
}

// TestValuesBlocksHoldChartValues checks the top level. test/install passes the blocks to Helm.
func TestValuesBlocksHoldChartValues(t *testing.T) {
	var defaults map[string]any
	if err := yaml.Unmarshal([]byte(read(t, "charts/lvs-operator/values.yaml")), &defaults); err != nil {
		t.Fatal(err)
	}
	for _, page := range files(t, ".", "*.md") {
		for _, block := range valuesBlocks(read(t, page)) {
			var values map[string]any
			if err := yaml.UnmarshalStrict([]byte(block), &values); err != nil || len(values) == 0 {
				t.Errorf("%s has an empty or invalid block of values: %v", page, err)
			}
			for key := range values {
				if _, known := defaults[key]; !known {
					t.Errorf("%s sets %s, which is not a chart value", page, key)
				}
			}
		}
	}
}

func TestOneInstallationIsRecommended(t *testing.T) {
	command := regexp.MustCompile(`(?m)^    (make image|kubectl apply -f config/default/|helm install ).*$`)
	installation := func(page string) []string {
		text := read(t, page)
		blocks := valuesBlocks(text)
		if len(blocks) == 0 {
			t.Fatalf("%s has no chart values", page)
		}
		return append(blocks[:1], command.FindAllString(text, -1)...)
	}
	want := installation("README.md")
	if len(want) != 4 || !strings.Contains(want[0], "flowCache: {enabled: true}") || !strings.HasSuffix(want[3], " --values values.yaml") {
		t.Fatalf("README.md has %q, want values with the flow cache, and three commands", want)
	}
	guide := installation("docs/guides/install.md")
	// The guide's later sections have alternatives.
	if diff := cmp.Diff(want, guide[:min(len(want), len(guide))]); diff != "" {
		t.Errorf("the installations differ (-README.md +install.md):\n%s", diff)
	}
	if !strings.Contains(read(t, "docs/quickstart.md"), "$ "+strings.TrimSpace(want[3])+"\n") {
		t.Errorf("the quick start lacks %q", want[3])
	}
	if got := installation("charts/lvs-operator/README.md")[0]; got != want[0] {
		t.Errorf("the chart's README has the values %q, want %q", got, want[0])
	}
}

// recommendedValues differ from the defaults, which must stay as they were released.
const recommendedValues = `flowCache: {enabled: true}          # Open flows cost less CPU.
services:
  internalClients: Auto             # Pods and nodes use kube-proxy where they can.
  excludedStandby: true             # A control plane node can be the standby. Prepare its firewall.
pool:
  ipvs: {tcpTimeout: 3h}            # Outlasts the 2 hours before a TCP keepalive.
`

func TestOneSetOfValuesIsRecommended(t *testing.T) {
	// The set may be indented, or be a comment.
	set := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(recommendedValues), "\n", `\n[# ]*`))
	for file, want := range map[string]int{
		"README.md":                     1,
		"charts/lvs-operator/README.md": 1,
		"charts/lvs-operator/examples/production-bgp.yaml":  1,
		"charts/lvs-operator/examples/production-l2.yaml":   1,
		"cmd/kubectl-lvs/importer/testdata/kube-vip.golden": 1,
		"docs/guides/from-keepalived.md":                    1,
		"docs/guides/from-metallb.md":                       1,
		"docs/guides/gitops.md":                             2,
		"docs/guides/install.md":                            1,
		"docs/quickstart.md":                                1,
	} {
		if got := len(set.FindAllString(read(t, file), -1)); got != want {
			t.Errorf("%s has these values %d times, want %d:\n%s", file, got, want, recommendedValues)
		}
	}
	checklist := read(t, "docs/guides/production.md")
	advice := read(t, "cmd/kubectl-lvs/preflight/advice.go")
	var values map[string]any
	if err := yaml.UnmarshalStrict([]byte(recommendedValues), &values); err != nil {
		t.Fatal(err)
	}
	for name, value := range flattenValues("", values) {
		if !regexp.MustCompile(name + "` \\| \\[?`" + value + "`").MatchString(checklist) {
			t.Errorf("the checklist does not set %s to %s", name, value)
		}
		if !strings.Contains(advice, name+`", "set it to `+value+",") {
			t.Errorf("kubectl lvs check does not advise %s for %s", value, name)
		}
	}
}

// flattenValues returns the values by their dotted names.
func flattenValues(prefix string, values map[string]any) map[string]string {
	flat := map[string]string{}
	for key, value := range values {
		if nested, isMap := value.(map[string]any); isMap {
			maps.Copy(flat, flattenValues(prefix+key+".", nested))
		} else {
			flat[prefix+key] = fmt.Sprint(value)
		}
	}
	return flat
}

// Applying such a manifest would replace spec.allow, and with it the reader's ranges.
func TestNoExampleOverwritesTheChartsPool(t *testing.T) {
	for _, page := range files(t, ".", "*.md") {
		for _, block := range fencedBlock.FindAllStringSubmatch(read(t, page), -1) {
			for document := range strings.SplitSeq(block[2], "\n---") {
				var object struct {
					Kind     string
					Metadata struct{ Name string }
				}
				if yaml.Unmarshal([]byte(document), &object) == nil && object.Kind == "DirectorPool" && object.Metadata.Name == "default" {
					t.Errorf("%s has a manifest of the DirectorPool default; show a block of %q instead", page, valuesInfo)
				}
			}
		}
	}
}

func TestCheckAdvisesOnTheChecklist(t *testing.T) {
	var advised []string
	item := regexp.MustCompile(`(?m)^\t\t(?:\{|\t)"([\w.\[\]]+)", "`)
	for _, match := range item.FindAllStringSubmatch(read(t, "cmd/kubectl-lvs/preflight/advice.go"), -1) {
		advised = append(advised, match[1])
	}
	// This value leaves no object in the cluster.
	advised = append(advised, "crds.enabled")
	listed := tableKeys(read(t, "docs/guides/production.md"), 1)
	slices.Sort(advised)
	slices.Sort(listed)
	if diff := cmp.Diff(listed, advised); diff != "" {
		t.Errorf("the items differ (-checklist +kubectl lvs check):\n%s", diff)
	}
}
