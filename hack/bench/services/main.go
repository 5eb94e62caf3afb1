// Command services measures what clients of a LoadBalancer Service observe when nodes, pods and load
// balancers fail. It runs MetalLB and then lvs-operator on one cluster. MetalLB needs kubelets, so
// this benchmark uses the lab instead of the rig. Start reading at measure.go.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/api"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const usage = `services compares lvs-operator with MetalLB, on a cluster of three nodes. It takes about
25 minutes, or longer if Kubernetes has to be built first.

Usage:
  services [flags]
`

type options struct {
	keep, firstResponse, bgp bool
	name                     string
	only, event              string
	out, docs                string
}

func main() { harness.Command[options]{Name: "services", Parse: parse, Measure: compare}.Main() }

func parse(args []string, help io.Writer) (options, error) {
	var o options
	flags := harness.NewFlags(usage, help)
	flags.StringVar(&o.only, "only", "", "measure only metallb or ours, and keep the other's earlier results")
	flags.StringVar(&o.event, "event", "", "measure only the events whose names contain this text, and only print the results")
	flags.BoolVar(&o.firstResponse, "first-response", false, "only measure the time until a new Service responds")
	flags.BoolVar(&o.bgp, "bgp", false, "compare BGP instead of layer 2 mode")
	flags.BoolVar(&o.keep, "keep", false, "keep the cluster running for the next run")
	flags.StringVar(&o.name, "name", "services", "name of the lab")
	flags.StringVar(&o.out, "out", "out/bench/services.json", "file for the results")
	flags.StringVar(&o.docs, "docs", "", "Markdown page to write the table into")
	err := flags.Parse(args)
	if err == nil && o.bgp && (o.keep || o.firstResponse) {
		err = errors.New("--bgp cannot be combined with --keep or --first-response")
	}
	if err == nil && o.event != "" && (o.bgp || o.firstResponse || o.docs != "") {
		err = errors.New("--event cannot be combined with --bgp, --first-response or --docs")
	}
	if err == nil && o.only != "" {
		_, err = harness.Select("only", []string{o.only}, []string{metalLB, ours})
	}
	return o, err
}

func compare(ctx context.Context, o options, out io.Writer) (err error) {
	config := cluster.Defaults(o.name)
	config.Directors, config.Workers, config.Pods = 2, 1, []cluster.PodNetwork{cluster.PodsRouted}
	b := &bench{out: out, client: cluster.Client, pods: map[string]int32{"director1": 1, "director2": 1, "worker1": 2}, lastPort: 2000}
	if o.bgp {
		config.Directors, config.Workers, config.Pods = 3, 0, nil
		b.client, b.pods = cluster.Far, map[string]int32{"director1": 2, "director2": 2}
	}
	b.lab, err = cluster.Up(ctx, config, out)
	if err != nil {
		return err
	}
	defer func() {
		if !o.keep {
			err = errors.Join(err, cluster.Down(context.WithoutCancel(ctx), o.name))
		}
	}()
	dir, err := os.MkdirTemp("", "lvs-bench-services-")
	if err != nil {
		return fmt.Errorf("creating a temporary directory: %w", err)
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	if b.api, err = api.Connect(b.lab.Kubeconfig()); err != nil {
		return err
	}
	balancers, commit, err := b.balancers(ctx, dir)
	if err != nil {
		return err
	}
	balancers = slices.DeleteFunc(balancers, func(lb balancer) bool { return o.only != "" && o.only != lb.name })
	if o.bgp {
		return b.compareBGP(ctx, balancers, commit, dir, o.docs)
	}
	if o.firstResponse {
		return b.compareFirstResponses(ctx, balancers, commit, o.docs)
	}
	return b.compareEvents(ctx, balancers, commit, o)
}

func (b *bench) compareFirstResponses(ctx context.Context, balancers []balancer, commit, page string) error {
	var table strings.Builder
	out := io.MultiWriter(b.out, &table)
	fmt.Fprintf(out, "Measured on %s at commit %s.\n\n| system | first response of each new Service |\n|---|---|\n", time.Now().Format(time.DateOnly), commit)
	for _, lb := range balancers {
		if err := errors.Join(b.deployPods(ctx), lb.install(ctx), lb.settle(ctx)); err != nil {
			return err
		}
		var times []string
		for number := range serviceCount {
			took, err := b.createService(ctx, number)
			if err := errors.Join(err, waiting.For(ctx, connectionAge)); err != nil {
				return err
			}
			times = append(times, fmt.Sprintf("%.2f s", took.Seconds()))
		}
		fmt.Fprintf(out, "| %s | %s |\n", lb.name, strings.Join(times, ", "))
		if err := errors.Join(b.deleteServices(ctx), lb.uninstall(ctx)); err != nil {
			return err
		}
	}
	if page == "" {
		return nil
	}
	return harness.BenchmarkSection("first-response", "bench-services").Write(page, table.String())
}

func (b *bench) compareEvents(ctx context.Context, balancers []balancer, commit string, o options) error {
	all := results{}
	complete := o.event == "" // Some events must not replace the stored results of all.
	if complete {
		if err := harness.ReadResults(o.out, &all); err != nil {
			return err
		}
	}
	for _, lb := range balancers {
		result, err := b.measure(ctx, lb, o.event)
		if err != nil {
			return fmt.Errorf("measuring %s: %w", lb.name, err)
		}
		result.Commit, result.At = commit, time.Now().Format(time.DateOnly)
		all[lb.name] = result
		if complete {
			if err := harness.WriteResults(o.out, all); err != nil {
				return err
			}
		}
	}
	fmt.Fprint(b.out, "\n", all.table())
	if o.docs == "" {
		return nil
	}
	return harness.BenchmarkSection("services", "bench-takeover").Write(o.docs, all.table())
}

// balancers builds both load balancers, and returns them in the order of measurement with the commit
// of lvs-operator.
func (b *bench) balancers(ctx context.Context, dir string) (all []balancer, commit string, err error) {
	metallb, err := deploy.NewMetalLB(ctx, b.lab, dir, b.out)
	if err != nil {
		return nil, "", err
	}
	operator, err := deploy.New(ctx, b.lab, b.out)
	if err != nil {
		return nil, "", err
	}
	commit, err = harness.Commit(ctx, operator.Root)
	return []balancer{metalLBBalancer(metallb), operatorBalancer(operator, b.api)}, commit, err
}
