package main

import (
	"context"
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// measureRanges sets up paths with source ranges, and samples them if the ranges are enforced.
func measureRanges(ctx context.Context, rounds int, paths []plan.Path) ([]plan.Sample, error) {
	if err := up(ctx, 1, paths); err != nil {
		return nil, err
	}
	for _, path := range paths {
		for _, f := range plan.Families() {
			if err := checkRefusal(path, f); err != nil {
				return nil, fmt.Errorf("path %s over %s: %w", path.Name, f, err)
			}
		}
	}
	return measure(rounds, paths)
}

// checkRefusal fails unless a datagram from plan.Outsider is lost.
func checkRefusal(path plan.Path, f plan.Family) error {
	e, err := listen(path, plan.Datagram, f)
	defer e.close()
	if err := errors.Join(err, selectPathFrom(plan.Outsider, path, f)); err != nil {
		return err
	}
	return network.Do(plan.Outsider.Name, func() error {
		if err := e.connect(); err != nil {
			return err
		}
		if err := e.datagram(); !errors.Is(err, unix.EAGAIN) {
			return errors.Join(errors.New("a client outside the source ranges was not refused"), err)
		}
		return nil
	})
}
