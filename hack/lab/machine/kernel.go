package machine

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
)

// Kernel is a Debian kernel that is unpacked but not installed.
type Kernel struct {
	// Release is the output of uname -r in a guest.
	Release string
	// Image is the file to boot.
	Image string
	// Modules is the directory lib/modules/Release, including depmod's output.
	Modules      string
	Architecture Architecture
}

// ChosenKernel returns a kernel, unpacked in the cache. An empty choice means DefaultChoice. A cached
// kernel is used without consulting apt, so that a lab works offline.
func ChosenKernel(ctx context.Context, choice Choice, dir cache.Dir, progress io.Writer) (Kernel, error) {
	suite, err := cmp.Or(choice, DefaultChoice()).suite()
	if err != nil {
		return Kernel{}, err
	}
	suffix, err := GuestArchitecture().suffix()
	if err != nil {
		return Kernel{}, err
	}
	root, err := dir.Fill(ctx, "kernel-"+suite+suffix, func(draft string) error { return unpackKernel(ctx, suite, draft, progress) })
	if err != nil {
		return Kernel{}, fmt.Errorf("getting a kernel for the guests: %w", err)
	}
	images, err := filepath.Glob(filepath.Join(root, "boot", "vmlinuz-*"))
	if err != nil || len(images) == 0 {
		return Kernel{}, fmt.Errorf("no kernel image in %s: remove that directory and try again", root)
	}
	release := strings.TrimPrefix(filepath.Base(images[0]), "vmlinuz-")
	return Kernel{
		Release:      release,
		Image:        images[0],
		Modules:      filepath.Join(root, "lib", "modules", release),
		Architecture: GuestArchitecture(),
	}, nil
}

// ErrNoModule means that a kernel has no such module. The feature may be built in.
var ErrNoModule = errors.New("there is no module")

// LoadOrder returns the files of the named modules and their dependencies, relative to k.Modules.
// Each file follows its dependencies.
func (k Kernel) LoadOrder(names ...string) ([]string, error) {
	file, err := os.Open(filepath.Join(k.Modules, "modules.dep"))
	if err != nil {
		return nil, fmt.Errorf("reading the modules' dependencies: %w", err)
	}
	defer file.Close()
	dependencies := map[string][]string{}
	paths := map[string]string{}
	for scanner := bufio.NewScanner(file); scanner.Scan(); {
		path, rest, found := strings.Cut(scanner.Text(), ":")
		if !found {
			continue
		}
		dependencies[path] = strings.Fields(rest)
		paths[moduleName(path)] = path
	}
	var order []string
	for _, name := range names {
		path, found := paths[moduleName(name)]
		if !found {
			return nil, fmt.Errorf("kernel %s: %w %s", k.Release, ErrNoModule, name)
		}
		// depmod lists the deepest dependency last.
		for _, needed := range slices.Backward(append([]string{path}, dependencies[path]...)) {
			if !slices.Contains(order, needed) {
				order = append(order, needed)
			}
		}
	}
	return order, nil
}

func moduleName(path string) string {
	name, _, _ := strings.Cut(filepath.Base(path), ".")
	return strings.ReplaceAll(name, "-", "_")
}
