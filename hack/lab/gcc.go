package main

import (
	"github.com/spf13/cobra"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

func installGCCCommand() *cobra.Command {
	return &cobra.Command{
		Use: "install-gcc", Short: "Install the C compiler for the race detector, if it is missing", Args: usage(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return machine.Install(cmd.Context(), cmd.ErrOrStderr(),
				machine.Need{File: "gcc", Package: "gcc"}, machine.Need{File: "/usr/include/stdlib.h", Package: "libc6-dev"})
		},
	}
}
