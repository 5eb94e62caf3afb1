package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
)

// round collects the samples for one number of VIPs.
type round struct {
	rig     *harness.Rig
	options options
	vips    int
	out     io.Writer
	samples samples
	http    httpSamples
}

// run measures paths on new hosts: those without kube-proxy, and then those in the cluster.
func (r *round) run(ctx context.Context, paths []plan.Path) error {
	if len(paths) == 0 {
		return nil
	}
	if err := errors.Join(r.rig.API.DeleteDirectorState(ctx), createIdleVIPs(ctx, r.rig.API, r.vips)); err != nil {
		return err
	}
	if err := r.rig.Step(ctx, nil, append([]string{"up", strconv.Itoa(r.vips)}, namesOf(paths)...)...); err != nil {
		return err
	}
	inCluster := plan.Select(paths, true)
	if err := r.measure(ctx, plan.Select(paths, false)); err != nil || len(inCluster) == 0 {
		return err
	}
	if err := r.rig.Step(ctx, nil, "join"); err != nil {
		return err
	}
	return r.measure(ctx, inCluster)
}

func (r *round) measure(ctx context.Context, paths []plan.Path) error {
	if r.options.http && len(paths) > 0 {
		var measured httpSamples
		err := r.rig.Step(ctx, &measured, append([]string{"http", strconv.Itoa(r.options.rounds)}, namesOf(paths)...)...)
		r.http = append(r.http, measured...)
		return err
	}
	err := r.sample(ctx, "measure", r.options.rounds, paths)
	if err == nil && r.options.profile != "" {
		err = r.profile(ctx, paths)
	}
	if err == nil && r.options.worst && r.vips == 1 {
		err = r.sample(ctx, "worst", 1, withWorstCases(paths))
	}
	return err
}

// withWorstCases returns our paths and kube-proxy's.
func withWorstCases(paths []plan.Path) []plan.Path {
	return slices.DeleteFunc(slices.Clone(paths), func(p plan.Path) bool {
		return !strings.Contains(p.Title, "ours") && p.Via.Name != plan.Proxy.Name
	})
}

func (r *round) sample(ctx context.Context, step string, rounds int, paths []plan.Path) error {
	if len(paths) == 0 {
		return nil
	}
	var measured samples
	err := r.rig.Step(ctx, &measured, append([]string{step, strconv.Itoa(rounds)}, namesOf(paths)...)...)
	r.samples = append(r.samples, measured...)
	return err
}

// profile prints perf's report for each path. With one sample per profilePackets instructions, a
// function's number of samples equals its instructions per operation.
func (r *round) profile(ctx context.Context, paths []plan.Path) error {
	script := fmt.Sprintf(`cd /run && $%s record -o perf.data -qBN -e cpu-clock -c %s %s flood %[2]s "$0" "$1" &&
		$%[1]s report -i perf.data -q --stdio -F sample,sym | head -n 40`, programs.Perf.Env(), profilePackets, programs.Runner)
	for _, path := range paths {
		if path.TCPOnly {
			continue
		}
		report, err := r.rig.Output(ctx, "sh", "-c", script, path.Name, r.options.profile)
		if err != nil {
			return err
		}
		fmt.Fprintf(r.out, "\nApproximate instructions (%s) on path %s, including client and server:\n%s", r.options.profile, path.Name, report)
	}
	return nil
}
