// Package readme extracts the commands and examples of README.md, so that tests run them as written.
package readme

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

var (
	// A shell word is single-quoted or has no spaces. The README needs no other quoting.
	shellWord = regexp.MustCompile(`'[^']*'|\S+`)
	yamlBlock = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```")
	// valuesBlock holds chart values, which the reader merges into valuesFile.
	valuesBlock = regexp.MustCompile("(?ms)^```yaml values\n(.*?)^```")
)

const valuesFile = "values.yaml"

// Command returns the arguments, without the program, of the first indented command that starts
// with prefix. Paths below charts/ and config/ are made absolute. values.yaml becomes a temporary
// file with the chart values that precede the command.
func Command(t *testing.T, prefix string) []string {
	t.Helper()
	return CommandIn(t, root(), prefix)
}

// CommandIn is Command with the README and the paths of another checkout, whose chart may reject newer values.
func CommandIn(t *testing.T, checkout, prefix string) []string {
	t.Helper()
	var before strings.Builder
	for line := range strings.Lines(strings.ReplaceAll(text(t, checkout), "\\\n", " ")) {
		if !strings.HasPrefix(line, "    "+prefix) {
			before.WriteString(line)
			continue
		}
		arguments := shellWord.FindAllString(line, -1)[1:]
		for i, word := range arguments {
			if !strings.HasPrefix(word, "'") && strings.ContainsAny(word, "\"'$&|;<>*[]{}()#") {
				t.Fatalf("README.md: a shell would interpret %s: put it in single quotes", word)
			}
			arguments[i] = strings.Trim(word, "'")
			if strings.HasPrefix(word, "charts/") || strings.HasPrefix(word, "config/") {
				arguments[i] = filepath.Join(checkout, word)
			}
			if word == valuesFile {
				arguments[i] = saveValues(t, before.String())
			}
		}
		return arguments
	}
	t.Fatalf("README.md has no command %q", prefix)
	return nil
}

// Values returns the blocks of chart values in a Markdown text.
func Values(markdown string) (blocks []string) {
	for _, match := range valuesBlock.FindAllStringSubmatch(markdown, -1) {
		blocks = append(blocks, match[1])
	}
	return blocks
}

// ValuesFile returns the path of the values file in the arguments of a Helm command.
func ValuesFile(t *testing.T, arguments []string) string {
	t.Helper()
	i := slices.IndexFunc(arguments, func(argument string) bool { return filepath.Base(argument) == valuesFile })
	if i < 0 {
		t.Fatalf("README.md: %q has no values file", arguments)
	}
	return arguments[i]
}

func saveValues(t *testing.T, markdown string) string {
	t.Helper()
	blocks := Values(markdown)
	if len(blocks) == 0 {
		t.Fatal("README.md: the chart values before a command are missing")
	}
	path := filepath.Join(t.TempDir(), valuesFile)
	MergeValues(t, path, blocks...)
	return path
}

// MergeValues merges blocks of chart values into a file, which it creates if necessary. Appending them would
// not do, because Helm silently uses only the last of two equal keys.
func MergeValues(t *testing.T, path string, blocks ...string) {
	t.Helper()
	saved, err := os.ReadFile(path)
	if err != nil && !os.IsNotExist(err) {
		t.Fatal(err)
	}
	merged := map[string]any{}
	for _, block := range append([]string{string(saved)}, blocks...) {
		var values map[string]any
		if err := yaml.UnmarshalStrict([]byte(block), &values); err != nil {
			t.Fatalf("invalid chart values: %v\n%s", err, block)
		}
		merge(merged, values)
	}
	content, err := yaml.Marshal(merged)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

func merge(into, from map[string]any) {
	for key, value := range from {
		existing, wasMap := into[key].(map[string]any)
		if added, isMap := value.(map[string]any); wasMap && isMap {
			merge(existing, added)
		} else {
			into[key] = value
		}
	}
}

// Example returns the object of the first manifest.
func Example(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	block := yamlBlock.FindStringSubmatch(text(t, root()))
	if block == nil {
		t.Fatal("README.md has no YAML block")
	}
	object := &unstructured.Unstructured{}
	if err := yaml.UnmarshalStrict([]byte(block[1]), &object.Object); err != nil {
		t.Fatalf("README.md: %v", err)
	}
	return object
}

func text(t *testing.T, checkout string) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(checkout, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func root() string {
	_, here, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(here), "../..")
}
