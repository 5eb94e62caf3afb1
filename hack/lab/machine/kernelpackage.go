package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
)

// kernelPackage returns the metapackage of a suite's kernel. The cloud flavor has IPVS and all virtio
// drivers, at a tenth of the size of the full kernel.
func kernelPackage() string { return "linux-image-cloud-" + string(GuestArchitecture()) }

// unpackKernel downloads the kernel of a Debian suite with private apt sources and lists, so that
// the host's apt never installs anything from that suite.
func unpackKernel(ctx context.Context, suite, dir string, progress io.Writer) error {
	aptDir, err := os.MkdirTemp("", "lvs-lab-apt-")
	if err != nil {
		return fmt.Errorf("creating a directory for apt's lists: %w", err)
	}
	defer os.RemoveAll(aptDir)
	options, err := privateSources(ctx, suite, GuestArchitecture(), aptDir)
	if err != nil {
		return err
	}
	fmt.Fprintln(progress, "finding the kernel of Debian", suite)
	if err := aptGet(ctx, "", append(options, "update")...); err != nil {
		return fmt.Errorf("updating the package lists of %s: %w", suite, err)
	}
	depends, err := Run(ctx, "", "apt-cache", append(options, "depends", "--important", kernelPackage())...)
	if err != nil {
		return fmt.Errorf("listing the dependencies of %s: %w", kernelPackage(), err)
	}
	real, err := imagePackage(depends)
	if err != nil {
		return err
	}
	// Newer kernels ship the image and the modules in separate packages.
	depends, err = Run(ctx, "", "apt-cache", append(options, "depends", "--important", real)...)
	if err != nil {
		return fmt.Errorf("listing the dependencies of %s: %w", real, err)
	}
	packages := []string{real}
	for line := range strings.Lines(depends) {
		name, found := strings.CutPrefix(strings.TrimSpace(line), "Depends: ")
		if found && (strings.HasPrefix(name, "linux-modules-") || strings.HasPrefix(name, "linux-binary-")) {
			packages = append(packages, name)
		}
	}
	fmt.Fprintf(progress, "downloading the kernel %s\n", strings.Join(packages, " "))
	if err := aptGet(ctx, aptDir, append(append(options, "download"), packages...)...); err != nil {
		return fmt.Errorf("downloading %s: %w", real, err)
	}
	files, err := filepath.Glob(filepath.Join(aptDir, "*.deb"))
	if err != nil || len(files) == 0 {
		return fmt.Errorf("apt downloaded no package %s", real)
	}
	for _, file := range files {
		if _, err := Run(ctx, "", "dpkg", "-x", file, dir); err != nil {
			return fmt.Errorf("unpacking %s: %w", file, err)
		}
	}
	if err := arrange(dir); err != nil {
		return err
	}
	if err := decompressModules(ctx, dir, progress); err != nil {
		return err
	}
	return runDepmod(ctx, dir, progress)
}

// privateSources writes a source list for a suite on the host's Debian mirror, and returns the
// options that make apt use only that list.
func privateSources(ctx context.Context, suite string, arch Architecture, dir string) ([]string, error) {
	if err := updateLists(ctx); err != nil {
		return nil, err
	}
	targets, err := Run(ctx, "", "apt-get", "indextargets", "--format", "$(REPO_URI) $(ORIGIN) $(COMPONENT)", "Created-By: Packages")
	if err != nil {
		return nil, fmt.Errorf("listing apt's sources: %w", err)
	}
	archive, err := debianArchive(targets)
	if err != nil {
		return nil, err
	}
	sources, lists := filepath.Join(dir, "sources.list"), filepath.Join(dir, "lists")
	if err := os.MkdirAll(filepath.Join(lists, "partial"), 0o755); err != nil {
		return nil, fmt.Errorf("creating a directory for apt's lists: %w", err)
	}
	if err := os.WriteFile(sources, []byte("deb "+archive+" "+suite+" main\n"), 0o644); err != nil {
		return nil, fmt.Errorf("writing apt's sources: %w", err)
	}
	var options []string
	for _, option := range []string{
		"Dir::Etc::SourceList=" + sources, "Dir::Etc::SourceParts=/dev/null", "Dir::State::Lists=" + lists,
		"Dir::Cache::pkgcache=", "Dir::Cache::srcpkgcache=", "Acquire::Languages=none",
		"APT::Architecture=" + string(arch), "APT::Architectures=" + string(arch),
	} {
		options = append(options, "-o", option)
	}
	return options, nil
}

// debianArchive returns the URI of the Debian mirror. Each line of sources has a URI, an origin and
// a component.
func debianArchive(sources string) (string, error) {
	for line := range strings.Lines(sources) {
		fields := strings.Fields(line)
		if len(fields) == 3 && fields[1] == "Debian" && fields[2] == "main" && !strings.Contains(fields[0], "security") {
			return fields[0], nil
		}
	}
	return "", errors.New("apt has no Debian source; try apt-get update")
}

// arrange moves the image and the modules to the locations that older packages use.
func arrange(dir string) error {
	if present(filepath.Join(dir, "lib", "modules")) {
		return nil
	}
	found, err := filepath.Glob(filepath.Join(dir, "usr", "lib", "modules", "*"))
	if err != nil || len(found) != 1 {
		return errors.New("the kernel packages contain no modules")
	}
	release := filepath.Base(found[0])
	modules, boot := filepath.Join(dir, "lib", "modules"), filepath.Join(dir, "boot")
	if err := errors.Join(os.MkdirAll(modules, 0o755), os.MkdirAll(boot, 0o755)); err != nil {
		return fmt.Errorf("creating the kernel's directories: %w", err)
	}
	if err := os.Rename(found[0], filepath.Join(modules, release)); err != nil {
		return fmt.Errorf("moving the modules: %w", err)
	}
	err = os.Rename(filepath.Join(modules, release, "vmlinuz"), filepath.Join(boot, "vmlinuz-"+release))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("moving the kernel's image: %w", err)
	}
	return nil
}

// decompressModules decompresses the modules, because the guests' loaders support only uncompressed
// ones.
func decompressModules(ctx context.Context, dir string, progress io.Writer) error {
	var packed []string
	err := filepath.WalkDir(filepath.Join(dir, "lib", "modules"), func(path string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(path, ".ko.xz") {
			packed = append(packed, path)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("finding compressed modules: %w", err)
	}
	if len(packed) == 0 {
		return nil
	}
	if err := Install(ctx, progress, Need{"xz", "xz-utils"}); err != nil {
		return err
	}
	if _, err := Run(ctx, "", "xz", append([]string{"-d"}, packed...)...); err != nil {
		return fmt.Errorf("unpacking modules: %w", err)
	}
	return nil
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
	return "", fmt.Errorf("apt offers no package %s", kernelPackage())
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
