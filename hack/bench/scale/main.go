// Command scale measures directors with many virtual servers: how long they take from
// nothing to a full table, for one change and for a takeover, and what they cost. Each
// figure stands beside that of a peer in the same run: ipvsadm, keepalived, or the bare
// system calls, frames and requests.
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

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

const usage = `scale measures directors with many virtual servers. A run that was interrupted goes
on where it was when it is started again.

Usage:
  scale [flags]

One quick measurement, which is shown and not kept:
  scale --quick --n 500 --figure from-nothing

Flags:
`

// options are the command line.
type options struct {
	counts    []int
	figures   []figure
	systems   []system
	rounds    int
	quick     bool
	checks    bool
	fresh     bool
	keep      bool
	source    string
	profile   string
	name      string
	memoryMiB int
	out       string
	logs      string
	docs      string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	code := run(ctx, os.Args[1:], os.Stdout, os.Stderr)
	stop()
	os.Exit(code)
}

// run returns the exit status: 0, 1 for a failure, 2 for a misuse.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	o, err := parse(args, stdout)
	switch {
	case errors.Is(err, pflag.ErrHelp):
		return 0
	case err != nil:
		fmt.Fprintln(stderr, "scale:", err)
		return 2
	}
	if err := measureAll(ctx, o, stdout); err != nil {
		fmt.Fprintln(stderr, "scale:", err)
		return 1
	}
	return 0
}

func parse(args []string, help io.Writer) (options, error) {
	var o options
	flags := pflag.NewFlagSet("scale", pflag.ContinueOnError)
	flags.SortFlags = false
	flags.Usage = func() {}
	names := flags.StringSlice("figure", texts(figures()), "figures to measure")
	others := flags.StringSlice("system", texts(systems()), "systems to measure; ours always is")
	flags.IntSliceVar(&o.counts, "n", []int{10, 500, 2000, 10000}, "numbers of virtual servers")
	flags.IntVar(&o.rounds, "rounds", 3, "rounds of each number; numbers above 2000 have one")
	flags.BoolVar(&o.quick, "quick", false, "one round that is shown and not kept; a guest that is up is used")
	flags.BoolVar(&o.checks, "checks", false, "measure 5,000 health checks a minute beside keepalived's, and nothing else")
	flags.StringVar(&o.source, "source", "", "checkout whose director is measured (default: the one that this runs in)")
	flags.StringVar(&o.profile, "profile", "", "folder for CPU and heap profiles of the director; none without")
	flags.BoolVar(&o.fresh, "fresh", false, "forget what earlier runs have measured")
	flags.BoolVar(&o.keep, "keep", false, "leave the guest up at the end; the next run uses it")
	flags.StringVar(&o.name, "name", "scale", "name of the lab")
	flags.IntVar(&o.memoryMiB, "memory", 4096, "the guest's memory in `MiB`")
	flags.StringVar(&o.out, "out", "out/bench/scale.json", "file for the results")
	flags.StringVar(&o.logs, "logs", "out/bench/scale-logs", "folder for what the programs wrote")
	flags.StringVar(&o.docs, "docs", "", "page that gets the table; none without")
	if err := flags.Parse(args); err != nil {
		if errors.Is(err, pflag.ErrHelp) {
			fmt.Fprint(help, usage, flags.FlagUsages())
		}
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unknown argument %q; see --help", flags.Arg(0))
	}
	if o.quick {
		o.rounds = 1
	}
	var err error
	if o.figures, err = pick("figure", *names, figures()); err != nil {
		return o, err
	}
	if o.systems, err = pick("system", *others, systems()); err != nil {
		return o, err
	}
	return o, o.validate()
}

// wants says whether a system beside ours is to be measured.
func (o options) wants(s system) bool { return slices.Contains(o.systems, s) }

func (o options) validate() error {
	if o.rounds < 1 {
		return fmt.Errorf("--rounds %d: use 1 or more", o.rounds)
	}
	if len(o.counts) == 0 {
		return errors.New("--n names no number")
	}
	for _, count := range o.counts {
		if count < 1 || count > plan.Most {
			return fmt.Errorf("--n %d: use 1 to %d", count, plan.Most)
		}
	}
	return nil
}

func texts[T ~string](list []T) []string {
	all := make([]string, len(list))
	for i, item := range list {
		all[i] = string(item)
	}
	return all
}

// pick returns what the names name, in the order of all.
func pick[T ~string](flag string, names []string, all []T) ([]T, error) {
	for _, name := range names {
		if !slices.Contains(all, T(name)) {
			return nil, fmt.Errorf("--%s %q: there are %s", flag, name, strings.Join(texts(all), ", "))
		}
	}
	return slices.DeleteFunc(all, func(item T) bool { return !slices.Contains(names, string(item)) }), nil
}
