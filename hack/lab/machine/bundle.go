package machine

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
)

// Bundle is a directory with a Debian program, its libraries and their loader.
type Bundle struct {
	Dir string

	program string
}

// Command returns the command that runs the program when the directory is located at the given
// path. It uses the bundle's own loader and libraries.
func (b Bundle) Command(at string) []string { return BundleCommand(at, b.program) }

// BundleCommand is Bundle.Command for a process that has only a copy of the directory.
func BundleCommand(at, program string) []string {
	return []string{filepath.Join(at, loader), "--library-path", at, filepath.Join(at, program)}
}

// UnpackProgram returns a cached Bundle for a program of a Debian package. It does not install the
// package, which might start a service. If the package is already installed, it uses those files.
// siblings name further programs of the same directory, and must not vary for a package.
func UnpackProgram(ctx context.Context, dir cache.Dir, name, program string, progress io.Writer, siblings ...string) (Bundle, error) {
	root, err := dir.Fill(ctx, "program/"+name, func(draft string) error {
		fmt.Fprintf(progress, "downloading %s\n", name)
		return bundle(ctx, name, program, draft, siblings)
	})
	if err != nil {
		return Bundle{}, fmt.Errorf("getting %s: %w", name, err)
	}
	return Bundle{Dir: root, program: filepath.Base(program)}, nil
}

// UnpackTree returns a cached directory with the files of a Debian package and of its dependencies
// that this host lacks. It installs nothing.
func UnpackTree(ctx context.Context, dir cache.Dir, name string, progress io.Writer) (string, error) {
	root, err := dir.Fill(ctx, "tree/"+name, func(draft string) error {
		fmt.Fprintf(progress, "downloading %s\n", name)
		return unpackWithDependencies(ctx, name, draft)
	})
	if err != nil {
		return "", fmt.Errorf("getting %s: %w", name, err)
	}
	return root, nil
}

const (
	loader       = "ld-linux-x86-64.so.2"
	multiarchDir = "x86_64-linux-gnu"
)

func bundle(ctx context.Context, name, program, draft string, siblings []string) error {
	tree, err := os.MkdirTemp("", "lvs-lab-program-")
	if err != nil {
		return fmt.Errorf("unpacking %s: %w", name, err)
	}
	defer os.RemoveAll(tree)
	if err := unpackWithDependencies(ctx, name, tree); err != nil {
		return err
	}
	file := filepath.Join(tree, program)
	if !present(file) {
		file = filepath.Join(tree, "usr", program) // Since Debian 13, packages have no /bin or /sbin.
	}
	if !present(file) {
		file = program // The package is installed, so nothing was downloaded.
	}
	path := filepath.Join(tree, "lib", multiarchDir) + ":" + filepath.Join(tree, "usr/lib", multiarchDir)
	path += ":" + filepath.Join(tree, "usr/lib", multiarchDir, name)
	for _, base := range append(siblings, filepath.Base(file)) {
		if err := copyWithLibraries(ctx, filepath.Join(filepath.Dir(file), base), path, draft); err != nil {
			return err
		}
	}
	return nil
}

func copyWithLibraries(ctx context.Context, program, libraryPath, draft string) error {
	listing, err := Run(ctx, "", "env", "LD_LIBRARY_PATH="+libraryPath, "ldd", program)
	if err != nil {
		return fmt.Errorf("listing the libraries of %s: %w", program, err)
	}
	return copyFiles(append(parseLdd(listing), program), draft)
}

func copyFiles(files []string, draft string) error {
	for _, part := range files {
		content, err := os.ReadFile(part)
		if err == nil {
			err = os.WriteFile(filepath.Join(draft, filepath.Base(part)), content, 0o755)
		}
		if err != nil {
			return fmt.Errorf("copying %s: %w", part, err)
		}
	}
	return nil
}

// unpackWithDependencies extracts a package into dir, with its dependencies that this host lacks.
func unpackWithDependencies(ctx context.Context, name, dir string) error {
	if err := updateLists(ctx); err != nil {
		return err
	}
	download, err := os.MkdirTemp("", "lvs-lab-deb-")
	if err != nil {
		return fmt.Errorf("downloading %s: %w", name, err)
	}
	defer os.RemoveAll(download)
	err = apt(ctx, "", "install", "-y", "--no-install-recommends", "--download-only", "-o", "Dir::Cache::archives="+download, name)
	if err != nil {
		return fmt.Errorf("downloading %s: %w", name, err)
	}
	return unpackAll(ctx, download, dir)
}

// unpackAll extracts the packages of one directory into another.
func unpackAll(ctx context.Context, from, to string) error {
	packages, failed := filepath.Glob(filepath.Join(from, "*.deb"))
	for _, file := range packages {
		_, err := Run(ctx, "", "dpkg", "-x", file, to)
		failed = errors.Join(failed, err)
	}
	return failed
}
