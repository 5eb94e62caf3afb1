package main

import (
	"context"
	"fmt"
	"time"

	"github.com/moby/ipvs"
	"golang.org/x/sync/errgroup"

	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// changes is the number of weight changes that oneChange times.
	changes       = 10
	changeTimeout = 2 * time.Minute
	// changePollInterval is the resolution of the measurement.
	changePollInterval = time.Millisecond
	// changePause is the idle time after each change.
	changePause = 500 * time.Millisecond
	// statusWriters is the number of concurrent status writes.
	statusWriters = 16
)

// oneChange changes the weight of one real server in a few virtual servers, and then reverts it. It
// times each change from the API request until the kernel has the new weight.
func oneChange(ctx context.Context, count int) (any, error) {
	server, err := newAPIClient(1)
	if err != nil {
		return nil, err
	}
	handle, err := openTable(network.Director1)
	if err != nil {
		return nil, err
	}
	defer handle.Close()
	var seconds []float64
	for _, weight := range []int{2, 1} {
		for i := range changes / 2 {
			number := i * count / (changes / 2)
			duration, err := change(ctx, server, handle, number, weight)
			if err != nil {
				return nil, err
			}
			seconds = append(seconds, duration)
			if err := waiting.For(ctx, changePause); err != nil {
				return nil, err
			}
		}
	}
	return seconds, nil
}

func change(ctx context.Context, server *apiClient, handle *ipvs.Handle, number, weight int) (float64, error) {
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	body := fmt.Appendf(nil, `[{"op": "replace", "path": "/spec/realServers/0/weight", "value": %d}]`, weight)
	began := time.Now()
	if err := server.patch(ctx, virtualServerPath(plan.Name(number)), jsonPatch, body); err != nil {
		return 0, err
	}
	for {
		destinations, err := destinationsOf(handle, number)
		if err != nil {
			return 0, err
		}
		for _, destination := range destinations {
			if destination.Weight == weight && destination.Address.String() == plan.ServersOf(number)[0].String() {
				return time.Since(began).Seconds(), nil
			}
		}
		if err := waiting.For(ctx, changePollInterval); err != nil {
			return 0, fmt.Errorf("waiting for weight %d of a server of %s: %w", weight, plan.Name(number), err)
		}
	}
}

// bareStatuses writes the status of each virtual server once, as fast as possible. It uses server-side
// apply, as directors do.
func bareStatuses(ctx context.Context, count int) (any, error) {
	server, err := newAPIClient(statusWriters)
	if err != nil {
		return nil, err
	}
	now := time.Now().UTC().Format(time.RFC3339)
	began := time.Now()
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(statusWriters)
	for number := range count {
		group.Go(func() error {
			body := fmt.Appendf(nil, `{"apiVersion": "lvs-operator.io/v1alpha1", "kind": "VirtualServer",
				"metadata": {"name": %q, "namespace": "default"}, "status": {"conditions": [
				{"type": "Ready", "status": "True", "reason": "Bench", "message": "written by a benchmark", "lastTransitionTime": %q},
				{"type": "Bench", "status": "True", "reason": "Bench", "message": "written by a benchmark", "lastTransitionTime": %q}]}}`,
				plan.Name(number), now, now)
			return server.patch(ctx, virtualServerPath(plan.Name(number))+"/status?fieldManager=bench&force=true", applyPatch, body)
		})
	}
	if err := group.Wait(); err != nil {
		return nil, err
	}
	return time.Since(began).Seconds(), nil
}
