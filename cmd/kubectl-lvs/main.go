// Command kubectl-lvs is the kubectl plugin "kubectl lvs". Start with package cli, which defines the
// commands. They read the cluster through package cluster, and leave their decisions to the
// packages diagnose, overview and preflight.
package main

import (
	"context"
	"os"
	"os/signal"
	"path/filepath"
	"runtime/debug"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc" // kubectl accepts this provider in a kubeconfig.

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cli"
)

// gcPercent is low because each closed port forward leaves about 1 MiB of garbage, which would double the heap.
const gcPercent = 25

func main() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
	args := os.Args[1:]
	// kubectl completes a plugin's arguments by running kubectl_complete-NAME, which can be a link to it.
	if strings.HasPrefix(filepath.Base(os.Args[0]), "kubectl_complete-") {
		args = append([]string{cobra.ShellCompRequestCmd}, args...)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := cli.Run(ctx, args, os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}
