package main

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
)

// measureChecks measures what health checks cost a director and keepalived, and writes the
// table into a page, if one is named.
func measureChecks(ctx context.Context, g *guest, page string, out io.Writer) error {
	var table strings.Builder
	both := io.MultiWriter(&table, out)
	fmt.Fprintf(both, "Measured on %s, of commit %s, on: %s.\n\n", time.Now().Format(time.DateOnly), g.commit, g.machine)
	fmt.Fprint(both, "| check | system | checks a minute | processor time a minute | for one check |\n|---|---|---|---|---|\n")
	idle, err := g.checking(ctx, "from-nothing", checks(v1alpha1.HealthCheckTCP, time.Hour))
	if err != nil {
		return err
	}
	fmt.Fprintf(both, "| none is due | ours | %.0f | %.1f s | |\n", idle.Checks, idle.CPUSeconds)
	for _, kind := range []v1alpha1.HealthCheckType{v1alpha1.HealthCheckTCP, v1alpha1.HealthCheckHTTP} {
		peer, err := g.checking(ctx, "keepalived-"+string(kind), nil)
		if err != nil {
			return err
		}
		theirs := 1000 * peer.CPUSeconds / peer.Checks
		fmt.Fprintf(both, "| %s | keepalived | %.0f | %.1f s | %.2f ms |\n", kind, peer.Checks, peer.CPUSeconds, theirs)
		own, err := g.checking(ctx, "from-nothing", checks(kind, plan.CheckSeconds*time.Second))
		if err != nil {
			return err
		}
		each := 1000 * (own.CPUSeconds - idle.CPUSeconds) / own.Checks
		fmt.Fprintf(both, "| %s | ours | %.0f | %.1f s | %.2f ms (%.1f×) |\n", kind, own.Checks, own.CPUSeconds, each, each/theirs)
	}
	if page == "" {
		return nil
	}
	return stage.Section{Begin: "<!-- checks: written by make bench-checks -->", End: "<!-- checks: end -->"}.Write(page, table.String())
}

// checking starts a system by a step of the runner, on a new network, and watches it.
func (g *guest) checking(ctx context.Context, start string, by []v1alpha1.HealthCheck) (plan.Checking, error) {
	if err := g.prepare(ctx, plan.Checked, by); err != nil {
		return plan.Checking{}, err
	}
	if _, err := ask[plan.Took](ctx, g, start, plan.Checked); err != nil {
		return plan.Checking{}, err
	}
	return ask[plan.Checking](ctx, g, "checking", plan.Checked)
}
