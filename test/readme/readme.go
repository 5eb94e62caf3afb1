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
	// valuesBlock holds chart values, which the reader adds to valuesFile.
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

// CommandIn is Command with the paths of another checkout.
func CommandIn(t *testing.T, checkout, prefix string) []string {
	t.Helper()
	var before strings.Builder
	for line := range strings.Lines(strings.ReplaceAll(text(t), "\\\n", " ")) {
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
	values := []byte(strings.Join(Values(markdown), ""))
	// Helm would silently use only the last of two equal keys.
	if _, err := yaml.YAMLToJSONStrict(values); err != nil || len(values) == 0 {
		t.Fatalf("README.md: the chart values before a command are missing or invalid: %v", err)
	}
	path := filepath.Join(t.TempDir(), valuesFile)
	if err := os.WriteFile(path, values, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// Example returns the object of the first manifest.
func Example(t *testing.T) *unstructured.Unstructured {
	t.Helper()
	block := yamlBlock.FindStringSubmatch(text(t))
	if block == nil {
		t.Fatal("README.md has no YAML block")
	}
	object := &unstructured.Unstructured{}
	if err := yaml.UnmarshalStrict([]byte(block[1]), &object.Object); err != nil {
		t.Fatalf("README.md: %v", err)
	}
	return object
}

func text(t *testing.T) string {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(root(), "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func root() string {
	_, here, _, _ := runtime.Caller(0)
	return filepath.Join(filepath.Dir(here), "../..")
}
