package released

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
)

// TestNamesRemain finds each released name as a string literal of the product. It detects a removal
// or a rename early. TestReleasedMetrics in test/rig compares what the programs export.
func TestNamesRemain(t *testing.T) {
	literals := map[string]bool{}
	for _, directory := range []string{"api", "cmd", "controllers", "internal"} {
		err := filepath.WalkDir(filepath.Join(root, directory), func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
			for node := range ast.Preorder(file) {
				if literal, ok := node.(*ast.BasicLit); ok {
					literals[literal.Value] = true
				}
			}
			return nil
		})
		must(t, err)
	}
	for _, name := range entries(t, "names.txt") {
		if !literals[strconv.Quote(name)] {
			t.Errorf("%q was released and is gone", name)
		}
	}
}
