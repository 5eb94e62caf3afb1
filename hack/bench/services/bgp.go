package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	routedAddresses = "203.0.113.16/28"
	// failingNode has no pods, so that all failures come from moving connections.
	failingNode    = "director3"
	bgpConnections = 60
	// bootTime lets kube-proxy write its rules on a node that MetalLB already advertises.
	bootTime = 20 * time.Second
)

func (b *bench) compareBGP(ctx context.Context, balancers []balancer, commit, dir, page string) error {
	stop, err := deploy.BIRD{Lab: b.lab, Dir: dir, Output: b.out}.Start(ctx)
	if err != nil {
		return err
	}
	defer stop()
	var table strings.Builder
	out := io.MultiWriter(b.out, &table)
	fmt.Fprintf(out, "Measured on %s at commit %s.\n\n", time.Now().Format(time.DateOnly), commit)
	fmt.Fprint(out, "| system | event | connections that moved | connections that survived | failed requests | failing |\n|---|---|---|---|---|---|\n")
	if err := errors.Join(b.deployPods(ctx), balancers[0].installBGP(ctx)); err != nil {
		return err
	}
	if _, err := b.createService(ctx, 0); err != nil {
		return err
	}
	for i, lb := range balancers {
		events := b.bgpEvents(lb)
		if i > 0 {
			events = append(b.migrationEvents(balancers[i-1], lb), events...)
		}
		for _, e := range events {
			if err := b.runBGPEvent(ctx, lb, e, out); err != nil {
				return fmt.Errorf("%s, %s: %w", lb.name, e.name, err)
			}
		}
	}
	if page == "" {
		return nil
	}
	return harness.BenchmarkSection("bgp", "bench-bgp").Write(page, table.String())
}

// migrationEvents follow the migration guide, after the power cut of bgpEvents.
func (b *bench) migrationEvents(from, to balancer) []event {
	return []event{
		{name: "it is installed beside MetalLB", inject: to.installBGP, prepare: func(ctx context.Context) error {
			return errors.Join(b.start(ctx, from, failingNode), b.awaitNextHops(ctx, 3), waiting.For(ctx, bootTime))
		}},
		{name: "MetalLB is deleted", prepare: to.settle, inject: func(ctx context.Context) error {
			return errors.Join(from.uninstall(ctx), b.awaitNextHops(ctx, 3))
		}},
	}
}

// bgpEvents end when the router has reacted.
func (b *bench) bgpEvents(lb balancer) []event {
	exclude := func(value string, remaining int) func(context.Context) error {
		return func(ctx context.Context) error {
			patch := fmt.Appendf(nil, `{"metadata":{"labels":{%q:%s}}}`, corev1.LabelNodeExcludeBalancers, value)
			node := &corev1.Node{Name: failingNode}
			return errors.Join(b.api.Patch(ctx, node, client.RawPatch(types.MergePatchType, patch)), b.awaitNextHops(ctx, remaining))
		}
	}
	all := func(ctx context.Context) error { return errors.Join(lb.settle(ctx), b.awaitNextHops(ctx, 3)) }
	return []event{
		{name: "a node is taken out", prepare: all, inject: exclude(`""`, 2)},
		{name: "it is added again", prepare: lb.settle, inject: exclude("null", 3)},
		{name: "it loses power", prepare: all, inject: func(ctx context.Context) error {
			return errors.Join(b.lab.Kill(ctx, failingNode), b.awaitNextHops(ctx, 2))
		}},
	}
}

func (b *bench) runBGPEvent(ctx context.Context, lb balancer, e event, out io.Writer) error {
	if err := errors.Join(e.prepare(ctx), waiting.For(ctx, connectionAge)); err != nil {
		return err
	}
	options, ports := b.options(), []int(nil)
	options.Dial = b.lab.DialFrom(b.client, func() int { b.lastPort++; ports = append(ports, b.lastPort); return b.lastPort })
	held, err := load.Hold(ctx, options, bgpConnections)
	if err != nil {
		return err
	}
	defer func() { _ = held.Close() }()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	recorder, wait := load.Start(loading, b.options())
	before, err := b.nextHops(ctx, ports)
	if err := errors.Join(err, waiting.For(ctx, connectionAge)); err != nil {
		return err
	}
	from := time.Now()
	if err := errors.Join(e.inject(ctx), waiting.For(ctx, connectionAge)); err != nil {
		return err
	}
	to := time.Now()
	stop()
	wait()
	after, err := b.nextHops(ctx, ports)
	if err != nil {
		return err
	}
	lost, sum, moved := held.Probe(10*time.Second), load.Summarize(recorder.Results(from, to)), 0
	for i := range before {
		if before[i] != after[i] {
			moved++
		}
	}
	fmt.Fprintf(out, "| %s | %s | %d | %d of %d | %d of %d | %.1f s |\n",
		lb.name, e.name, moved, bgpConnections-len(lost), bgpConnections, sum.Failed, sum.Requests, sum.Failing.Seconds())
	return nil
}

var nextHop = regexp.MustCompile(`via \S+`)

// nextHops returns where the router sends the connection from each of the client's ports.
func (b *bench) nextHops(ctx context.Context, ports []int) ([]string, error) {
	hops := make([]string, len(ports))
	for i, port := range ports {
		lookup := fmt.Sprintf("ip route get %s from 192.168.12.10 iif eth1 ipproto tcp sport %d dport 80", b.vip, port)
		route, err := b.lab.Output(ctx, cluster.Router, strings.Fields(lookup)...)
		if err != nil {
			return nil, err
		}
		hops[i] = nextHop.FindString(route)
	}
	return hops, nil
}

func (b *bench) awaitNextHops(ctx context.Context, n int) error {
	return waiting.Until(ctx, startTimeout, fmt.Sprintf("the router to use %d nodes", n), func() (bool, error) {
		route, err := b.lab.Output(ctx, cluster.Router, "ip", "route", "show", b.vip)
		return len(nextHop.FindAllString(route, -1)) == n, err
	})
}
