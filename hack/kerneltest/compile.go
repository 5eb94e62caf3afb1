package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// buildTag marks tests that need a kernel with IPVS.
const buildTag = "kernel"

// testBinary is a package's compiled tests.
type testBinary struct {
	importPath string
	// dir is the package's directory, and file the test executable.
	dir, file string
	args      []string
	// ownGuest is set if the tests change the kernel itself.
	ownGuest bool
}

// ownGuestSuffix marks test files that change the kernel itself, for example by unloading modules.
// Their package runs in a separate guest, and never on the host.
const ownGuestSuffix = "_guest_test.go"

// listedPackage is a subset of the output of go list -json.
type listedPackage struct {
	ImportPath   string
	Dir          string
	TestGoFiles  []string
	XTestGoFiles []string
}

// compile builds a static test binary for each package that has tests.
func compile(ctx context.Context, opts options, scratch string) ([]testBinary, error) {
	packages, err := list(ctx, opts.packages)
	if err != nil {
		return nil, err
	}
	var binaries []testBinary
	for i, pkg := range packages {
		selected, err := selectTests(pkg, opts)
		if err != nil {
			return nil, err
		}
		if len(pkg.TestGoFiles)+len(pkg.XTestGoFiles) == 0 || selected == "" && opts.bench == "" {
			continue
		}
		file := filepath.Join(scratch, strconv.Itoa(i)+".test")
		args := []string{"test", "-tags", buildTag, "-c", "-ldflags", "-s -w", "-o", file}
		env := "CGO_ENABLED=0"
		if opts.race {
			args = append(args, "-race", "-ldflags", "-linkmode external -extldflags -static")
			env = "CGO_ENABLED=1"
		}
		if err := goTool(ctx, env, io.Discard, append(args, pkg.ImportPath)...); err != nil {
			return nil, fmt.Errorf("compiling the tests of %s: %w", pkg.ImportPath, err)
		}
		binaries = append(binaries, testBinary{
			importPath: pkg.ImportPath, dir: pkg.Dir, file: file, args: testArgs(opts, selected),
			ownGuest: slices.ContainsFunc(slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles), func(name string) bool {
				return strings.HasSuffix(name, ownGuestSuffix)
			}),
		})
	}
	if len(binaries) == 0 {
		return nil, errors.New("none of these packages has a matching test with the build tag " + buildTag)
	}
	return binaries, nil
}

func testArgs(opts options, selected string) []string {
	args := []string{"-test.v", "-test.timeout=" + opts.timeout.String(), "-test.count=" + strconv.Itoa(opts.count)}
	if opts.bench != "" {
		return append(args, "-test.run=^$", "-test.bench="+opts.bench)
	}
	return append(args, "-test.run="+selected)
}

func list(ctx context.Context, patterns []string) ([]listedPackage, error) {
	var out bytes.Buffer
	if err := goTool(ctx, "CGO_ENABLED=0", &out, append([]string{"list", "-tags", buildTag, "-json=ImportPath,Dir,TestGoFiles,XTestGoFiles", "--"}, patterns...)...); err != nil {
		return nil, fmt.Errorf("listing packages: %w", err)
	}
	var packages []listedPackage
	for decoder := json.NewDecoder(&out); ; {
		var pkg listedPackage
		err := decoder.Decode(&pkg)
		if errors.Is(err, io.EOF) {
			return packages, nil
		}
		if err != nil {
			return nil, fmt.Errorf("parsing the output of go list: %w", err)
		}
		packages = append(packages, pkg)
	}
}

func goTool(ctx context.Context, env string, stdout io.Writer, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), env, "GOARCH="+string(machine.GuestArchitecture()))
	cmd.Stdout, cmd.Stderr = stdout, os.Stderr
	return cmd.Run()
}
