// Package assemble builds the operator's container image without Docker. Programs compiles the
// source and Image packs the result. Tests keep both equivalent to the Dockerfile.
package assemble

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
)

// Program is the path of the operator's program in the image.
const Program = "/lvs-operator"

// Commands returns the names under which Program runs. The image has a symbolic link for each.
func Commands() []string { return []string{"director", "manager", "realserver"} }

// Packages returns the main packages of the image, relative to the module root.
func Packages() []string { return []string{"./cmd" + Program} }

// Source describes the programs to build.
type Source struct {
	// Dir is the root of a Go module.
	Dir string
	// Packages lists main packages. Each becomes /NAME in the image.
	Packages []string
	// Architecture is a GOARCH.
	Architecture string
	// KeepPaths gives up reproducibility, so that the build shares Go's cache with the tests.
	KeepPaths bool
}

// arguments returns the go command's arguments for a reproducible build.
func arguments(out, pkg string) []string {
	return []string{"build", "-trimpath", "-ldflags", "-s -w", "-o", out, pkg}
}

// Programs builds the source and returns the executables by their paths in the image. An error
// includes the go command's output.
func Programs(ctx context.Context, source Source) (map[string][]byte, error) {
	temporary, err := os.MkdirTemp("", "image")
	if err != nil {
		return nil, fmt.Errorf("creating a temporary directory: %w", err)
	}
	defer os.RemoveAll(temporary)

	programs := map[string][]byte{}
	for _, pkg := range source.Packages {
		name := path.Base(pkg)
		out := filepath.Join(temporary, name)
		args := slices.DeleteFunc(arguments(out, pkg), func(arg string) bool { return source.KeepPaths && arg == "-trimpath" })
		command := exec.CommandContext(ctx, "go", args...)
		command.Dir = source.Dir
		command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+source.Architecture)
		if output, err := command.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("building %s: %w: %s", pkg, err, bytes.TrimSpace(output))
		}
		content, err := os.ReadFile(out)
		if err != nil {
			return nil, fmt.Errorf("reading %s: %w", name, err)
		}
		programs["/"+name] = content
	}
	return programs, nil
}
