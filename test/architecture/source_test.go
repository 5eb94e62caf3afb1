package architecture

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/google/go-cmp/cmp"
)

// maxFileLines also applies to tests and tools.
const maxFileLines = 500

// sourceViolations reports the Go files below dirs that are too long, and the packages without a
// comment. It ignores generated files.
func sourceViolations(tree fs.FS, dirs ...string) (violations []string, err error) {
	documented := map[string]bool{}
	check := func(name string, _ fs.DirEntry, err error) error {
		if err != nil || path.Ext(name) != ".go" {
			return err
		}
		source, err := fs.ReadFile(tree, name)
		if err != nil {
			return err
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, source, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil || ast.IsGenerated(file) {
			return err
		}
		if lines := strings.Count(string(source), "\n"); lines > maxFileLines {
			violations = append(violations, fmt.Sprintf("%s has %d lines, the limit is %d", name, lines, maxFileLines))
		}
		if !strings.HasSuffix(name, "_test.go") {
			dir := path.Dir(name)
			documented[dir] = documented[dir] || file.Doc != nil
		}
		return nil
	}
	for _, dir := range dirs {
		if err := fs.WalkDir(tree, dir, check); err != nil {
			return nil, err
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(documented)) {
		if !documented[dir] {
			violations = append(violations, dir+" has no package comment")
		}
	}
	return violations, nil
}

func TestFileLengthsAndPackageComments(t *testing.T) {
	violations, err := sourceViolations(os.DirFS(root), "api", "cmd", "controllers", "internal", "hack", "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, violation := range violations {
		t.Error(violation)
	}
}

func TestSourceViolationsAreDetected(t *testing.T) {
	tree := fstest.MapFS{
		"internal/a/a.go":      {Data: []byte("// Package a.\npackage a\n")},
		"internal/a/b.go":      {Data: []byte("package a\n")},
		"internal/a/a_test.go": {Data: []byte("package a" + strings.Repeat("\n", 501))},
		"internal/b/b.go":      {Data: []byte("package b" + strings.Repeat("\n", 500))},
	}
	got, err := sourceViolations(tree, "internal")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"internal/a/a_test.go has 501 lines, the limit is 500",
		"internal/b has no package comment",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("violations (-want +got):\n%s", diff)
	}
}
