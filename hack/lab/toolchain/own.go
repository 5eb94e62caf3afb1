package toolchain

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// Own builds a package of this repository, such as "./hack/lab/agent", as a static executable. It
// always runs go build and relies on Go's build cache.
func (t *Toolchain) Own(ctx context.Context, pkg, file string) error {
	cmd := exec.CommandContext(ctx, "go", "build", "-buildvcs=false", "-ldflags", "-s -w", "-o", file, pkg)
	cmd.Dir = t.Root
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		if ctx.Err() != nil {
			return fmt.Errorf("building %s: %w", pkg, ctx.Err())
		}
		return fmt.Errorf("building %s: %w: %s", pkg, err, strings.TrimSpace(string(out)))
	}
	return nil
}
