// Command tool prints the paths of development tools, and builds missing ones at the versions pinned in hack/tools.
// Unlike the lab, it also runs on macOS.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

const usage = `Usage: go run ./hack/tool (NAME | --assets | --helm)...

  --assets   the directory for KUBEBUILDER_ASSETS; prefers that variable, and then prebuilt programs
  --helm     Helm; prefers a prebuilt program
  NAME       one of: %s
`

func main() {
	names := os.Args[1:]
	if len(names) == 0 || slices.Contains(names, "--help") {
		fmt.Fprintf(os.Stderr, usage, strings.Join(toolchain.Names(), " "))
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := printPaths(ctx, names)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "tool:", err)
		os.Exit(1)
	}
}

func printPaths(ctx context.Context, names []string) error {
	tools, err := toolchain.New(os.Stderr)
	if err != nil {
		return err
	}
	for _, name := range names {
		var path string
		switch name {
		case "--assets":
			path, err = tools.Assets(ctx)
		case "--helm":
			path, err = tools.Helm(ctx)
		default:
			path, err = tools.Ensure(ctx, name)
		}
		if err != nil {
			return err
		}
		fmt.Println(path)
	}
	return nil
}
