package machine

import (
	"context"
	"debug/elf"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
)

// Userland is a directory with Debian's files for a guest. The zero value is this host's root.
type Userland string

// armLibraryDirs are those of Debian 12. The first has the path by which programs name the loader.
var armLibraryDirs = []string{"/lib", "/lib/aarch64-linux-gnu", "/usr/lib/aarch64-linux-gnu"}

// GuestUserland provides the needed files and BusyBox. For ARM64, it unpacks Debian 12's packages into the cache.
func GuestUserland(ctx context.Context, dir cache.Dir, progress io.Writer, needs ...Need) (Userland, error) {
	needs = append(slices.Clone(needs), Need{File: "/bin/busybox", Package: "busybox-static"})
	if GuestArchitecture() == AMD64 {
		return "", Install(ctx, progress, needs...)
	}
	var names []string
	for _, need := range needs {
		names = append(names, need.Package)
	}
	root, err := dir.Fill(ctx, "tree/arm64-"+cache.Key(names...), func(draft string) error {
		fmt.Fprintln(progress, "downloading Debian's programs for", ARM64)
		return UnpackFromSuite(ctx, "bookworm", ARM64, draft, names...)
	})
	return Userland(root), err
}

// Path returns where this host has a guest's file.
func (u Userland) Path(file string) string { return filepath.Join(string(u), file) }

// Libraries returns the guest's paths of a program's shared libraries and loader.
func (u Userland) Libraries(ctx context.Context, program string) ([]string, error) {
	if u == "" {
		return Libraries(ctx, program)
	}
	// ldd would have to run the other architecture's loader.
	files := []string{program}
	for next := 0; next < len(files); next++ {
		needed, err := u.neededBy(files[next])
		if err != nil {
			return nil, err
		}
		for _, library := range needed {
			if !slices.Contains(files, library) {
				files = append(files, library)
			}
		}
	}
	return files[1:], nil
}

func (u Userland) neededBy(file string) (libraries []string, err error) {
	object, err := elf.Open(u.Path(file))
	if err != nil {
		return nil, err
	}
	defer object.Close()
	names, err := object.ImportedLibraries()
	for _, name := range names {
		i := slices.IndexFunc(armLibraryDirs, func(dir string) bool { return present(u.Path(dir + "/" + name)) })
		if i < 0 {
			return nil, fmt.Errorf("%s needs %s, which %s lacks", file, name, u)
		}
		libraries = append(libraries, armLibraryDirs[i]+"/"+name)
	}
	return libraries, err
}
