package toolchain

import (
	"context"
	"fmt"
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// Own builds a package of this repository, such as "./hack/lab/agent", as a static executable. It
// always runs go build and relies on Go's build cache.
func (t *Toolchain) Own(ctx context.Context, pkg, file string, flags ...string) error {
	args := slices.Concat([]string{"build", "-v", "-buildvcs=false", "-ldflags", "-s -w", "-o", file}, flags, []string{pkg})
	if err := compile(ctx, t.Progress, pkg, t.Root, "0", args, guestTarget()); err != nil {
		return fmt.Errorf("building %s: %w", pkg, err)
	}
	return nil
}

// OwnTest is like Own for the tests of the package in the current directory.
func (t *Toolchain) OwnTest(ctx context.Context, tag, file string) error {
	args := []string{"test", "-c", "-tags", tag, "-ldflags", "-s -w", "-o", file}
	return compile(ctx, t.Progress, "the tests", ".", "0", args, guestTarget())
}

func guestTarget() string { return "GOARCH=" + string(machine.GuestArchitecture()) }
