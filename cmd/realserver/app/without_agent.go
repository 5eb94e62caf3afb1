//go:build noagent

package app

import (
	"context"
	"fmt"
	"io"
)

// runAgent stands in for the agent in the build for hosts, which omits the Kubernetes client.
func runAgent(_ context.Context, _ []string, _, stderr io.Writer) int {
	fmt.Fprintln(stderr, "realserver: this build is for hosts outside a cluster; the agent is in the operator's container image")
	return exitUsage
}
