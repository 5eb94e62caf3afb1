// Package readme extracts the commands and examples of README.md and of the guide to a first VirtualServer, so that
// tests run them as written.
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
	// copyCommand creates valuesFile. Earlier READMEs have none, and print all values instead.
	copyCommand = regexp.MustCompile(`(?m)^    cp (\S+) ` + regexp.QuoteMeta(valuesFile) + `$`)
)

const (
	valuesFile = "values.yaml"
	readmePage = "README.md"
	// examplePage continues from the README's installation.
	examplePage = "docs/guides/virtual-servers.md"
)

// Command returns the arguments, without the program, of the README's first indented command that starts
// with prefix. Paths below charts/ and config/ are made absolute. values.yaml becomes a temporary
// copy of the file that the README copies, merged with the chart values that precede the command.
func Command(t *testing.T, prefix string) []string {
	t.Helper()
	return CommandIn(t, root(), prefix)
}

// CommandIn is Command with the README and the paths of another checkout, whose chart may reject newer values.
func CommandIn(t *testing.T, checkout, prefix string) []string {
	t.Helper()
	return command(t, checkout, prefix, readmePage)
}

// AllowExample returns the arguments of the Helm command that lets the README's installation accept the Example.
func AllowExample(t *testing.T) []string {
	t.Helper()
	return command(t, root(), "helm upgrade", readmePage, examplePage)
}

// command reads the pages in their order, as one text.
func command(t *testing.T, checkout, prefix string, pages ...string) []string {
	t.Helper()
	var before strings.Builder
	for line := range strings.Lines(strings.ReplaceAll(text(t, checkout, pages...), "\\\n", " ")) {
		if !strings.HasPrefix(line, "    "+prefix) {
			before.WriteString(line)
			continue
		}
		arguments := shellWord.FindAllString(line, -1)[1:]
		for i, word := range arguments {
			if !strings.HasPrefix(word, "'") && strings.ContainsAny(word, "\"'$&|;<>*[]{}()#") {
				t.Fatalf("%s: a shell would interpret %s: put it in single quotes", pages, word)
			}
			arguments[i] = strings.Trim(word, "'")
			if strings.HasPrefix(word, "charts/") || strings.HasPrefix(word, "config/") {
				arguments[i] = filepath.Join(checkout, word)
			}
			if word == valuesFile {
				arguments[i] = saveValues(t, checkout, before.String())
			}
		}
		return arguments
	}
	t.Fatalf("found no command %q in %s", prefix, pages)
	return nil
}

// Values returns the blocks of chart values in a Markdown text.
func Values(markdown string) (blocks []string) {
	for _, match := range valuesBlock.FindAllStringSubmatch(markdown, -1) {
		blocks = append(blocks, WithRegistry(match[1]))
	}
	return blocks
}

// WithRegistry replaces the placeholder that the chart refuses, as the reader must.
func WithRegistry(values string) string {
	return strings.ReplaceAll(values, "REGISTRY/", "registry.example/")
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

func saveValues(t *testing.T, checkout, markdown string) string {
	t.Helper()
	blocks := Values(markdown)
	if len(blocks) == 0 {
		t.Fatal("README.md: the chart values before a command are missing")
	}
	copied := ""
	if match := copyCommand.FindStringSubmatch(markdown); match != nil {
		copied = text(t, checkout, match[1])
	}
	path := filepath.Join(t.TempDir(), valuesFile)
	if err := os.WriteFile(path, []byte(copied), 0o600); err != nil {
		t.Fatal(err)
	}
	MergeValues(t, path, blocks...)
	return path
}

// MergeValues merges blocks of chart values into a file, which a page must have told the reader to create. Appending
// them would not do, because Helm silently uses only the last of two equal keys.
func MergeValues(t *testing.T, path string, blocks ...string) {
	t.Helper()
	saved, err := os.ReadFile(path)
	if err != nil {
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

// Example returns the guide's first VirtualServer.
func Example(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	block := yamlBlock.FindStringSubmatch(text(t, root(), examplePage))
	if block == nil {
		t.Fatalf("%s has no YAML block", examplePage)
	}
	object := &unstructured.Unstructured{}
	if err := yaml.UnmarshalStrict([]byte(block[1]), &object.Object); err != nil {
		t.Fatalf("%s: %v", examplePage, err)
	}
	return object
}

// text returns the concatenated files of a checkout.
func text(t *testing.T, checkout string, names ...string) string {
	t.Helper()
	var all []byte
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(checkout, name))
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, content...)
	}
	return string(all)
}

func root() string {
	_, here, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(here), "../..")
}
