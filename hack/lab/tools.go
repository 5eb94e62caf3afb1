package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

func toolsCommand() *cobra.Command {
	var assets, helm bool
	cmd := &cobra.Command{
		Use: "tools NAME...", Short: "Build missing tools and print their paths",
		Long: "Build missing tools at the versions pinned in hack/tools, and print their paths.\nAvailable tools:\n  " +
			strings.Join(toolchain.Names(), " "),
		RunE: func(cmd *cobra.Command, args []string) error {
			if (assets || helm) == (len(args) > 0) {
				return usageError{errors.New("specify either tool names or --assets or --helm")}
			}
			tools, err := toolchain.New(os.Stderr)
			if err != nil {
				return err
			}
			var sources []func(context.Context) (string, error)
			if assets {
				sources = append(sources, tools.Assets)
			}
			if helm {
				sources = append(sources, tools.Helm)
			}
			for _, tool := range args {
				if !slices.Contains(toolchain.Names(), tool) {
					return usageError{fmt.Errorf("unknown tool %q; see lab tools --help", tool)}
				}
				sources = append(sources, func(ctx context.Context) (string, error) { return tools.Ensure(ctx, tool) })
			}
			return printPaths(cmd, sources)
		},
	}
	cmd.Flags().BoolVar(&assets, "assets", false, "print the directory for KUBEBUILDER_ASSETS; prefers prebuilt programs")
	cmd.Flags().BoolVar(&helm, "helm", false, "print the path of Helm; prefers a prebuilt program")
	return cmd
}

func printPaths(cmd *cobra.Command, sources []func(context.Context) (string, error)) error {
	for _, source := range sources {
		path, err := source(cmd.Context())
		if err != nil {
			return err
		}
		fmt.Fprintln(cmd.OutOrStdout(), path)
	}
	return nil
}

func installGCCCommand() *cobra.Command {
	return &cobra.Command{
		Use: "install-gcc", Short: "Install the C compiler for the race detector, if it is missing", Args: usage(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return machine.Install(cmd.Context(), cmd.ErrOrStderr(),
				machine.Need{File: "gcc", Package: "gcc"}, machine.Need{File: "/usr/include/stdlib.h", Package: "libc6-dev"})
		},
	}
}
