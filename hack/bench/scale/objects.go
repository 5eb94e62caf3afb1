package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
)

func healthCheck(kind v1alpha1.HealthCheckType, interval time.Duration) []v1alpha1.HealthCheck {
	return []v1alpha1.HealthCheck{{
		Type: kind, Interval: metav1.Duration{Duration: interval}, Timeout: metav1.Duration{Duration: 5 * time.Second},
		FailureThreshold: 2, RetryInterval: metav1.Duration{Duration: time.Second}, SuccessThreshold: 1,
	}}
}

func virtualServer(number int, checks []v1alpha1.HealthCheck) *v1alpha1.VirtualServer {
	vs := harness.VirtualServer(plan.Name(number), plan.VIP(number), plan.ServersOf(number))
	vs.Spec.HealthChecks = slices.Clone(checks)
	return vs
}

// prepare replaces all hosts and virtual servers.
func prepare(ctx context.Context, rig *harness.Rig, count int, checks []v1alpha1.HealthCheck) error {
	if err := rig.Step(ctx, nil, "up"); err != nil {
		return err
	}
	if err := rig.API.DeleteDirectorState(ctx); err != nil {
		return err
	}
	old := &metav1.PartialObjectMetadataList{}
	old.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("VirtualServerList"))
	if err := harness.Retry(ctx, func(ctx context.Context) error { return rig.API.List(ctx, old) }); err != nil {
		return fmt.Errorf("listing virtual servers: %w", err)
	}
	err := harness.WriteEach(ctx, len(old.Items), func(ctx context.Context, i int) error {
		return client.IgnoreNotFound(rig.API.Delete(ctx, &old.Items[i]))
	})
	if err != nil {
		return fmt.Errorf("deleting virtual servers: %w", err)
	}
	err = harness.WriteEach(ctx, count, func(ctx context.Context, i int) error {
		return client.IgnoreAlreadyExists(rig.API.Create(ctx, virtualServer(i, checks)))
	})
	if err != nil {
		return fmt.Errorf("creating virtual servers: %w", err)
	}
	return nil
}
