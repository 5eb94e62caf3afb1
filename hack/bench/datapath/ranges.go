package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
)

// measureRanges returns the table of plan.RangePaths.
func measureRanges(ctx context.Context, rig *harness.Rig, rounds int) (string, error) {
	paths := plan.RangePaths()
	var err error
	for _, path := range paths {
		for _, f := range plan.Families() {
			err = errors.Join(err, rig.API.Create(ctx, restrictedVirtualServer(path, f)))
		}
	}
	if err != nil {
		return "", err
	}
	var measured samples
	err = rig.Step(ctx, &measured, append([]string{"ranges", strconv.Itoa(rounds)}, namesOf(paths)...)...)
	return measured.tableOf("Ours, DR", plan.Workloads(), paths), err
}

func restrictedVirtualServer(path plan.Path, f plan.Family) *v1alpha1.VirtualServer {
	vs := virtualServer(path.VIP, f)
	for _, clients := range path.SourceRanges(f) {
		vs.Spec.SourceRanges = append(vs.Spec.SourceRanges, v1alpha1.AddressRange(clients))
	}
	return vs
}
