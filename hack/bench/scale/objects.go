package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/scale/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/stage"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

const (
	// writers is how many requests are under way at once: more make an API server on
	// two cores no faster.
	writers = 16
	// listening is the pool's delay of preemption, and so how long a director listens to
	// the other's connections before it is as good as that one.
	listening = 2 * time.Second
)

// pool has the API's defaults, but for the delay of preemption. Nobody preempts.
func pool() *v1alpha1.DirectorPool {
	return &v1alpha1.DirectorPool{
		ObjectMeta: metav1.ObjectMeta{Name: "default"},
		Spec: v1alpha1.DirectorPoolSpec{
			NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{cluster.DirectorLabel: "true"}},
			Interface:    &v1alpha1.Interface{Name: "eth0"},
			Election:     v1alpha1.Election{Preemption: v1alpha1.Preemption{Delay: &metav1.Duration{Duration: listening}}},
			Allow: []v1alpha1.AllowRule{{
				Addresses: []v1alpha1.AddressRange{plan.VIPs}, RealServers: []v1alpha1.AddressRange{plan.Servers},
			}},
		},
	}
}

// checks returns the one health check of all virtual servers.
func checks(kind v1alpha1.HealthCheckType, every time.Duration) []v1alpha1.HealthCheck {
	return []v1alpha1.HealthCheck{{
		Type: kind, Interval: metav1.Duration{Duration: every}, Timeout: metav1.Duration{Duration: 5 * time.Second},
		FailureThreshold: 2, RetryInterval: metav1.Duration{Duration: time.Second}, SuccessThreshold: 1,
	}}
}

func virtualServer(number int, by []v1alpha1.HealthCheck) *v1alpha1.VirtualServer {
	vs := &v1alpha1.VirtualServer{
		ObjectMeta: metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: plan.Name(number)},
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:    []v1alpha1.IPAddress{v1alpha1.IPAddress(plan.VIP(number).String())},
			Ports:        []v1alpha1.Port{{Name: "http", Port: plan.Port, Protocol: v1alpha1.ProtocolTCP}},
			Scheduler:    v1alpha1.SchedulerWeightedRoundRobin,
			HealthChecks: slices.Clone(by),
		},
	}
	for _, server := range plan.ServersOf(number) {
		vs.Spec.RealServers = append(vs.Spec.RealServers, v1alpha1.RealServer{
			Address: v1alpha1.IPAddress(server.String()), Weight: new(int32(1)),
		})
	}
	return vs
}

// setCount makes the API server have the first count virtual servers, and no others.
func setCount(ctx context.Context, api *stage.API, count int, by []v1alpha1.HealthCheck) error {
	list := &metav1.PartialObjectMetadataList{}
	list.SetGroupVersionKind(v1alpha1.GroupVersion.WithKind("VirtualServerList"))
	err := stage.Await(ctx, "listing virtual servers", func(ctx context.Context) error { return api.List(ctx, list) })
	if err != nil {
		return err
	}
	wanted := map[string]int{}
	for i := range count {
		wanted[plan.Name(i)] = i
	}
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(writers)
	for _, item := range list.Items {
		if _, stays := wanted[item.Name]; stays {
			delete(wanted, item.Name)
			continue
		}
		group.Go(func() error { return client.IgnoreNotFound(api.Delete(ctx, &item)) })
	}
	for _, number := range wanted {
		group.Go(func() error { return api.Ensure(ctx, virtualServer(number, by)) })
	}
	if err := group.Wait(); err != nil {
		return fmt.Errorf("making %d virtual servers: %w", count, err)
	}
	return nil
}
