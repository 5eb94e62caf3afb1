// Package toolchain builds development and test tools from source, at the versions pinned by the
// modules in hack/tools, and caches them. Start with Toolchain.Ensure; tools.go lists the tools.
package toolchain

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// modulePath distinguishes the repository's go.mod from those of the tools.
const modulePath = "github.com/lvs-operator/lvs-operator"

// Toolchain builds tools on demand. It is safe for concurrent use, also by several processes.
type Toolchain struct {
	// Cache stores the built tools.
	Cache cache.Dir
	// Root is the project's checkout.
	Root string
	// Progress receives periodic messages during a build.
	Progress io.Writer
	// AssetsDir is the user's own directory for Assets, or "".
	AssetsDir string
	// Pinned selects the Kubernetes of hack/tools, which is newer than any prebuilt one.
	Pinned bool
}

// New returns a Toolchain with the default cache, for the checkout that contains the working
// directory.
func New(progress io.Writer) (*Toolchain, error) {
	dir, err := cache.Default()
	if err != nil {
		return nil, err
	}
	root, err := findRoot()
	if err != nil {
		return nil, err
	}
	t := &Toolchain{Cache: dir, Root: root, Progress: progress, AssetsDir: os.Getenv("KUBEBUILDER_ASSETS")}
	switch choice := os.Getenv("LVS_KUBERNETES"); choice {
	case "pinned":
		t.Pinned = true
	case "prebuilt", "":
	default:
		return nil, fmt.Errorf("KUBERNETES=%s: use prebuilt or pinned", choice)
	}
	return t, nil
}

func findRoot() (string, error) {
	start, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("finding the checkout: %w", err)
	}
	for dir := start; ; dir = filepath.Dir(dir) {
		content, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(content), "module "+modulePath+"\n") {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", fmt.Errorf("%s is not in a checkout of %s", start, modulePath)
		}
	}
}

// Names lists the programs that Ensure can build.
func Names() []string { return slices.Sorted(maps.Keys(programs())) }

// Ensure returns the path of the named program, and builds it if the pinned version is not cached.
func (t *Toolchain) Ensure(ctx context.Context, name string) (string, error) {
	tool, found := programs()[name]
	if !found {
		return "", fmt.Errorf("unknown tool %q: use one of %s", name, strings.Join(Names(), " "))
	}
	dir, err := t.ensureDir(ctx, tool)
	if err != nil {
		return "", err
	}
	return filepath.Join(dir, name), nil
}

// Built reports whether the pinned version of a program is cached.
func (t *Toolchain) Built(ctx context.Context, name string) (bool, error) {
	tool, found := programs()[name]
	if !found {
		return false, fmt.Errorf("unknown tool %q: use one of %s", name, strings.Join(Names(), " "))
	}
	entry, err := t.entry(ctx, tool)
	if err != nil {
		return false, err
	}
	_, err = os.Stat(t.Cache.Path(entry))
	return err == nil, nil
}

// pinnedAssets is like Assets, but always has the pinned version. The other control plane programs
// appear in the directory once Ensure has built one of them.
func (t *Toolchain) pinnedAssets(ctx context.Context) (string, error) {
	apiserver, err := t.Ensure(ctx, "kube-apiserver")
	if err != nil {
		return "", err
	}
	return filepath.Dir(apiserver), nil
}

// ModuleDir returns the read-only source directory of a Go module that a program is built from.
func (t *Toolchain) ModuleDir(ctx context.Context, program, module string) (string, error) {
	text, err := machine.Run(ctx, t.source(programs()[program]), "go", "mod", "download", "-json", module)
	var downloaded struct{ Dir string }
	if err == nil {
		err = json.Unmarshal([]byte(text), &downloaded)
	}
	if err != nil {
		return "", fmt.Errorf("finding the source of %s: %w", module, err)
	}
	return downloaded.Dir, nil
}

// ensureDir returns a tool's cache directory, and builds the tool if it is missing.
func (t *Toolchain) ensureDir(ctx context.Context, tool tool) (string, error) {
	entry, err := t.entry(ctx, tool)
	if err != nil {
		return "", err
	}
	dir, err := t.Cache.Fill(ctx, entry, func(draft string) error { return t.build(ctx, tool, draft) })
	if err != nil {
		return "", fmt.Errorf("building %s: %w", tool.name, err)
	}
	return dir, nil
}

