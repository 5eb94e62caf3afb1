// Command typecheck checks packages and their tests for another operating system. go vet would compile all
// dependencies for it, which takes many minutes.
package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"strings"

	"golang.org/x/tools/go/packages"
)

func main() {
	if len(os.Args) < 3 {
		fmt.Fprintln(os.Stderr, "Usage: go run ./hack/typecheck GOOS PACKAGE...")
		os.Exit(2)
	}
	if err := check(os.Args[1], os.Args[2:]); err != nil {
		fmt.Fprintf(os.Stderr, "The packages do not compile for %s:\n%v\n", os.Args[1], err)
		os.Exit(1)
	}
}

// check covers the main module, and only the declarations of other modules.
func check(goos string, patterns []string) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	loaded, err := packages.Load(&packages.Config{
		Mode:  packages.LoadAllSyntax | packages.NeedModule,
		Env:   append(os.Environ(), "GOOS="+goos, "CGO_ENABLED=0"),
		Tests: true,
		ParseFile: func(fset *token.FileSet, name string, source []byte) (*ast.File, error) {
			file, err := parser.ParseFile(fset, name, source, parser.SkipObjectResolution)
			if err == nil && !strings.HasPrefix(name, root) {
				removeBodies(file)
			}
			return file, err
		},
	}, patterns...)
	if err != nil {
		return err
	}
	var problems []error
	for pkg := range packages.Postorder(loaded) {
		isTestMain := strings.HasSuffix(pkg.ID, ".test")
		isOwn := pkg.Module != nil && pkg.Module.Main && !isTestMain
		for _, problem := range pkg.Errors {
			if isOwn || problem.Kind == packages.ListError {
				problems = append(problems, problem)
			}
		}
	}
	return errors.Join(problems...)
}

func removeBodies(file *ast.File) {
	for _, declaration := range file.Decls {
		if function, ok := declaration.(*ast.FuncDecl); ok {
			function.Body = nil
		}
	}
}
