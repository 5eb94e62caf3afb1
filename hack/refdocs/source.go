package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path"
	"strconv"
	"strings"
)

// parsePackages parses the operator's Go files for all platforms, without tests and the plugin, and groups them by directory.
// Parsing takes a fraction of a second, whereas importing the packages would compile the whole operator.
func parsePackages(repository fs.FS) (map[string][]*ast.File, error) {
	packages := map[string][]*ast.File{}
	err := fs.WalkDir(repository, ".", func(name string, file fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(name, "/")
		inOperator := top == "api" || top == "cmd" || top == "controllers" || top == "internal"
		switch {
		case err != nil || name == ".":
			return err
		case file.IsDir() && (!inOperator || name == "cmd/kubectl-lvs" || file.Name() == "testdata"):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go"):
			return nil
		}
		text, err := fs.ReadFile(repository, name)
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), name, text, parser.ParseComments|parser.SkipObjectResolution)
		packages[path.Dir(name)] = append(packages[path.Dir(name)], parsed)
		return err
	})
	return packages, err
}

// literal returns the value of a string literal, or "" for any other node.
func literal(node ast.Node) string {
	if basic, ok := node.(*ast.BasicLit); ok && basic.Kind == token.STRING {
		value, _ := strconv.Unquote(basic.Value) // The parser has checked the syntax.
		return value
	}
	return ""
}

// nameOf returns an identifier without its package or receiver, or "" for any other node.
func nameOf(node ast.Node) string {
	switch node := node.(type) {
	case *ast.Ident:
		return node.Name
	case *ast.SelectorExpr:
		return node.Sel.Name
	}
	return ""
}
