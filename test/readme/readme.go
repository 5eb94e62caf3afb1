// Package readme extracts the commands and examples of README.md, so that tests run them as written.
package readme

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"
)

var (
	// A shell word is single-quoted or has no spaces. The README needs no other quoting.
	shellWord = regexp.MustCompile(`'[^']*'|\S+`)
	yamlBlock = regexp.MustCompile("(?ms)^```yaml\n(.*?)^```")
)

// Command returns the arguments, without the program, of the first indented command that starts
// with prefix. Paths below charts/ and config/ are made absolute.
func Command(t *testing.T, prefix string) []string {
	t.Helper()
	return CommandIn(t, root(), prefix)
}

// CommandIn is Command with the paths of another checkout.
func CommandIn(t *testing.T, checkout, prefix string) []string {
	t.Helper()
	for line := range strings.Lines(strings.ReplaceAll(text(t), "\\\n", " ")) {
		if !strings.HasPrefix(line, "    "+prefix) {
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
		}
		return arguments
	}
	t.Fatalf("README.md has no command %q", prefix)
	return nil
}

// Example returns the object of the first YAML block.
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
