package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

const (
	// cleanLimit bounds what is done at the end of an interrupted run.
	cleanLimit = 2 * time.Minute
	// onceAbove is the number of virtual servers above which there is one round.
	onceAbove = 2000
)

// measureAll measures what is left to measure, and shows all that is known.
func measureAll(ctx context.Context, o options, out io.Writer) error {
	if o.checks {
		return inGuest(ctx, o, out, func(g *guest) error { return measureChecks(ctx, g, o.docs, out) })
	}
	if o.quick {
		o.out = ""
	}
	results, err := openResults(o.out, o.fresh)
	if err != nil {
		return err
	}
	rounds := left(o, results)
	fmt.Fprintf(out, "%d rounds are left to measure.\n", len(rounds))
	if len(rounds) > 0 {
		err = inGuest(ctx, o, out, func(g *guest) error { return measureRounds(ctx, g, o, rounds, results, out) })
	}
	if len(results.rows) == 0 {
		return err
	}
	fmt.Fprintf(out, "\n%s", section(results.rows))
	if o.docs != "" {
		err = errors.Join(err, pageSection().Write(o.docs, section(results.rows)))
	}
	return err
}

// round is one number of virtual servers, measured once.
type round struct{ number, count int }

// left lists the rounds that lack a figure, in the order in which they are measured:
// every number has one round before any has two. Those that are measured once come last,
// since their objects take minutes to delete.
func left(o options, results *results) []round {
	var rounds, once []round
	for number := 1; number <= o.rounds; number++ {
		for _, count := range o.counts {
			switch {
			case !lacks(o, results, count, number):
			case count <= onceAbove:
				rounds = append(rounds, round{number, count})
			case number == 1:
				once = append(once, round{number, count})
			}
		}
	}
	return append(rounds, once...)
}

// lacks says whether a value is missing of a round.
func lacks(o options, results *results, count, number int) bool {
	for _, f := range o.figures {
		if !results.has(count, number, lastOf(f), ours) {
			return true
		}
		for _, peer := range peersOf(f, count) {
			if o.wants(peer) && !results.has(count, number, f, peer) {
				return true
			}
		}
	}
	return false
}

// peersOf are the systems that a figure is measured of beside ours.
func peersOf(f figure, count int) []system {
	peers := map[figure][]system{
		fromNothing: {ipvsadm, keepalived}, memory: {keepalived}, statuses: {bare}, takeover: {bare, keepalived},
	}[f]
	if count > keepalivedMost {
		peers = slices.DeleteFunc(peers, func(s system) bool { return s == keepalived })
	}
	return peers
}

// lastOf is the figure that is known last of those that are measured together.
func lastOf(f figure) figure {
	switch f {
	case rest:
		return restAsked
	case restart:
		return restartEdit
	case memory:
		return memoryPeak
	default:
		return f
	}
}

// inGuest measures in a guest, which goes down at the end, however it ends, unless
// it is to be kept.
func inGuest(ctx context.Context, o options, out io.Writer, measure func(*guest) error) (err error) {
	lab, err := cluster.Up(ctx, stage.Config(o.name, o.memoryMiB), out)
	if err != nil {
		return err
	}
	defer func() {
		if o.keep {
			return
		}
		clean, cancel := context.WithTimeout(context.WithoutCancel(ctx), cleanLimit)
		defer cancel()
		err = errors.Join(err, cluster.Down(clean, o.name))
	}()
	g, err := newGuest(ctx, lab, o, out)
	if err != nil {
		return err
	}
	return measure(g)
}

func measureRounds(ctx context.Context, g *guest, o options, rounds []round, results *results, out io.Writer) error {
	var failed error
	for _, one := range rounds {
		m := &measurement{guest: g, options: o, round: one, results: results, out: out}
		err := m.measure(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("interrupted at %d virtual servers, round %d: %w", one.count, one.number, ctx.Err())
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("measuring %d virtual servers, round %d: %w", one.count, one.number, err))
		}
	}
	return failed
}
