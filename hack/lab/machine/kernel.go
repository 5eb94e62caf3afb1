package machine

import (
	"bufio"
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

// kernelPackage is the metapackage of the newest kernel. The cloud flavor has IPVS and all virtio
// drivers, at a tenth of the size of the full kernel.
const kernelPackage = "linux-image-cloud-amd64"

// Kernel is a Debian kernel that is unpacked but not installed.
type Kernel struct {
	// Release is the output of uname -r in a guest.
	Release string
	// Image is the file to boot.
	Image string
	// Modules is the directory lib/modules/Release, including depmod's output.
	Modules string
}

// Choice names one of the kernels that a guest can boot.
type Choice string

// Kernel choices.
const (
	// Stable is the kernel of this host's Debian release.
	Stable Choice = "stable"
	// New is Debian's newest kernel, which its next release and other distributions will soon have.
	New Choice = "new"
)

// ParseChoice returns the Choice with this name.
func ParseChoice(name string) (Choice, error) {
	if choice := Choice(name); choice == Stable || choice == New {
		return choice, nil
	}
	return "", fmt.Errorf("kernel %q: use %s or %s", name, Stable, New)
}

// DebianKernel returns the Stable kernel, unpacked in the cache. A cached kernel is used without
// consulting apt, so that a lab works offline.
func DebianKernel(ctx context.Context, dir cache.Dir, progress io.Writer) (Kernel, error) {
	return ChosenKernel(ctx, Stable, dir, progress)
}

// ChosenKernel is DebianKernel for any choice.
func ChosenKernel(ctx context.Context, choice Choice, dir cache.Dir, progress io.Writer) (Kernel, error) {
	entry, unpack := "kernel", unpackKernel
	if choice == New {
		entry, unpack = "kernel-new", unpackNewKernel
	}
	root, err := dir.Fill(ctx, entry, func(draft string) error { return unpack(ctx, draft, progress) })
	if err != nil {
		return Kernel{}, fmt.Errorf("getting a kernel for the guests: %w", err)
	}
	images, err := filepath.Glob(filepath.Join(root, "boot", "vmlinuz-*"))
	if err != nil || len(images) == 0 {
		return Kernel{}, fmt.Errorf("no kernel image in %s: remove that directory and try again", root)
	}
	release := strings.TrimPrefix(filepath.Base(images[0]), "vmlinuz-")
	return Kernel{
		Release: release,
		Image:   images[0],
		Modules: filepath.Join(root, "lib", "modules", release),
	}, nil
}

func unpackKernel(ctx context.Context, dir string, progress io.Writer) error {
	if err := updateLists(ctx); err != nil {
		return err
	}
	depends, err := Run(ctx, "", "apt-cache", "depends", "--important", kernelPackage)
	if err != nil {
		return fmt.Errorf("listing the dependencies of %s: %w", kernelPackage, err)
	}
	real, err := imagePackage(depends)
	if err != nil {
		return err
	}
	fmt.Fprintf(progress, "downloading the kernel %s\n", real)
	if err := UnpackPackage(ctx, real, dir); err != nil {
		return err
	}
	return runDepmod(ctx, dir, progress)
}

// imagePackage returns the versioned kernel package from the apt-cache depends output for
// kernelPackage.
func imagePackage(depends string) (string, error) {
	for line := range strings.Lines(depends) {
		name, found := strings.CutPrefix(strings.TrimSpace(line), "Depends: ")
		if found && strings.HasPrefix(name, "linux-image-") {
			return name, nil
		}
	}
	return "", fmt.Errorf("apt offers no package %s", kernelPackage)
}

// runDepmod writes the dependency files of the unpacked modules.
func runDepmod(ctx context.Context, dir string, progress io.Writer) error {
	if err := Install(ctx, progress, Need{"depmod", "kmod"}); err != nil {
		return err
	}
	modules, err := filepath.Glob(filepath.Join(dir, "lib", "modules", "*"))
	if err != nil || len(modules) != 1 {
		return errors.New("the kernel package contains no modules")
	}
	if _, err := Run(ctx, "", "depmod", "-b", dir, filepath.Base(modules[0])); err != nil {
		return fmt.Errorf("running depmod: %w", err)
	}
	return nil
}

// UnpackPackage extracts a Debian package into dir without installing it.
func UnpackPackage(ctx context.Context, name, dir string) error {
	download, err := os.MkdirTemp("", "lvs-lab-deb-")
	if err != nil {
		return fmt.Errorf("downloading %s: %w", name, err)
	}
	defer os.RemoveAll(download)
	if err := apt(ctx, download, "download", name); err != nil {
		return fmt.Errorf("downloading %s: %w", name, err)
	}
	packages, err := filepath.Glob(filepath.Join(download, "*.deb"))
	if err != nil || len(packages) != 1 {
		return fmt.Errorf("apt downloaded no package %s", name)
	}
	if _, err := Run(ctx, "", "dpkg", "-x", packages[0], dir); err != nil {
		return fmt.Errorf("unpacking %s: %w", name, err)
	}
	return nil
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
