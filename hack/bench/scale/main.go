// Command scale measures directors with many virtual servers: startup, a single change, a restart,
// status updates, memory and API requests. Each figure has a baseline from the same run:
// ipvsadm, keepalived, or a loop that sends the same requests. Start reading at measure.go.
package main

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

const usage = `scale measures directors with many virtual servers. An interrupted run resumes when it is started again.

Usage:
  scale [flags]

To take one measurement without saving it:
  scale --quick --n 500 --figure from-nothing
`

type options struct {
	counts    []int
	figures   []figure
	systems   []system
	rounds    int
	checks    bool
	fresh     bool
	source    string
	profile   string
	memoryMiB int
	out       string
	logs      string
	docs      string
}

func command() harness.Command[options] {
	return harness.Command[options]{Name: "scale", Parse: parse, Measure: measureAll}
}

func main() { command().Main() }

func parse(args []string, help io.Writer) (options, error) {
	var o options
	flags := harness.NewFlags(usage, help)
	figureNames := flags.StringSlice("figure", harness.Names(figures()), "figures to measure")
	systemNames := flags.StringSlice("system", harness.Names(systems()), "systems to measure; ours (lvs-operator) is always included")
	flags.IntSliceVar(&o.counts, "n", []int{10, 500, 2000, 10000}, "numbers of virtual servers")
	flags.IntVar(&o.rounds, "rounds", 3, "rounds per number of virtual servers; numbers above 2000 run once")
	quick := flags.Bool("quick", false, "run one round and do not save its results")
	flags.BoolVar(&o.checks, "checks", false, "only compare the cost of 5,000 health checks per minute with keepalived")
	flags.StringVar(&o.source, "source", "", "checkout whose director is measured (default: the current one)")
	flags.StringVar(&o.profile, "profile", "", "profile the director and write its CPU and heap profiles to this directory")
	flags.BoolVar(&o.fresh, "fresh", false, "discard the results of earlier runs")
	flags.IntVar(&o.memoryMiB, "memory", 4096, "the guest's memory in `MiB`")
	flags.StringVar(&o.out, "out", "out/bench/scale.json", "file for the results")
	flags.StringVar(&o.logs, "logs", "out/bench/scale-logs", "directory for the logs of each round")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to write the table into")
	err := flags.Parse(args)
	if err != nil {
		return o, err
	}
	if *quick {
		o.rounds, o.out = 1, ""
	}
	if o.figures, err = harness.Select("figure", *figureNames, figures()); err != nil {
		return o, err
	}
	if o.systems, err = harness.Select("system", *systemNames, systems()); err != nil {
		return o, err
	}
	return o, o.validate()
}

func (o options) validate() error {
	if o.rounds < 1 {
		return fmt.Errorf("--rounds %d: must be at least 1", o.rounds)
	}
	if len(o.counts) == 0 {
		return errors.New("--n must not be empty")
	}
	for _, count := range o.counts {
		if count < 1 || count > plan.MaxVirtualServers {
			return fmt.Errorf("--n %d: must be between 1 and %d", count, plan.MaxVirtualServers)
		}
	}
	return nil
}

func (o options) hasSystem(s system) bool { return slices.Contains(o.systems, s) }

// hasFigure reports whether any of the figures is selected.
func (o options) hasFigure(figures ...figure) bool {
	return slices.ContainsFunc(figures, func(f figure) bool { return slices.Contains(o.figures, f) })
}
