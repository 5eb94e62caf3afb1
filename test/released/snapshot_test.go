package released

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	root     = "../.."
	snapshot = "testdata/0.9.0"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path ...string) []byte {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	must(t, err)
	return text
}

// entries returns the lines of a list in the snapshot, without comments.
func entries(t *testing.T, name string) (found []string) {
	t.Helper()
	for line := range strings.Lines(string(read(t, snapshot, name))) {
		if !strings.HasPrefix(line, "#") {
			found = append(found, strings.TrimSpace(line))
		}
	}
	if len(found) == 0 {
		t.Fatalf("%s is empty", name)
	}
	return found
}
