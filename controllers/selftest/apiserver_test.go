//go:build envtest

package selftest

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// cluster simulates the kubelets, the DaemonSet controller and the manager. If lost is set, the
// replies of node-b are lost.
type cluster struct {
	t    *testing.T
	api  client.WithWatch
	lost string
	// failed, if set, is the status of the client pod on node-b.
	failed *corev1.PodStatus
}

// follow calls do in the background for each new object of a kind.
func follow[T client.Object](ctx context.Context, c cluster, list client.ObjectList, do func(T) error) {
	if err := c.api.List(ctx, list); err != nil {
		c.t.Fatal(err)
	}
	events, err := c.api.Watch(ctx, list, apiserver.FromVersion(list.GetResourceVersion()))
	if err != nil {
		c.t.Fatal(err)
	}
	go func() {
		for event := range events.ResultChan() {
			if object, ok := event.Object.(T); ok && event.Type == watch.Added {
				if err := do(object); err != nil && ctx.Err() == nil {
					c.t.Error(err)
				}
			}
		}
	}()
}

func (c cluster) run(ctx context.Context) {
	follow(ctx, c, &appsv1.DaemonSetList{}, func(set *appsv1.DaemonSet) error {
		var errs error
		for _, node := range []string{"node-a", "node-b"} {
			pod := &corev1.Pod{Namespace: set.Namespace, GenerateName: "answers-", Labels: set.Spec.Template.Labels, Spec: set.Spec.Template.Spec}
			pod.Spec.NodeName = node
			errs = errors.Join(errs, c.api.Create(ctx, pod))
		}
		set.Status = appsv1.DaemonSetStatus{DesiredNumberScheduled: 2, NumberReady: 2, ObservedGeneration: set.Generation}
		return errors.Join(errs, c.api.Status().Update(ctx, set))
	})
	follow(ctx, c, &corev1.ServiceList{}, func(service *corev1.Service) error {
		if service.Spec.Type != corev1.ServiceTypeLoadBalancer {
			return nil
		}
		service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}}
		service.Status.Conditions = []metav1.Condition{{
			Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonAnnounced, LastTransitionTime: metav1.Now(),
		}}
		return c.api.Status().Update(ctx, service)
	})
	follow(ctx, c, &corev1.PodList{}, func(pod *corev1.Pod) error {
		args := pod.Spec.Containers[0].Args
		if len(args) == 0 || args[0] != ArgClient {
			return nil
		}
		message := ""
		if c.lost != "" {
			message = args[2] // The address of node-b.
		}
		pod.Status.Phase = corev1.PodSucceeded
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: "test", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Message: message}},
		}}
		if c.failed != nil && pod.Spec.NodeName == "node-b" {
			pod.Status = *c.failed
		}
		return c.api.Status().Update(ctx, pod)
	})
}

func TestRunFindsTheNodeWhoseAnswersAreLost(t *testing.T) {
	s := apiserver.New(t)
	api, err := client.NewWithWatch(s.Config, client.Options{Scheme: s.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	own := &corev1.Pod{Namespace: "default", Name: "test", Spec: corev1.PodSpec{
		Containers: []corev1.Container{{Name: "test", Image: "manager", Command: []string{"/manager"}}},
	}}
	account := &corev1.ServiceAccount{Namespace: "default", Name: "default"}
	if err := errors.Join(client.IgnoreAlreadyExists(api.Create(t.Context(), account)), api.Create(t.Context(), own)); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		lost       string
		failed     *corev1.PodStatus
		want       error
		wantOutput string
	}{
		"all answer":                 {wantOutput: successMessage},
		"replies of a node are lost": {lost: "node-b", want: ErrLost, wantOutput: "Replies from pods on node-b do not reach node-a, node-b"},
		"the kubelet rejects a pod": {
			failed: &corev1.PodStatus{Phase: corev1.PodFailed, Reason: "OutOfpods", Message: "Pod was rejected"},
			want:   errClientFailed, wantOutput: "node-b: the client pod failed: OutOfpods: Pod was rejected",
		},
		"a pod is killed": {
			failed: &corev1.PodStatus{Phase: corev1.PodFailed, ContainerStatuses: []corev1.ContainerStatus{{
				Name: "test", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{ExitCode: 137, Reason: "OOMKilled"}},
			}}},
			want: errClientFailed, wantOutput: "node-b: the client pod failed: exit code 137: OOMKilled",
		},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, done := context.WithTimeout(t.Context(), time.Minute)
			defer done()
			cluster{t, api, tc.lost, tc.failed}.run(ctx)
			var output strings.Builder
			err := Test{Client: api, Pod: own, Out: &output}.Run(ctx)
			fmt.Fprint(&output, err)
			if !errors.Is(err, tc.want) || !strings.Contains(output.String(), tc.wantOutput) {
				t.Errorf("%v, after %q; want %v and %q", err, output.String(), tc.want, tc.wantOutput)
			}
			var services corev1.ServiceList
			if err := api.List(t.Context(), &services, client.InNamespace("default")); err != nil || len(services.Items) != 1 {
				t.Errorf("%v, and %d Services are left besides Kubernetes' own", err, len(services.Items)-1)
			}
			// Delete this run's pods, as the garbage collector would.
			var pods corev1.PodList
			if err := api.List(t.Context(), &pods, client.InNamespace("default")); err != nil {
				t.Fatal(err)
			}
			for i := range pods.Items {
				if slices.Contains(pods.Items[i].Spec.Containers[0].Args, ArgClient) {
					t.Errorf("the client pod %s was not deleted", pods.Items[i].Name)
				}
				if pods.Items[i].Name != own.Name {
					if err := api.Delete(t.Context(), &pods.Items[i], client.GracePeriodSeconds(0)); err != nil {
						t.Error(err)
					}
				}
			}
		})
	}
}
