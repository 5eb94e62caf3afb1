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
	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

const (
	// statusLimit is many times what the slowest statuses take.
	statusLimit = 20 * time.Minute
	// calm is longer than between two statuses that directors write one after the other.
	calm = 3 * time.Second
	// pairPoll is the time between two looks at the Directors.
	pairPoll = 500 * time.Millisecond
)

// isReady says that a status shows a virtual server with all of its real servers.
func isReady(vs *v1alpha1.VirtualServer) bool {
	return meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) &&
		vs.Status.Display != nil && vs.Status.Display.RealServers == fmt.Sprintf("%d/%d", plan.Each, plan.Each)
}

// isDown says that a status shows a virtual server that nobody answers for.
func isDown(vs *v1alpha1.VirtualServer) bool {
	return meta.IsStatusConditionFalse(vs.Status.Conditions, v1alpha1.ConditionReady) &&
		vs.Status.Display != nil && vs.Status.Display.RealServers == fmt.Sprintf("0/%d", plan.Each)
}

// awaitStatuses returns when so many virtual servers are as they should be.
func awaitStatuses(ctx context.Context, api *stage.API, count int, right func(*v1alpha1.VirtualServer) bool) (time.Time, error) {
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	for {
		at, err := watchStatuses(ctx, api, count, right)
		if err == nil || ctx.Err() != nil {
			return at, err
		}
	}
}

var errWatchEnded = errors.New("the watch ended")

// watchStatuses does the same, as long as one watch lasts.
func watchStatuses(ctx context.Context, api *stage.API, count int, right func(*v1alpha1.VirtualServer) bool) (time.Time, error) {
	var list v1alpha1.VirtualServerList
	if err := api.List(ctx, &list); err != nil {
		return time.Time{}, fmt.Errorf("listing virtual servers: %w", err)
	}
	good := map[string]struct{}{}
	note := func(vs *v1alpha1.VirtualServer) {
		if right(vs) {
			good[vs.Name] = struct{}{}
		} else {
			delete(good, vs.Name)
		}
	}
	for i := range list.Items {
		note(&list.Items[i])
	}
	if len(good) >= count {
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
			return time.Time{}, fmt.Errorf("%d of %d statuses are right: %w", len(good), count, ctx.Err())
		case change, open := <-changes.ResultChan():
			if !open || change.Type == watch.Error {
				return time.Time{}, errWatchEnded
			}
			if vs, ok := change.Object.(*v1alpha1.VirtualServer); ok {
				note(vs)
			}
			if len(good) >= count {
				return time.Now(), nil
			}
		}
	}
}

// awaitCalm waits until no virtual server has changed for a while: what directors still have
// to write takes processor time.
func awaitCalm(ctx context.Context, api *stage.API) error {
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	for {
		err := watchUntilCalm(ctx, api)
		if !errors.Is(err, errWatchEnded) {
			return err
		}
	}
}

// watchUntilCalm does the same, as long as one watch lasts.
func watchUntilCalm(ctx context.Context, api *stage.API) error {
	var one v1alpha1.VirtualServerList
	if err := api.List(ctx, &one, client.Limit(1)); err != nil {
		return fmt.Errorf("listing virtual servers: %w", err)
	}
	changes, err := api.Watch(ctx, &v1alpha1.VirtualServerList{}, &client.ListOptions{Raw: &metav1.ListOptions{ResourceVersion: one.ResourceVersion}})
	if err != nil {
		return fmt.Errorf("watching virtual servers: %w", err)
	}
	defer changes.Stop()
	still := time.NewTimer(calm)
	defer still.Stop()
	for {
		select {
		case <-ctx.Done():
			return fmt.Errorf("virtual servers go on changing: %w", ctx.Err())
		case <-still.C:
			return nil
		case change, open := <-changes.ResultChan():
			if !open || change.Type == watch.Error {
				return errWatchEnded
			}
			still.Reset(calm)
		}
	}
}

// awaitPair waits until there are two directors either of which could serve, and the
// kernel of neither answers for want of another one. It returns their hosts.
func awaitPair(ctx context.Context, api *stage.API) (active, standby string, err error) {
	ctx, cancel := context.WithTimeout(ctx, statusLimit)
	defer cancel()
	for {
		var directors v1alpha1.DirectorList
		if err = api.List(ctx, &directors); err == nil {
			active, standby, err = rolesOf(directors.Items)
		}
		if err == nil {
			return active, standby, nil
		}
		if ended := waiting.For(ctx, pairPoll); ended != nil {
			return "", "", fmt.Errorf("waiting for a pair of directors: %w: %w", ended, err)
		}
	}
}

// rolesOf returns the hosts of a pair, or what is missing.
func rolesOf(directors []v1alpha1.Director) (active, standby string, err error) {
	for _, director := range directors {
		conditions := director.Status.Conditions
		switch {
		case meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionKernelAnswers):
			return "", "", fmt.Errorf("the kernel of %s answers", director.Name)
		case !meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionCandidate),
			!meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionConnectionsSynced):
		case len(director.Status.Groups) > 0:
			active = director.Spec.NodeName
		default:
			standby = director.Spec.NodeName
		}
	}
	if active == "" || standby == "" {
		return "", "", fmt.Errorf("of the candidates %q is active and %q stands by", active, standby)
	}
	return active, standby, nil
}
