package released

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// declarations lists the exported constants, variables, types and functions of a package, and its JSON fields.
func declarations(t *testing.T, dir string) (lines []string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, dir, "*.go"))
	must(t, err)
	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		must(t, err)
		for node := range ast.Preorder(file) {
			switch spec := node.(type) {
			case *ast.ValueSpec:
				if spec.Names[0].IsExported() && len(spec.Values) == 1 {
					lines = append(lines, value(spec))
				}
			case *ast.FuncDecl:
				if spec.Name.IsExported() && !strings.HasPrefix(spec.Name.Name, "DeepCopy") {
					lines = append(lines, function(spec))
				}
			case *ast.TypeSpec:
				if spec.Name.IsExported() {
					lines = append(lines, "type "+spec.Name.Name)
				}
				lines = append(lines, jsonFields(spec)...)
			}
		}
	}
	return lines
}

// value includes only the text of a string, because defaults and limits may change.
func value(spec *ast.ValueSpec) string {
	if literal, ok := spec.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
		return spec.Names[0].Name + " = " + literal.Value
	}
	return spec.Names[0].Name
}

func function(declaration *ast.FuncDecl) string {
	if declaration.Recv == nil {
		return "func " + declaration.Name.Name
	}
	return fmt.Sprintf("func (%s) %s", types.ExprString(declaration.Recv.List[0].Type), declaration.Name)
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

// TestJSONKeysRemain covers the plugin's output and the notifications. It ignores the names in Go, which are not released.
func TestJSONKeysRemain(t *testing.T) {
	for _, entry := range entries(t, "json.txt") {
		dir, keys, _ := strings.Cut(entry, ": ")
		current := strings.Join(declarations(t, dir), "\n")
		for key := range strings.FieldsSeq(keys) {
			if !regexp.MustCompile(`json:"` + key + `[",]`).MatchString(current) {
				t.Errorf("%s no longer has the JSON key %s", dir, key)
			}
		}
	}
}

// TestMakeTargetsRemain covers the targets that the release's README and user guides name.
func TestMakeTargetsRemain(t *testing.T) {
	makefile := string(read(t, root, "Makefile"))
	for _, target := range []string{"build", "demo", "image", "release", "test"} {
		if !strings.Contains(makefile, "\n"+target+":") {
			t.Errorf("make %s was released and is gone", target)
		}
	}
}
