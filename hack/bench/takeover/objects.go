package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/bench/takeover/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// virtualServer returns the equivalent of the runner's keepalived.conf. The variant is a scheduler
// with an optional flag, in ipvsadm's notation: "mh-port".
func virtualServer(variant string) *v1alpha1.VirtualServer {
	scheduler, flag, _ := strings.Cut(variant, "-")
	vs := &v1alpha1.VirtualServer{
		Namespace: metav1.NamespaceDefault, Name: "web",
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:        []v1alpha1.IPAddress{plan.VIP},
			Ports:            []v1alpha1.Port{{Name: "http", Port: 80, Protocol: "TCP"}},
			Scheduler:        v1alpha1.Scheduler(scheduler),
			ForwardingMethod: "DR",
			HealthChecks: []v1alpha1.HealthCheck{{
				Type: "TCP", Interval: metav1.Duration{Duration: 6 * time.Second}, Timeout: metav1.Duration{Duration: 10 * time.Second},
				FailureThreshold: 2, RetryInterval: metav1.Duration{Duration: 3 * time.Second}, SuccessThreshold: 1,
			}},
		},
	}
	if flag != "" {
		vs.Spec.SchedulerFlags = []v1alpha1.SchedulerFlag{v1alpha1.SchedulerFlag(strings.ToUpper(flag[:1]) + flag[1:])}
	}
	for _, server := range plan.RealServers() {
		vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{
			Address: v1alpha1.IPAddress(server.IP()), Weight: new(int32(server.Weight)),
		})
	}
	return vs
}

// resetObjects replaces the objects of the previous round. No director may be running.
func resetObjects(ctx context.Context, api objects.Client, variant string) error {
	vs := virtualServer(variant)
	if err := errors.Join(api.DeleteDirectorState(ctx), client.IgnoreNotFound(api.Delete(ctx, vs))); err != nil {
		return fmt.Errorf("deleting the objects of the previous round: %w", err)
	}
	return api.Create(ctx, vs)
}

// awaitPair waits until one director holds the Lease, both are candidates with synchronized
// connections, and neither lets its kernel answer for the VIP, as a lone director does.
func awaitPair(ctx context.Context, api objects.Client) error {
	return programs.Poll(ctx, 200*time.Millisecond, 2*time.Minute, func(ctx context.Context) error {
		var lease coordinationv1.Lease
		if err := api.Get(ctx, client.ObjectKey{Namespace: objects.Namespace, Name: "default-0"}, &lease); err != nil {
			return err
		}
		if lease.Spec.HolderIdentity == nil || *lease.Spec.HolderIdentity == "" {
			return errors.New("the Lease has no holder")
		}
		var directors v1alpha1.DirectorList
		if err := api.List(ctx, &directors); err != nil {
			return err
		}
		return checkPair(directors.Items)
	})
}

func checkPair(directors []v1alpha1.Director) error {
	candidates := 0
	for _, director := range directors {
		switch conditions := director.Status.Conditions; {
		case meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionKernelAnswers):
			return fmt.Errorf("the kernel of %s answers for the VIP", director.Name)
		case !meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionConnectionsSynced):
			return fmt.Errorf("%s has not synchronized connections", director.Name)
		case meta.IsStatusConditionTrue(conditions, v1alpha1.ConditionCandidate):
			candidates++
		}
	}
	if candidates < 2 {
		return fmt.Errorf("%d directors are candidates, want 2", candidates)
	}
	return nil
}
