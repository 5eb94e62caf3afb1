package main

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

const (
	ownModule = "github.com/lvs-operator/lvs-operator"
	// standardLibrary is the name of Go's own module, which includes the runtime.
	standardLibrary = "std"
)

// system is an operating system with the programs that a release has for it.
type system struct{ os, packages string }

var systems = []system{{"linux", "./cmd/..."}, {"darwin", "./cmd/kubectl-lvs"}, {"windows", "./cmd/kubectl-lvs"}}

var legalFile = regexp.MustCompile(`^((UN)?LICEN[CS]E|COPYING|NOTICE|[Ll]icen[cs]e(\.(md|txt))?$)`)

// run runs a command in the checkout, with the settings of a release's build.
func (s system) run(ctx context.Context, root string, command ...string) (string, error) {
	return machine.Run(ctx, root, "env", slices.Concat([]string{"CGO_ENABLED=0", "GOWORK=off", "GOOS=" + s.os, "GOARCH=amd64"}, command)...)
}

// modules returns the source directories of the other modules that the programs link, by module path.
func (s system) modules(ctx context.Context, root string) (map[string]string, error) {
	text, err := s.run(ctx, root, "go", "list", "-deps", "-f", "{{with .Module}}{{.Path}} {{.Dir}}{{end}}", s.packages)
	dirs := map[string]string{}
	for line := range strings.Lines(text) {
		if module, dir, found := strings.Cut(strings.TrimSpace(line), " "); found && module != ownModule {
			dirs[module] = dir
		}
	}
	return dirs, err
}

// collect adds the texts for one system. go-licenses finds the license of each linked package, also of
// code that a module has copied from elsewhere, and fails if a license is unknown or forbids redistribution.
func (n notices) collect(ctx context.Context, tools *toolchain.Toolchain, s system) error {
	modules, err := s.modules(ctx, tools.Root)
	if err != nil {
		return err
	}
	goroot, err := s.run(ctx, tools.Root, "go", "env", "GOROOT")
	if err != nil {
		return err
	}
	modules[standardLibrary] = strings.TrimSpace(goroot)
	tool, err := tools.Ensure(ctx, "go-licenses")
	if err != nil {
		return err
	}
	saved, err := os.MkdirTemp("", "lvs-notices-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(saved)
	// Unlike the command report, save contacts no module's web site.
	_, err = s.run(ctx, tools.Root, "GOROOT="+modules[standardLibrary], tool, "save", "--force", "--save_path", saved, "--ignore", ownModule, s.packages)
	if err != nil {
		return err
	}
	if err := n.addSaved(saved, modules); err != nil {
		return err
	}
	// go-licenses omits the standard library, and the second license of a module that has two.
	return n.addTopLevel(modules)
}

// addSaved adds the output of go-licenses, whose directories are import paths.
func (n notices) addSaved(saved string, modules map[string]string) error {
	return fs.WalkDir(os.DirFS(saved), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !legalFile.MatchString(entry.Name()) {
			return err
		}
		for module := path.Dir(name); module != "."; module = path.Dir(module) {
			if _, found := modules[module]; found {
				return n.add(module, filepath.Join(saved, name))
			}
		}
		return fmt.Errorf("%s belongs to no linked module", name)
	})
}

// addTopLevel adds the licenses and notices in the top directory of each module.
func (n notices) addTopLevel(modules map[string]string) error {
	for module, dir := range modules {
		entries, err := os.ReadDir(dir)
		if err != nil {
			return err
		}
		entries = slices.DeleteFunc(entries, func(entry fs.DirEntry) bool { return entry.IsDir() || !legalFile.MatchString(entry.Name()) })
		if len(entries) == 0 {
			return fmt.Errorf("%s has no license in %s", module, dir)
		}
		for _, entry := range entries {
			if err := n.add(module, filepath.Join(dir, entry.Name())); err != nil {
				return err
			}
		}
	}
	return nil
}
