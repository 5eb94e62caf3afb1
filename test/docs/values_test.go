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
	// startingValues is the file that users copy. It recommends values that differ from the defaults, which must stay as they were released.
	startingValues = "charts/lvs-operator/examples/values.yaml"
	copyCommand    = "cp " + startingValues + " values.yaml\n"
	checklist      = "docs/guides/production.md"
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

func TestInstallationsCopyTheStartingValues(t *testing.T) {
	for _, page := range []string{
		"README.md", "docs/quickstart.md", "docs/guides/install.md", "docs/guides/from-keepalived.md", "docs/guides/from-metallb.md",
	} {
		if before, _, _ := strings.Cut(read(t, page), "```"+valuesInfo); !strings.Contains(before, copyCommand) {
			t.Errorf("%s lacks %q before its first values", page, copyCommand)
		}
	}
}

// recommendedValues returns the starting values that a user need not edit.
func recommendedValues(t *testing.T) map[string]string {
	t.Helper()
	values := parseValues(t, read(t, startingValues))
	maps.DeleteFunc(values, func(name, _ string) bool { return name == "range" || strings.HasPrefix(name, "image.") })
	if len(values) == 0 {
		t.Fatalf("%s recommends nothing", startingValues)
	}
	return values
}

func TestOneSetOfValuesIsRecommended(t *testing.T) {
	recommended := recommendedValues(t)
	for _, example := range files(t, path.Dir(startingValues), "*.yaml") {
		values := parseValues(t, read(t, example))
		if _, isSet := values["flowCache.enabled"]; isSet {
			t.Errorf("%s sets the flow cache, which has never run on a physical interface", example)
		}
		maps.DeleteFunc(values, func(name, _ string) bool { return recommended[name] == "" })
		if diff := cmp.Diff(recommended, values); diff != "" {
			t.Errorf("the values differ (-%s +%s):\n%s", startingValues, example, diff)
		}
	}
	listed := map[string]string{}
	for _, item := range checklistItem.FindAllStringSubmatch(read(t, checklist), -1) {
		listed[item[1]] = item[2]
	}
	advice := read(t, "cmd/kubectl-lvs/preflight/advice.go")
	for name, value := range recommended {
		if listed[name] != value {
			t.Errorf("the checklist does not set %s to %s", name, value)
		}
		if !strings.Contains(advice, name+`", "set it to `+value+",") {
			t.Errorf("kubectl lvs check does not advise %s for %s", value, name)
		}
	}
}

// A printed copy of the set would not follow a change of the starting values.
func TestNoPagePrintsTheRecommendedValues(t *testing.T) {
	recommended := recommendedValues(t)
	for _, page := range files(t, ".", "*.md", "*.golden") {
		blocks := []string{read(t, page)}
		if path.Ext(page) == ".md" {
			blocks = fencedBlock.FindAllString(blocks[0], -1)
		}
		for _, block := range blocks {
			printed := 0
			for name, value := range recommended {
				if strings.Contains(block, strings.TrimPrefix(path.Ext(name), ".")+": "+value) {
					printed++
				}
			}
			if printed == len(recommended) {
				t.Errorf("%s prints the recommended values; refer to %s instead", page, startingValues)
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
