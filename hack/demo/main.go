// Command demo shows the classic LVS set-up at work: two directors, two web servers
// and a client in one virtual machine with a real IPVS kernel, and a real API server
// beside it. It needs neither a cluster nor a container, and it removes everything when
// it ends. events.go has the events that it plays.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
	"github.com/lvs-operator/lvs-operator/hack/rig"
)

const usage = `demo shows the classic LVS set-up at work, in one virtual machine.

  demo [flags]          run the demo
  demo on HOST COMMAND  run a command on a host of a demo started with --keep;
                        hosts are client, director1, director2, rs1, rs2, router

Flags:
`

// options are the command line.
type options struct {
	keep bool
	out  string
	// on is a host and a command to run on it.
	on []string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run returns the exit status: 0, 1 for a failure, 2 for a usage error, or the status of
// the command that it ran.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parse(args, stdout)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(stderr, "demo:", err)
		return 2
	}
	code := 0
	if len(o.on) > 0 {
		code, err = runOn(ctx, o, wire.Streams{Stdout: stdout, Stderr: stderr})
	} else {
		err = runDemo(ctx, o, stdout)
	}
	if err != nil {
		fmt.Fprintln(stderr, "demo:", err)
		return 1
	}
	return code
}

func parse(args []string, help io.Writer) (options, error) {
	var o options
	flags := pflag.NewFlagSet("demo", pflag.ContinueOnError)
	flags.SetInterspersed(false)
	flags.Usage = func() {}
	flags.BoolVar(&o.keep, "keep", false, "keep everything running at the end, until interrupted")
	flags.StringVar(&o.out, "out", "out/demo", "`directory` for the kubeconfig and kubectl; the results go to DIRECTORY.json")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			fmt.Fprint(help, usage, flags.FlagUsages())
		}
		return o, err
	}
	switch rest := flags.Args(); {
	case len(rest) == 0:
	case rest[0] != "on":
		return o, fmt.Errorf("unknown argument %q; see --help", rest[0])
	case len(rest) < 3:
		return o, errors.New("on needs a host and a command; see --help")
	default:
		o.on = rest[1:]
	}
	return o, nil
}

// rigLink is a symbolic link to the directory of the running rig.
func rigLink(dir string) string { return filepath.Join(dir, "rig") }

// runOn runs a command on a host of a demo that another process keeps running.
func runOn(ctx context.Context, o options, streams wire.Streams) (int, error) {
	dir, err := filepath.EvalSymlinks(rigLink(o.out))
	if err != nil {
		return 1, errors.New("no demo is running: start one with KEEP=1 make demo")
	}
	return rig.Guest{Dir: dir}.Exec(ctx, streams, append([]string{"ip", "netns", "exec"}, o.on...)...)
}
