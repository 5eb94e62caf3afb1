package agent

import (
	"context"
	"errors"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/faulttest"
)

func TestFailedRequestsOfTheStatusWriter(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := errors.Join(corev1.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		api := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(&v1alpha1.RealServerNode{}).
			WithObjects(&corev1.Node{Name: "worker", UID: "node"}).Build()
		w := statusWriter{client: run.Wrap(api, &v1alpha1.RealServerNodeList{}), events: events.NewFakeRecorder(10), node: "worker"}
		return func() error { return w.write(t.Context(), nodeState{}) }
	})
}

// withReliableLists keeps the many lists of a reconcile out of a sweep, because each run is slow.
type withReliableLists struct {
	client.Client
	reliable client.Reader
}

func (c withReliableLists) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	return c.reliable.List(ctx, list, opts...)
}

func TestFailedRequestsOfTheGateWriter(t *testing.T) {
	faulttest.Sweep(t, func(t *testing.T, run *faulttest.Run) func() error {
		vs, service := serviceServer("first", "web", "web", "192.0.2.1")
		// The gate of web must stay closed, because the pod is not an endpoint yet. That of db must open.
		f := newFixture(t, pod("web", "web"), pod("db", "db"), vs, service)
		api := withReliableLists{run.Wrap(f.api, &corev1.PodList{}), f.api}
		f.controller.Client, f.controller.Live = api, api
		return func() error { _, err := f.controller.Reconcile(t.Context(), request); return err }
	})
}

// An agent that took a failed list for an empty one would remove its rules.
func TestFailedListsOfTheCluster(t *testing.T) {
	api, failure := newFixture(t).api, errors.New("injected")
	for _, kind := range []client.ObjectList{&v1alpha1.VirtualServerList{}, &v1alpha1.DirectorPoolList{}, &v1alpha1.DirectorList{}} {
		failing := interceptor.NewClient(api, interceptor.Funcs{
			List: func(ctx context.Context, c client.WithWatch, list client.ObjectList, opts ...client.ListOption) error {
				if reflect.TypeOf(list) == reflect.TypeOf(kind) {
					return failure
				}
				return c.List(ctx, list, opts...)
			},
		})
		if _, err := readCluster(t.Context(), failing); !errors.Is(err, failure) {
			t.Errorf("a failed %T gives the error %v", kind, err)
		}
	}
}
