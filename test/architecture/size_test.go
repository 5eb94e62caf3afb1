package architecture

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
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

// A type or package beyond these limits does more than one job. Split it into parts that have their
// own state and tests. Moving methods to other files or nesting fields under one lock does not help.
const (
	maxFields       = 18   // Of a struct that has methods.
	maxMethods      = 40   // Of one type, in all files.
	maxPackageLines = 3500 // Without tests.
	maxFileLines    = 500  // Also for tests and tools.
)

// goPackage is the measured size of the non-test files in one directory.
type goPackage struct {
	lines           int
	documented      bool
	fields, methods map[string]int
	// embeds lists the types that each struct embeds, by their directories and names.
	embeds map[string][]typeName
}

type typeName struct{ dir, name string }

// embedded returns the types of this module that a struct in dir embeds.
func embedded(dir string, file *ast.File, s *ast.StructType) (names []typeName) {
	for _, field := range s.Fields.List {
		if len(field.Names) > 0 {
			continue
		}
		text, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(field.Type), "*"), "[")
		pkg, name, imported := strings.Cut(text, ".")
		if !imported {
			names = append(names, typeName{dir, text})
			continue
		}
		for _, spec := range file.Imports {
			from, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module+"/")
			if ours && (path.Base(from) == pkg || spec.Name.String() == pkg) {
				names = append(names, typeName{from, name})
			}
		}
	}
	return names
}

// sizeOf counts the fields and methods of a type, with those that it embeds.
func sizeOf(packages map[string]*goPackage, t typeName) (fields, methods int) {
	p := packages[t.dir]
	fields = p.fields[t.name]
	methods = p.methods[t.name]
	for _, inner := range p.embeds[t.name] {
		innerFields, innerMethods := sizeOf(packages, inner)
		fields += max(innerFields-1, 0) // The embedded type was counted as one field.
		methods += innerMethods
	}
	return fields, methods
}

func (p *goPackage) add(dir string, file *ast.File, lines int) {
	p.lines += lines
	p.documented = p.documented || file.Doc != nil
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.TypeSpec:
			if s, isStruct := n.Type.(*ast.StructType); isStruct {
				p.fields[n.Name.Name] = s.Fields.NumFields()
				p.embeds[n.Name.Name] = embedded(dir, file, s)
			}
		case *ast.FuncDecl:
			if n.Recv != nil {
				p.methods[receiverName(n.Recv.List[0].Type)]++
			}
			return false
		}
		return true
	})
}

func receiverName(expr ast.Expr) string {
	for node := range ast.Preorder(expr) {
		if name, isIdent := node.(*ast.Ident); isIdent {
			return name.Name
		}
	}
	return ""
}

// sizeViolations checks the Go files below dirs. The types in api/ are exempt, because their fields
// are the released API.
func sizeViolations(tree fs.FS, dirs ...string) (violations []string, err error) {
	report := func(subject string, n, limit int, unit string) {
		if n > limit {
			violations = append(violations, fmt.Sprintf("%s has %d %s, the limit is %d", subject, n, unit, limit))
		}
	}
	packages := map[string]*goPackage{}
	measure := func(name string, _ fs.DirEntry, err error) error {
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
		dir, lines := path.Dir(name), strings.Count(string(source), "\n")
		report(name, lines, maxFileLines, "lines")
		if !strings.HasSuffix(name, "_test.go") {
			if packages[dir] == nil {
				packages[dir] = &goPackage{fields: map[string]int{}, methods: map[string]int{}, embeds: map[string][]typeName{}}
			}
			packages[dir].add(dir, file, lines)
		}
		return nil
	}
	for _, dir := range dirs {
		if err := fs.WalkDir(tree, dir, measure); err != nil {
			return nil, err
		}
	}
	for _, dir := range slices.Sorted(maps.Keys(packages)) {
		p := packages[dir]
		if !p.documented {
			violations = append(violations, dir+" has no package comment")
		}
		// Fakes implement large interfaces, and tools are not part of the product.
		if top, _, _ := strings.Cut(dir, "/"); top == "api" || top == "hack" || strings.Contains(dir+"/", "test/") {
			continue
		}
		report(dir, p.lines, maxPackageLines, "lines")
		for _, name := range slices.Sorted(maps.Keys(p.methods)) {
			fields, methods := sizeOf(packages, typeName{dir, name})
			report(dir+"."+name, fields, maxFields, "fields")
			report(dir+"."+name, methods, maxMethods, "methods")
		}
	}
	return violations, nil
}

func TestSizeLimits(t *testing.T) {
	violations, err := sizeViolations(os.DirFS(root), "api", "cmd", "controllers", "internal", "hack", "test")
	if err != nil {
		t.Fatal(err)
	}
	for _, violation := range violations {
		t.Error(violation)
	}
}

func TestSizeViolationsAreDetected(t *testing.T) {
	numbered := func(format string, n int) (text string) {
		for i := range n {
			text += fmt.Sprintf(format, i)
		}
		return text
	}
	tree := fstest.MapFS{
		"internal/a/a.go":      {Data: []byte("// Package a.\npackage a\ntype T struct {\n" + numbered("f%d int\n", 19) + "}\n" + numbered("func (T) a%d() {}\n", 20))},
		"internal/a/b.go":      {Data: []byte("package a\n" + numbered("func (*T) b%d() {}\n", 21))},
		"internal/a/c.go":      {Data: []byte("package a\ntype U struct{ *T; g int }\nfunc (U) c() {}\n")},
		"internal/a/a_test.go": {Data: []byte("package a" + strings.Repeat("\n", 501))},
	}
	for i := range 8 {
		tree[fmt.Sprintf("internal/b/%d.go", i)] = &fstest.MapFile{Data: []byte("package b" + strings.Repeat("\n", 500))}
	}
	got, err := sizeViolations(tree, "internal")
	if err != nil {
		t.Fatal(err)
	}
	want := []string{
		"internal/a/a_test.go has 501 lines, the limit is 500",
		"internal/a.T has 19 fields, the limit is 18",
		"internal/a.T has 41 methods, the limit is 40",
		"internal/a.U has 20 fields, the limit is 18",
		"internal/a.U has 42 methods, the limit is 40",
		"internal/b has no package comment",
		"internal/b has 4000 lines, the limit is 3500",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("violations (-want +got):\n%s", diff)
	}
}
