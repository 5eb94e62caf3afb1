// Command bulk applies and deletes many VirtualServers at once on the lab's cluster, where a director
// shares one CPU with the kubelet and the agent. It compares the time with that of ipvsadm, and
// watches whether the work disturbs the election. Start reading at measure.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

const usage = `bulk applies and deletes many VirtualServers at once, on a cluster of three nodes. A round takes about
three minutes.

Usage:
  bulk [flags]
`

type options struct {
	count, rounds      int
	keep               bool
	name, source, docs string
}

func main() { harness.Command[options]{Name: "bulk", Parse: parse, Measure: compare}.Main() }

func parse(args []string, help io.Writer) (options, error) {
	var o options
	flags := harness.NewFlags(usage, help)
	flags.IntVar(&o.count, "n", 500, "number of VirtualServers")
	flags.IntVar(&o.rounds, "rounds", 3, "number of rounds")
	flags.BoolVar(&o.keep, "keep", false, "keep the cluster running for the next run")
	flags.StringVar(&o.name, "name", "bulk", "name of the lab")
	flags.StringVar(&o.source, "source", "", "checkout that is measured (default: the current one)")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to write the table into")
	err := flags.Parse(args)
	if err == nil && (o.rounds < 1 || o.count < 1 || o.count > plan.MaxVirtualServers) {
		err = fmt.Errorf("--rounds must be at least 1, and --n between 1 and %d", plan.MaxVirtualServers)
	}
	return o, err
}

func compare(ctx context.Context, o options, out io.Writer) (err error) {
	config := cluster.Defaults(o.name)
	config.Directors, config.Workers, config.Pods = 2, 1, []cluster.PodNetwork{cluster.PodsRouted}
	b := &bench{count: o.count}
	if b.lab, err = cluster.Up(ctx, config, out); err != nil {
		return err
	}
	if !o.keep {
		defer func() { err = errors.Join(err, cluster.Down(context.WithoutCancel(ctx), o.name)) }()
	}
	commit, err := b.install(ctx, o.source, out)
	if err != nil {
		return err
	}
	var table strings.Builder
	out = io.MultiWriter(out, &table)
	fmt.Fprintf(out, "Measured on %s at commit %s, with %d VirtualServers.\n\n", time.Now().Format(time.DateOnly), commit, o.count)
	fmt.Fprint(out, "| round | `ipvsadm -R` | in the API | in the kernel | all Ready | Lease changes | longest time between renewals |\n|---|---|---|---|---|---|---|\n")
	for round := range o.rounds {
		r, err := b.measure(ctx)
		if err != nil {
			return err
		}
		fmt.Fprintf(out, "| %d | %.1f s | %.1f s | %.1f s (%.1f×) | %.1f s | %d | %.1f s |\n",
			round+1, r.ipvsadm, r.created, r.programmed, r.programmed/r.ipvsadm, r.ready, r.lease.changes, r.lease.longestGap.Seconds())
	}
	if o.docs == "" {
		return nil
	}
	return harness.BenchmarkSection("bulk", "bench-bulk").Write(o.docs, table.String())
}
