// Package app has the flags and the wiring of the command realserver. The commands run, stop and
// status (commands.go) act on a host outside the cluster. The command agent (package agent) acts on
// the pods of a cluster node; the build tag noagent omits it.
package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

const usage = `realserver configures this host as a real server for direct routing. It adds the VIPs
to lo, and sets four sysctls that suppress ARP for them. With --tunnel, the host also
accepts IPIP tunnels from directors, which may be behind a router.

Usage:
  realserver run --vip ADDRESS [--vip ADDRESS ...]   configure, repair, and restore on SIGTERM
  realserver run --once --vip ADDRESS ...            configure and exit
  realserver stop                                    restore the original configuration
  realserver status                                  show the current configuration
  realserver agent ...                               configure the pods of a cluster node;
                                                     see realserver agent --help

Exit status: 0 success; 1 failure; 2 usage error. For status: 0 fully configured;
3 not or partly configured; 4 unknown.

Flags:
`

// Exit statuses. Those of the status command follow the LSB convention for init scripts.
const (
	exitSuccess       = 0
	exitFailure       = 1
	exitUsage         = 2
	exitNotConfigured = 3
	exitUnknown       = 4
)

// Main runs the command and exits.
func Main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	os.Exit(run(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// run returns the exit status.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "agent" {
		return runAgent(ctx, args[1:], stdout, stderr)
	}
	options, err := parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, usage, options.flags.FlagUsages())
		return exitSuccess
	case options.version:
		fmt.Fprintln(stdout, version.Line("realserver"))
		return exitSuccess
	case err != nil:
		fmt.Fprintf(stderr, "realserver: %v\n", err)
		return exitUsage
	}
	switch options.command {
	case "run":
		err = runCommand(ctx, options, stderr)
	case "stop":
		err = stopCommand(ctx, options, stdout)
	case "status":
		return statusCommand(ctx, options, stdout, stderr)
	}
	if err != nil {
		printError(stderr, err)
		return exitFailure
	}
	return exitSuccess
}

// printError prints err on one line, even if it joins several errors.
func printError(stderr io.Writer, err error) {
	fmt.Fprintf(stderr, "realserver: %s\n", strings.ReplaceAll(err.Error(), "\n", "; "))
}
