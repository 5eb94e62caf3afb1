package docs

import (
	"fmt"
	"maps"
	"path"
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

const (
	// exampleValues is the file that users copy.
	exampleValues = "charts/lvs-operator/examples/values.yaml"
	copyCommand   = "cp " + exampleValues + " values.yaml\n"
	checklist     = "docs/guides/production.md"
)

// checklistItem captures the name of a setting, and the value that the checklist gives it.
var checklistItem = regexp.MustCompile("(?m)^- \\*\\*Set `([^`]+)`(?: to `([^`]+)`)?")

func TestOneInstallationIsRecommended(t *testing.T) {
	command := regexp.MustCompile(`(?m)^    (make image|go run \S+/crane@|cp |kubectl apply -f config/default/|helm install ).*$`)
	installation := func(page string) []string {
		text := read(t, page)
		blocks := valuesBlocks(text)
		if len(blocks) == 0 {
			t.Fatalf("%s has no chart values", page)
		}
		return append(blocks[:1], command.FindAllString(text, -1)...)
	}
	want := installation("README.md")
	if len(want) != 6 || !strings.Contains(want[1], " ARCH=") || !strings.HasSuffix(want[5], " --values values.yaml --wait") {
		t.Fatalf("README.md has %q, want values and five commands, of which the first builds one architecture", want)
	}
	edited := slices.Sorted(maps.Keys(parseValues(t, want[0])))
	if diff := cmp.Diff([]string{"image.repository", "image.tag", "range"}, edited); diff != "" {
		t.Errorf("values that README.md sets (-want +got):\n%s", diff)
	}
	guide := installation("docs/guides/install.md")
	// The guide's later sections have alternatives.
	if diff := cmp.Diff(want, guide[:min(len(want), len(guide))]); diff != "" {
		t.Errorf("the installations differ (-README.md +install.md):\n%s", diff)
	}
	if !strings.Contains(read(t, "docs/quickstart.md"), "$ "+strings.TrimSpace(want[5])+"\n") {
		t.Errorf("the quick start lacks %q", want[5])
	}
}

func TestInstallationsCopyTheExampleValues(t *testing.T) {
	for _, page := range []string{
		"README.md", "docs/quickstart.md", "docs/guides/install.md", "docs/guides/from-keepalived.md", "docs/guides/from-metallb.md",
	} {
		if before, _, _ := strings.Cut(read(t, page), "```"+valuesInfo); !strings.Contains(before, copyCommand) {
			t.Errorf("%s lacks %q before its first values", page, copyCommand)
		}
	}
}

// The chart's defaults suit every installation, so the file that users copy recommends nothing.
func TestExampleValuesHaveOnlyImageAndRange(t *testing.T) {
	values := parseValues(t, strings.Replace(read(t, exampleValues), "\n#range:", "\nrange:", 1))
	if diff := cmp.Diff([]string{"image.repository", "image.tag", "range"}, slices.Sorted(maps.Keys(values))); diff != "" {
		t.Errorf("values that %s sets (-want +got):\n%s", exampleValues, diff)
	}
}

func TestExamplesSetNothingThatFewClustersNeed(t *testing.T) {
	for _, example := range files(t, path.Dir(exampleValues), "*.yaml") {
		values := parseValues(t, read(t, example))
		for name, drawback := range map[string]string{
			"flowCache.enabled":            "has never run on a physical interface",
			"pool.election.groups":         "is immutable",
			"director.connectionTableBits": "writes to the host",
		} {
			if _, isSet := values[name]; isSet {
				t.Errorf("%s sets %s, which %s", example, name, drawback)
			}
		}
	}
}

// parseValues returns the values of a YAML text by their dotted names.
func parseValues(t *testing.T, text string) map[string]string {
	t.Helper()
	var values map[string]any
	if err := yaml.UnmarshalStrict([]byte(text), &values); err != nil {
		t.Fatal(err)
	}
	return flattenValues("", values)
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
	var listed []string
	for _, match := range checklistItem.FindAllStringSubmatch(read(t, checklist), -1) {
		listed = append(listed, match[1])
	}
	slices.Sort(advised)
	slices.Sort(listed)
	if diff := cmp.Diff(listed, advised); diff != "" {
		t.Errorf("the items differ (-checklist +kubectl lvs check):\n%s", diff)
	}
}
