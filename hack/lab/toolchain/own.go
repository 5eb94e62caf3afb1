package toolchain

import (
	"context"
	"fmt"
	"slices"
)

// Own builds a package of this repository, such as "./hack/lab/agent", as a static executable. It
// always runs go build and relies on Go's build cache.
func (t *Toolchain) Own(ctx context.Context, pkg, file string, flags ...string) error {
	args := slices.Concat([]string{"build", "-v", "-buildvcs=false", "-ldflags", "-s -w", "-o", file}, flags, []string{pkg})
	if err := compile(ctx, t.Progress, pkg, t.Root, "0", args); err != nil {
		return fmt.Errorf("building %s: %w", pkg, err)
	}
	return nil
}
