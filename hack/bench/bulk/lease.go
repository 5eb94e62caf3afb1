package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
)

const leaseName = "default-0"

// leaseHistory is what a watch of the Lease has shown.
type leaseHistory struct {
	// changes counts acquisitions, also those of a holder whose own Lease had expired.
	changes    int
	longestGap time.Duration
}

func holder(ctx context.Context, api client.Reader) (string, error) {
	var lease coordinationv1.Lease
	err := api.Get(ctx, client.ObjectKey{Namespace: deploy.Namespace, Name: leaseName}, &lease)
	return ptr.Deref(lease.Spec.HolderIdentity, ""), err
}

// watchLease records the Lease's updates until stop is called.
func watchLease(ctx context.Context, api client.WithWatch) (stop func() (leaseHistory, error), err error) {
	updates, err := api.Watch(ctx, &coordinationv1.LeaseList{}, client.InNamespace(deploy.Namespace), client.MatchingFields{"metadata.name": leaseName})
	if err != nil {
		return nil, fmt.Errorf("watching the Lease: %w", err)
	}
	done := make(chan leaseHistory, 1)
	go func() {
		var history leaseHistory
		var last *coordinationv1.Lease
		var lastAt time.Time
		for update := range updates.ResultChan() {
			lease, ok := update.Object.(*coordinationv1.Lease)
			if ok && last != nil {
				history.longestGap = max(history.longestGap, time.Since(lastAt))
				if !lease.Spec.AcquireTime.Equal(last.Spec.AcquireTime) {
					history.changes++
				}
			}
			last, lastAt = lease, time.Now()
		}
		done <- history
	}()
	return func() (leaseHistory, error) {
		if len(done) > 0 {
			return leaseHistory{}, errors.New("the watch of the Lease ended early")
		}
		updates.Stop()
		return <-done, nil
	}, nil
}
