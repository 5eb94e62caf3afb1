package machine

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
)

// UnpackProgramOf is UnpackProgram for the package of any Debian suite, with that suite's libraries.
func UnpackProgramOf(ctx context.Context, dir cache.Dir, suite, name string, programs ...string) (Bundle, error) {
	root, err := dir.Fill(ctx, "program/"+name+"-"+suite, func(draft string) error {
		tree, err := os.MkdirTemp("", "lvs-lab-program-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(tree)
		if err := UnpackFromSuite(ctx, suite, AMD64, tree, name); err != nil {
			return err
		}
		libraries := filepath.Join(tree, "usr/lib", multiarchDir)
		// Debian 12 has the loader and some libraries outside /usr.
		base := filepath.Join(tree, "lib", multiarchDir)
		if !present(filepath.Join(base, loader)) {
			base = libraries
		}
		path := strings.Join([]string{base, libraries, filepath.Join(libraries, name)}, ":")
		for _, program := range programs {
			file := filepath.Join(tree, program)
			listing, err := Run(ctx, "", filepath.Join(base, loader), "--library-path", path, "--list", file)
			if err != nil {
				return err
			}
			// The suite's loader comes last, and replaces the host's.
			if err := copyFiles(append(parseLdd(listing), file, filepath.Join(base, loader)), draft); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return Bundle{}, fmt.Errorf("getting %s of %s: %w", name, suite, err)
	}
	return Bundle{Dir: root, program: filepath.Base(programs[0])}, nil
}

// UnpackFromSuite extracts packages of any Debian suite into tree, with all their dependencies.
func UnpackFromSuite(ctx context.Context, suite string, arch Architecture, tree string, names ...string) error {
	download, err := os.MkdirTemp("", "lvs-lab-deb-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(download)
	options, err := privateSources(ctx, suite, arch, download)
	if err != nil {
		return err
	}
	options = append(options, "-o", "Dir::State::status="+filepath.Join(download, "status"), "-o", "Dir::Cache::archives="+download)
	if err := aptGet(ctx, "", append(options, "update")...); err != nil {
		return err
	}
	options = append(options, "install", "-y", "--no-install-recommends", "--download-only")
	if err := aptGet(ctx, "", append(options, names...)...); err != nil {
		return err
	}
	return unpackAll(ctx, download, tree)
}

// UnpackPackagesOf returns a cached directory with the files of packages of any Debian suite, without
// their dependencies.
func UnpackPackagesOf(ctx context.Context, dir cache.Dir, suite string, names ...string) (string, error) {
	root, err := dir.Fill(ctx, "tree/"+strings.Join(names, "-")+"-"+suite, func(draft string) error {
		download, err := os.MkdirTemp("", "lvs-lab-deb-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(download)
		options, err := privateSources(ctx, suite, AMD64, download)
		if err != nil {
			return err
		}
		if err := aptGet(ctx, "", append(options, "update")...); err != nil {
			return err
		}
		if err := aptGet(ctx, download, slices.Concat(options, []string{"download"}, names)...); err != nil {
			return err
		}
		return unpackAll(ctx, download, draft)
	})
	if err != nil {
		return "", fmt.Errorf("getting %s of %s: %w", strings.Join(names, ", "), suite, err)
	}
	return root, nil
}
