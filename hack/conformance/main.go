// Command conformance runs Kubernetes' own load balancer e2e specs, unmodified, against the operator in a
// lab. Start with runInLab.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/spf13/pflag"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

const usage = `specs runs Kubernetes' test/e2e/network/loadbalancer.go on a two-node cluster. It fails if any spec
fails or is skipped, except for the spec that expects a finalizer.

Usage:
  specs [flags]

Flags:
`

type options struct {
	only       []string
	parallel   int
	name       string
	logs, docs string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run returns the exit status: 0 on success, 1 on failure, 2 on a usage error.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	var o options
	flags := pflag.NewFlagSet("conformance", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.Usage = func() {}
	flags.StringSliceVar(&o.only, "only", nil, "run only the specs whose names contain one of these `texts`")
	flags.IntVar(&o.parallel, "parallel", 3, "number of specs to run concurrently")
	flags.StringVar(&o.name, "name", "specs", "name of the lab")
	flags.StringVar(&o.logs, "logs", "out/specs", "directory for each spec's log and report")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to update with the results of a complete run")
	err := flags.Parse(args)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		fmt.Fprint(stdout, usage, flags.FlagUsages())
		return 0
	case err == nil && flags.NArg() > 0:
		err = fmt.Errorf("unknown argument %q; see --help", flags.Arg(0))
	case err == nil && o.parallel < 1:
		err = fmt.Errorf("--parallel %d: use 1 or more", o.parallel)
	}
	if err != nil {
		fmt.Fprintln(stderr, "specs:", err)
		return 2
	}
	if err := runInLab(ctx, o, stdout); err != nil {
		fmt.Fprintln(stderr, "specs:", err)
		return 1
	}
	return 0
}

// runInLab runs the selected specs. It removes the lab at the end, even after a failure.
func runInLab(ctx context.Context, o options, out io.Writer) (err error) {
	s, err := newSuite(ctx, o.logs, out)
	if err != nil {
		return err
	}
	specs, err := s.list(ctx)
	if err != nil {
		return err
	}
	specs = slices.DeleteFunc(specs, func(of spec) bool {
		return len(o.only) > 0 && !slices.ContainsFunc(o.only, func(text string) bool { return strings.Contains(of.name(), text) })
	})
	if len(specs) == 0 {
		return fmt.Errorf("no spec has any of %q in its name", o.only)
	}
	defer func() { err = errors.Join(err, cluster.Down(context.WithoutCancel(ctx), o.name)) }()
	if err := s.prepare(ctx, o.name); err != nil {
		return err
	}
	if err := s.runAll(ctx, specs, o.parallel); err != nil {
		return err
	}
	fmt.Fprintf(out, "\n%s", table(specs))
	if o.docs != "" && len(o.only) == 0 {
		err = harness.Section{Begin: "<!-- specs: begin -->", End: "<!-- specs: end -->"}.Write(o.docs, table(specs))
	}
	for _, of := range specs {
		if !of.asExpected() {
			err = errors.Join(err, fmt.Errorf("%s: %s; see %s", of.name(), of.State, s.file(of, ".log")))
		}
	}
	return err
}
