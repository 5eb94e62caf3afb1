// Command notices writes THIRD_PARTY_NOTICES, which the image, the archives and the packages carry. The file is
// committed, so that building an image needs no further tool. It names no versions, so most updates leave it unchanged.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"

	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

const fileName = "THIRD_PARTY_NOTICES"

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "notices:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	tools, err := toolchain.New(os.Stderr)
	if err != nil {
		return err
	}
	found := notices{}
	for _, system := range systems {
		if err := found.collect(ctx, tools, system); err != nil {
			return fmt.Errorf("the programs for %s: %w", system.os, err)
		}
	}
	return os.WriteFile(filepath.Join(tools.Root, fileName), found.render(), 0o644)
}