// entry returns the name of a tool's cache entry. It changes with the tool's module, the Go version
// and the build flags.
func (t *Toolchain) entry(ctx context.Context, tool tool) (string, error) {
	source := t.source(tool)
	ldflags, err := tool.linkerFlags(source)
	if err != nil {
		return "", err
	}
	// Each subdirectory is a program of the module or a package that they share.
	files, err := filepath.Glob(filepath.Join(source, "*", "*.go"))
	if err != nil {
		return "", fmt.Errorf("listing the sources of %s: %w", tool.name, err)
	}
	sources, err := cache.FilesKey(append(files, filepath.Join(source, "go.mod"), filepath.Join(source, "go.sum"))...)
	if err != nil {
		return "", err
	}
	goVersion, err := machine.Run(ctx, source, "go", "env", "GOVERSION")
	if err != nil {
		return "", fmt.Errorf("reading the Go version: %w", err)
	}
	key := cache.Key(append([]string{sources, goVersion, tool.pkg, tool.cgo, ldflags}, tool.flags...)...)
	return "bin/" + tool.name + "-" + key, nil
}

// source returns the directory of a tool's module.
func (t *Toolchain) source(tool tool) string {
	return filepath.Join(t.Root, "hack", "tools", tool.module)
}

func (t *Toolchain) build(ctx context.Context, tool tool, dir string) error {
	ldflags, err := tool.linkerFlags(t.source(tool))
	if err != nil {
		return err
	}
	if err := checkDisk(tool.diskMiB, string(t.Cache), os.TempDir()); err != nil {
		return err
	}
	if err := machine.Install(ctx, t.Progress, tool.needs...); err != nil {
		return err
	}
	fmt.Fprintf(t.Progress, "building %s\n", tool.name)
	started := time.Now()
	verb := []string{"build", "-v"}
	if tool.tests {
		verb = []string{"test", "-c"}
	}
	// All tools and go test use the same flags, so they share Go's build cache. -trimpath would
	// compile everything twice.
	args := slices.Concat(verb, []string{"-buildvcs=false"}, tool.flags,
		[]string{"-ldflags", ldflags, "-o", filepath.Join(dir, tool.name), tool.pkg})
	if err := compile(ctx, t.Progress, tool.name, t.source(tool), tool.cgo, args); err != nil {
		return err
	}
	if err := t.link(ctx, tool, dir); err != nil {
		return err
	}
	fmt.Fprintf(t.Progress, "built %s in %s\n", tool.name, time.Since(started).Round(time.Second))
	return nil
}

// link creates symlinks for a tool's aliases and for those of its sibling.
func (t *Toolchain) link(ctx context.Context, tool tool, dir string) error {
	links := map[string]string{}
	for _, alias := range tool.aliases {
		links[alias] = tool.name
	}
	if sibling, found := programs()[tool.sibling]; found {
		entry, err := t.entry(ctx, sibling)
		if err != nil {
			return err
		}
		for _, alias := range sibling.aliases {
			links[alias] = filepath.Join("..", filepath.Base(entry), alias)
		}
	}
	for name, target := range links {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("linking %s: %w", name, err)
		}
	}
	return nil
}

// checkDisk returns an error if the file system of any directory has less than needMiB free.
func checkDisk(needMiB uint64, dirs ...string) error {
	for _, dir := range dirs {
		free, err := FreeMiB(dir)
		if err != nil {
			return err
		}
		if free < needMiB {
			return fmt.Errorf("not enough disk space: %s has %d MiB free, %d are needed", dir, free, needMiB)
		}
	}
	return nil
}

// FreeMiB returns the free space of the file system that contains dir, or its nearest existing
// parent.
func FreeMiB(dir string) (uint64, error) {
	var stat unix.Statfs_t
	err := unix.Statfs(dir, &stat)
	for errors.Is(err, unix.ENOENT) && dir != filepath.Dir(dir) {
		dir = filepath.Dir(dir)
		err = unix.Statfs(dir, &stat)
	}
	if err != nil {
		return 0, fmt.Errorf("reading the free space of %s: %w", dir, err)
	}
	return stat.Bavail * uint64(stat.Bsize) >> 20, nil
}
