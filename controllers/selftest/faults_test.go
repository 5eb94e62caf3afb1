package selftest

import (
	"context"
	"errors"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

// watchSuccess answers each watch with the final status of a working cluster. await skips the other kinds.
func watchSuccess(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) (watch.Interface, error) {
	events := watch.NewRaceFreeFake()
	events.Add(&appsv1.DaemonSet{Status: appsv1.DaemonSetStatus{DesiredNumberScheduled: 1, NumberReady: 1}})
	events.Add(&corev1.Service{Status: corev1.ServiceStatus{
		LoadBalancer: corev1.LoadBalancerStatus{Ingress: []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}}},
		Conditions:   []metav1.Condition{{Type: v1alpha1.ConditionAddressReady, Status: metav1.ConditionTrue}},
	}})
	events.Add(&corev1.Pod{Status: corev1.PodStatus{
		Phase:             corev1.PodSucceeded,
		ContainerStatuses: []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}},
	}})
	return events, nil
}

func TestFailedRequests(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), appsv1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	own := &corev1.Pod{Namespace: "lvs", Name: "test", Spec: corev1.PodSpec{Containers: []corev1.Container{{}}}}
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		api := fake.NewClientBuilder().WithScheme(scheme).WithInterceptorFuncs(interceptor.Funcs{Watch: watchSuccess}).Build()
		var output strings.Builder
		test := Test{Client: run.Wrap(api, &appsv1.DaemonSetList{}, &corev1.ServiceList{}, &corev1.PodList{}), Pod: own, Out: &output}
		return func() error {
			// Helm deletes the pod of the previous test, and with it all objects that it owns.
			for _, kind := range []client.Object{&appsv1.DaemonSet{}, &corev1.Service{}, &corev1.Pod{}} {
				if err := api.DeleteAllOf(t.Context(), kind, client.InNamespace(own.Namespace)); err != nil {
					t.Fatal(err)
				}
			}
			server := &corev1.Pod{ObjectMeta: test.meta("server", test.labels()), Spec: corev1.PodSpec{NodeName: "node-a"}}
			if err := api.Create(t.Context(), server); err != nil {
				t.Fatal(err)
			}
			output.Reset()
			err := test.Run(t.Context())
			// A failed deletion does not change the result, so only the output reports it.
			if err == nil && strings.Contains(output.String(), faulttest.ErrInjected.Error()) {
				return faulttest.ErrInjected
			}
			return err
		}
	})
}
