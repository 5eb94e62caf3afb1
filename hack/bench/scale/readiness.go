package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

const (
	statusTimeout = 20 * time.Minute
	// quietPeriod is longer than the gap between consecutive status writes of a director.
	quietPeriod = 3 * time.Second
)

// isReady reports whether a virtual server is Ready and all its real servers are up.
func isReady(vs *v1alpha1.VirtualServer) bool {
	return meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) &&
		vs.Status.Display != nil && vs.Status.Display.RealServers == fmt.Sprintf("%d/%d", plan.ServersPerVIP, plan.ServersPerVIP)
}

// isDown reports whether a virtual server is not Ready and all its real servers are down.
func isDown(vs *v1alpha1.VirtualServer) bool {
	return meta.IsStatusConditionFalse(vs.Status.Conditions, v1alpha1.ConditionReady) &&
		vs.Status.Display != nil && vs.Status.Display.RealServers == fmt.Sprintf("0/%d", plan.ServersPerVIP)
}

// awaitStatuses waits until count virtual servers match, and returns that time.
func awaitStatuses(ctx context.Context, api client.WithWatch, count int, match func(*v1alpha1.VirtualServer) bool) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for {
		at, err := watchStatuses(ctx, api, count, match)
		if err == nil || ctx.Err() != nil {
			return at, err
		}
	}
}

var errWatchEnded = errors.New("the watch ended")

// watchStatuses is awaitStatuses for the duration of one watch.
func watchStatuses(ctx context.Context, api client.WithWatch, count int, match func(*v1alpha1.VirtualServer) bool) (time.Time, error) {
	var list v1alpha1.VirtualServerList
	if err := api.List(ctx, &list); err != nil {
		return time.Time{}, fmt.Errorf("listing virtual servers: %w", err)
	}
	matching := map[string]struct{}{}
	observe := func(vs *v1alpha1.VirtualServer) {
		if match(vs) {
			matching[vs.Name] = struct{}{}
		} else {
			delete(matching, vs.Name)
		}
	}
	for i := range list.Items {
		observe(&list.Items[i])
	}
	if len(matching) >= count {
		return time.Now(), nil
	}
	changes, err := api.Watch(ctx, &v1alpha1.VirtualServerList{}, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: list.ResourceVersion}})
	if err != nil {
		return time.Time{}, fmt.Errorf("watching virtual servers: %w", err)
	}
	defer changes.Stop()
	for {
		select {
		case <-ctx.Done():
			return time.Time{}, fmt.Errorf("%d of %d statuses are as expected: %w", len(matching), count, ctx.Err())
		case change, open := <-changes.ResultChan():
			if !open || change.Type == watch.Error {
				return time.Time{}, errWatchEnded
			}
			if vs, ok := change.Object.(*v1alpha1.VirtualServer); ok {
				observe(vs)
			}
			if len(matching) >= count {
				return time.Now(), nil
			}
		}
	}
}

// awaitQuiet waits until no virtual server has changed for quietPeriod. Pending status writes would
// take CPU time from the next measurement.
func awaitQuiet(ctx context.Context, api client.WithWatch) error {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	for {
		err := watchUntilQuiet(ctx, api)
		if !errors.Is(err, errWatchEnded) {
			return err
		}
	}
}

// watchUntilQuiet is awaitQuiet for the duration of one watch.
func watchUntilQuiet(ctx context.Context, api client.WithWatch) error {
	var list v1alpha1.VirtualServerList
	if err := api.List(ctx, &list, client.Limit(1)); err != nil {
		return fmt.Errorf("listing virtual servers: %w", err)
	}
	changes, err := api.Watch(ctx, &v1alpha1.VirtualServerList{}, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: list.ResourceVersion}})
	if err != nil {
		return fmt.Errorf("watching virtual servers: %w", err)
	}
	defer changes.Stop()
	quiet := time.NewTimer(quietPeriod)
	defer quiet.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("virtual servers keep changing: %w", ctx.Err())
		case <-quiet.C:
			return nil
		case change, open := <-changes.ResultChan():
			if !open || change.Type == watch.Error {
				return errWatchEnded
			}
			quiet.Reset(quietPeriod)
		}
	}
}
