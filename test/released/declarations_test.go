package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// declarations lists the exported constants and the JSON fields of a package, one on each line.
func declarations(t *testing.T, dir string) (lines []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			switch spec := node.(type) {
			case *ast.ValueSpec:
				if spec.Names[0].IsExported() && len(spec.Values) == 1 {
					lines = append(lines, spec.Names[0].Name+" = "+types.ExprString(spec.Values[0]))
				}
			case *ast.TypeSpec:
				lines = append(lines, jsonFields(spec)...)
			}
		}
	}
	return lines
}

func jsonFields(spec *ast.TypeSpec) (lines []string) {
	structure, ok := spec.Type.(*ast.StructType)
	if !ok {
		return nil
	}
	for _, field := range structure.Fields.List {
		if field.Tag != nil && len(field.Names) == 1 {
			lines = append(lines, fmt.Sprintf("%s.%s %s %s", spec.Name, field.Names[0], types.ExprString(field.Type), field.Tag.Value))
		}
	}
	return lines
}

func TestAPIDeclarationsRemain(t *testing.T) {
	current := declarations(t, "api/v1alpha1")
	for _, line := range entries(t, "api.txt") {
		if !slices.Contains(current, line) {
			t.Errorf("%s was released and is gone", line)
		}
	}
}

// TestPluginJSONKeysRemain ignores the names in Go, which are not released.
func TestPluginJSONKeysRemain(t *testing.T) {
	for _, entry := range entries(t, "json.txt") {
		dir, keys, _ := strings.Cut(entry, ": ")
		if dir == "internal/live" {
			dir = "internal/telemetry" // The package has been renamed.
		}
		current := strings.Join(declarations(t, dir), "\n")
		for key := range strings.FieldsSeq(keys) {
			if !regexp.MustCompile(`json:"` + key + `[",]`).MatchString(current) {
				t.Errorf("%s no longer has the JSON key %s", dir, key)
			}
		}
	}
}

func TestMakeTargetsRemain(t *testing.T) {
	makefile, err := os.ReadFile(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	for _, target := range entries(t, "targets.txt") {
		if !strings.Contains(string(makefile), "\n"+target+":") {
			t.Errorf("make %s was released and is gone", target)
		}
	}
}
