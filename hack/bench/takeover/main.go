// Command takeover measures what clients observe when a director or a real server fails. It compares
// lvs-operator with Debian's keepalived, in a classic and in a tuned configuration, on one rig.
// Start reading at compare.go.
package main

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
)

const usage = `takeover compares the failover of keepalived and lvs-operator. Five rounds take about an hour.
Every system runs every event once before any event repeats. An interrupted run resumes when it is
started again.

Usage:
  takeover [flags]
`

type options struct {
	systems    []plan.System
	events     []plan.Event
	schedulers []string
	rounds     int
	limit      time.Duration
	fresh      bool
	again      bool
	source     string
	out        string
	logs       string
	docs       string
}

func main() { harness.Command[options]{Name: "takeover", Parse: parse, Measure: compare}.Main() }

func parse(args []string, help io.Writer) (options, error) {
	var o options
	flags := harness.NewFlags(usage, help)
	systems := flags.StringSlice("systems", harness.Names(plan.Systems()), "systems to compare")
	events := flags.StringSlice("events", harness.Names(plan.Events()), "events to inject; steady-load runs lvs-operator once for ten minutes without an event")
	flags.StringSliceVar(&o.schedulers, "schedulers", []string{"wrr", "mh-port"}, "schedulers to measure lvs-operator with; backend events use only the first")
	flags.IntVar(&o.rounds, "rounds", 5, "rounds per event and system")
	flags.DurationVar(&o.limit, "for", 0, "time limit: stop before a round that might exceed it (default: no limit)")
	flags.BoolVar(&o.fresh, "fresh", false, "discard the results of earlier runs")
	flags.BoolVar(&o.again, "again", false, "repeat rounds that could not be measured")
	flags.StringVar(&o.source, "source", "", "checkout whose director is measured (default: the current one)")
	flags.StringVar(&o.out, "out", "out/bench/takeover.json", "file for the results")
	flags.StringVar(&o.logs, "logs", "out/bench/logs", "directory for the logs of each round")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to write the table into")
	err := flags.Parse(args)
	switch {
	case err != nil:
		return o, err
	case o.rounds < 1:
		return o, fmt.Errorf("--rounds %d: must be at least 1", o.rounds)
	case len(o.schedulers) == 0:
		return o, errors.New("--schedulers must not be empty")
	}
	if o.systems, err = harness.Select("systems", *systems, plan.Systems()); err != nil {
		return o, err
	}
	o.events, err = harness.Select("events", *events, append(plan.Events(), plan.SteadyLoad))
	return o, err
}
