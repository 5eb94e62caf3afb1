package main

import (
	"context"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// The second VIP and its Deployment.
const (
	farmVIP      = "192.168.11.201"
	farm         = "farm"
	farmReplicas = 3
	farmNode     = "worker1"
	// farmRate is the number of new connections per second to the pods, and farmTimeout their
	// timeout. On an emulated node each connection costs about 20 ms of CPU time, and starting a
	// pod takes the whole CPU.
	farmRate    = 10
	farmTimeout = 10 * time.Second
)

// Names of the pod steps.
const podsForwarding, podsRestart = "pods", "podsRestart"

// deployFarm creates the Deployment and its VirtualServer, and waits until all pods are ready real
// servers.
func (s *stage) deployFarm(ctx context.Context) error {
	for _, object := range []client.Object{farmDeployment(), farmServer()} {
		if err := s.api.Create(ctx, object); client.IgnoreAlreadyExists(err) != nil {
			return fmt.Errorf("creating the pods and their VirtualServer: %w", err)
		}
	}
	began := time.Now()
	if err := s.awaitRollout(ctx); err != nil {
		return err
	}
	err := await(ctx, "all pods to receive connections", func() (bool, error) {
		var now v1alpha1.VirtualServer
		err := s.api.Get(ctx, client.ObjectKeyFromObject(farmServer()), &now)
		return err == nil && now.Status.RealServerCounts != nil && now.Status.RealServerCounts.Ready == farmReplicas, err
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(s.out, "A Deployment of %d pods behind %s: all in service after %s.\n", farmReplicas, farmVIP, time.Since(began).Round(time.Second))
	return nil
}

func farmDeployment() *appsv1.Deployment { return deploy.Farm(farm, farmNode, farmReplicas) }

func farmServer() *v1alpha1.VirtualServer {
	return &v1alpha1.VirtualServer{
		Namespace: "default", Name: farm,
		Spec: v1alpha1.VirtualServerSpec{
			Addresses:    []v1alpha1.IPAddress{farmVIP},
			Ports:        []v1alpha1.Port{{Name: "http", Port: 80, Protocol: v1alpha1.ProtocolTCP}},
			Scheduler:    v1alpha1.SchedulerRoundRobin,
			PodSelector:  &metav1.LabelSelector{MatchLabels: map[string]string{"app": farm}},
			HealthChecks: []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckTCP, Timeout: metav1.Duration{Duration: 3 * time.Second}}},
		},
	}
}

// forwardToPods measures requests to the pods while nothing fails.
func (s *stage) forwardToPods(ctx context.Context) (step, error) {
	return s.underFarmLoad(ctx, podsForwarding, func() error { return waiting.For(ctx, forwardingTime) })
}

// restartPods performs a rolling restart of the Deployment.
func (s *stage) restartPods(ctx context.Context) (step, error) {
	return s.underFarmLoad(ctx, podsRestart, func() error {
		d := farmDeployment()
		patch := fmt.Sprintf(`{"spec":{"template":{"metadata":{"annotations":{"restarted":%q}}}}}`, time.Now().Format(time.RFC3339))
		if err := s.api.Patch(ctx, d, client.RawPatch(types.MergePatchType, []byte(patch))); err != nil {
			return fmt.Errorf("restarting the pods: %w", err)
		}
		return s.awaitRollout(ctx)
	})
}

// awaitRollout waits for as long as the Deployment makes progress. A busy emulated node can take
// minutes for each pod.
func (s *stage) awaitRollout(ctx context.Context) error {
	return waiting.WhileProgressing(ctx, s.out, awaitTimeout, "the rollout", func() (string, bool, error) {
		d := farmDeployment()
		err := s.api.Get(ctx, client.ObjectKeyFromObject(d), d)
		st := d.Status
		done := st.ObservedGeneration == d.Generation && st.UpdatedReplicas == farmReplicas &&
			st.AvailableReplicas == farmReplicas && st.Replicas == farmReplicas
		return fmt.Sprintf("%d pods, %d up to date, %d available", st.Replicas, st.UpdatedReplicas, st.AvailableReplicas), done, err
	})
}

// underFarmLoad runs do while a client opens connections to the second VIP, and summarizes them.
func (s *stage) underFarmLoad(ctx context.Context, name string, do func() error) (step, error) {
	loading, end := context.WithCancel(ctx)
	defer end()
	from := time.Now()
	recorder, wait := load.Start(loading, load.Options{
		Address: farmVIP + ":80", Network: "tcp", Rate: farmRate, Timeout: farmTimeout, Dial: s.deployment.Lab.Dial(cluster.Client),
	})
	defer wait()
	defer end()
	if err := do(); err != nil {
		return step{}, err
	}
	end()
	wait()
	return stepOf(name, load.Summarize(recorder.Results(from, time.Now()))), nil
}
