package main

import (
	"context"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// await polls until check returns nil.
func await(ctx context.Context, what string, check func() error) error {
	return waiting.Until(ctx, 3*time.Minute, what, func() (bool, error) { return true, check() })
}

// holder returns the director that holds the Lease, or an empty string.
func (d *demo) holder(ctx context.Context) (string, error) {
	var lease coordinationv1.Lease
	err := d.rig.API.Get(ctx, client.ObjectKey{Namespace: objects.Namespace, Name: "default-0"}, &lease)
	if err != nil || lease.Spec.HolderIdentity == nil {
		return "", client.IgnoreNotFound(err)
	}
	return *lease.Spec.HolderIdentity, nil
}

func (d *demo) awaitHolder(ctx context.Context, want string) error {
	return await(ctx, want+" to take over", func() error {
		holder, err := d.holder(ctx)
		if err == nil && holder != want {
			err = fmt.Errorf("%q holds the Lease", holder)
		}
		return err
	})
}

// awaitPair waits until one director is active and the other could take over the open connections.
func (d *demo) awaitPair(ctx context.Context) (active, standby string, err error) {
	err = await(ctx, "two ready directors", func() error {
		if active, err = d.holder(ctx); err != nil {
			return err
		}
		standby = network.Director1
		if active == network.Director1 {
			standby = network.Director2
		}
		var directors v1alpha1.DirectorList
		if err := d.rig.API.List(ctx, &directors); err != nil {
			return err
		}
		ready := map[string]bool{}
		for _, director := range directors.Items {
			conditions := director.Status.Conditions
			ready[director.Name] = meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionAlive) &&
				meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionCandidate) &&
				meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionConnectionsSynced) &&
				!meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionKernelAnswers)
		}
		if !ready[active] || !ready[standby] {
			return fmt.Errorf("%q is active, and readiness is %v", active, ready)
		}
		return nil
	})
	return active, standby, err
}

// awaitServers waits until the VirtualServer has the given number of ready real servers.
func (d *demo) awaitServers(ctx context.Context, want int32) error {
	return await(ctx, fmt.Sprintf("%d ready real servers", want), func() error {
		var vs v1alpha1.VirtualServer
		if err := d.rig.API.Get(ctx, d.virtualServer, &vs); err != nil {
			return err
		}
		if counts := vs.Status.RealServerCounts; counts == nil || counts.Ready != want {
			return fmt.Errorf("VirtualServer %s shows %+v", d.virtualServer, counts)
		}
		return nil
	})
}

// awaitReady waits until the VirtualServer is Ready, which includes that its VIP is announced.
func (d *demo) awaitReady(ctx context.Context) error {
	return await(ctx, "a Ready VirtualServer", func() error {
		var vs v1alpha1.VirtualServer
		err := d.rig.API.Get(ctx, d.virtualServer, &vs)
		if err == nil && !meta.IsStatusConditionTrue(vs.Status.Conditions, v1alpha1.ConditionReady) {
			err = fmt.Errorf("VirtualServer %s has the conditions %+v", d.virtualServer, vs.Status.Conditions)
		}
		return err
	})
}
