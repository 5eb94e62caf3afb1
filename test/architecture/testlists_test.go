package architecture

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

// go test ignores a name that matches nothing, so a renamed scenario would leave CI unnoticed.
func TestListedTestsExist(t *testing.T) {
	checkout := os.DirFS("../..")
	declared := map[string]bool{}
	declaration := regexp.MustCompile(`\nfunc (Test\w+)\(`)
	err := fs.WalkDir(checkout, ".", func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() && (path == "out" || path == ".git") {
			return fs.SkipDir
		}
		if err != nil || !strings.HasSuffix(path, "_test.go") {
			return err
		}
		text, err := fs.ReadFile(checkout, path)
		for _, match := range declaration.FindAllSubmatch(text, -1) {
			declared[string(match[1])] = true
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, list := range []string{"hack/slow-tests.txt", "test/rig/ci.txt"} {
		text, err := fs.ReadFile(checkout, list)
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range regexp.MustCompile(`\bTest\w+`).FindAllString(string(text), -1) {
			if !declared[name] {
				t.Errorf("%s lists %s, which does not exist", list, name)
			}
		}
	}
}
