package app

import (
	"context"
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	directorcontroller "github.com/lvs-operator/lvs-operator/controllers/director"
)

var errStuck = errors.New("device or resource busy")

// fakeDirector is a stoppedDirector that counts cleanups.
type fakeDirector struct {
	decided bool
	pool    string
	err     error
	cleaned int
}

func (e *fakeDirector) MembershipKnown() bool { return e.decided }
func (e *fakeDirector) PoolName() string      { return e.pool }
func (e *fakeDirector) Cleanup(context.Context) error {
	e.cleaned++
	return e.err
}

// The node in all cases is lb-1, which has a Director object.
func TestCleanupIfRemoved(t *testing.T) {
	scheme := runtime.NewScheme()
	for _, add := range []func(*runtime.Scheme) error{clientgoscheme.AddToScheme, v1alpha1.AddToScheme} {
		if err := add(scheme); err != nil {
			t.Fatal(err)
		}
	}
	object := metav1.ObjectMeta{Name: "lb-1", Labels: map[string]string{"role": "lb"}}
	node := &corev1.Node{ObjectMeta: object}
	selecting := func(role string) *v1alpha1.DirectorPool {
		pool := &v1alpha1.DirectorPool{ObjectMeta: metav1.ObjectMeta{Name: "default"}}
		pool.Spec.NodeSelector = metav1.LabelSelector{MatchLabels: map[string]string{"role": role}}
		return pool
	}
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{
		Namespace: "lvs", Name: "director-x", UID: "pod", OwnerReferences: []metav1.OwnerReference{{Kind: "DaemonSet", Name: "directors", UID: "set", Controller: new(true)}},
	}}
	daemonSet := func(role string) *appsv1.DaemonSet {
		set := &appsv1.DaemonSet{ObjectMeta: metav1.ObjectMeta{Namespace: "lvs", Name: "directors", UID: "set"}}
		set.Spec.Template.Spec.NodeSelector = map[string]string{"role": role}
		return set
	}
	marked := func(mark string) *v1alpha1.DirectorPool {
		pool := selecting("lb")
		pool.Annotations = map[string]string{v1alpha1.AnnotationRemoval: mark}
		return pool
	}
	joined := fakeDirector{decided: true, pool: "default"}
	for name, tc := range map[string]struct {
		director fakeDirector
		objects  []client.Object
		// silent makes membership queries hang. Deletions still succeed.
		silent bool
		// failedDeletes is how many attempts to delete the Director fail.
		failedDeletes int
		queries       bool
		cleans        bool
		takes         time.Duration
		wantErr       error
	}{
		"already leaving, needs no query":       {director: fakeDirector{decided: true}, objects: []client.Object{node, selecting("lb")}, cleans: true},
		"already leaving, API server hangs":     {director: fakeDirector{decided: true}, silent: true, cleans: true},
		"Director deleted on the third attempt": {director: fakeDirector{decided: true}, failedDeletes: 2, cleans: true, takes: 2 * withdrawInterval},
		"node is in the pool":                   {director: joined, objects: []client.Object{node, selecting("lb")}, queries: true},
		"DaemonSet starts a successor":          {director: joined, objects: []client.Object{node, pod, selecting("lb"), daemonSet("lb")}, queries: true},
		"DaemonSet no longer selects the node":  {director: joined, objects: []client.Object{node, pod, selecting("lb"), daemonSet("web")}, queries: true, cleans: true},
		"DaemonSet is deleted":                  {director: joined, objects: []client.Object{node, pod, selecting("lb")}, queries: true},
		"no pool selects its node":              {director: joined, objects: []client.Object{node, selecting("web")}, queries: true, cleans: true},
		"its pool is being removed":             {director: joined, objects: []client.Object{node, pod, marked("set")}, queries: true, cleans: true},
		"another installation was removed":      {director: joined, objects: []client.Object{node, pod, marked("earlier")}, queries: true},
		"there is no pool":                      {director: joined, objects: []client.Object{node}, queries: true, cleans: true},
		"its node is gone":                      {director: joined, objects: []client.Object{selecting("lb")}, queries: true, cleans: true},
		"API server hangs":                      {director: joined, silent: true, queries: true, takes: time.Second},
		"undecided, node is in the pool":        {objects: []client.Object{node, selecting("lb")}, queries: true},
		"undecided, API server hangs":           {silent: true, queries: true, takes: time.Second},
		"failed cleanup keeps the Director":     {director: fakeDirector{decided: true, err: errStuck}, cleans: true, wantErr: errStuck},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				queried := false
				answer := func(ctx context.Context, about any) error {
					switch about.(type) {
					case *v1alpha1.Director, *v1alpha1.DirectorList, *v1alpha1.VirtualServerList:
						return nil // These requests are not membership queries.
					}
					queried = true
					if tc.silent {
						<-ctx.Done()
						return ctx.Err()
					}
					return nil
				}
				own := &v1alpha1.Director{ObjectMeta: metav1.ObjectMeta{Name: "lb-1"}}
				store := fake.NewClientBuilder().WithScheme(scheme).WithObjects(append(tc.objects, own)...).WithStatusSubresource(own).Build()
				live := interceptor.NewClient(store, interceptor.Funcs{
					Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
						if err := answer(ctx, into); err != nil {
							return err
						}
						return c.Get(ctx, key, into, options...)
					},
					List: func(ctx context.Context, c client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
						if err := answer(ctx, into); err != nil {
							return err
						}
						return c.List(ctx, into, options...)
					},
					Delete: func(ctx context.Context, c client.WithWatch, object client.Object, options ...client.DeleteOption) error {
						tc.failedDeletes--
						if tc.failedDeletes >= 0 {
							return errStuck
						}
						return c.Delete(ctx, object, options...)
					},
				})
				begun, director := time.Now(), tc.director
				err := cleanupIfRemoved(t.Context(), &director, live, "lb-1", directorcontroller.Installation{Reader: live, Namespace: "lvs", PodUID: "pod"}, slog.New(slog.DiscardHandler))
				if !errors.Is(err, tc.wantErr) || queried != tc.queries || (director.cleaned == 1) != tc.cleans || time.Since(begun) != tc.takes {
					t.Errorf("err = %v, queried %t, cleaned up %d times, took %s", err, queried, director.cleaned, time.Since(begun))
				}
				err = store.Get(t.Context(), client.ObjectKeyFromObject(own), own)
				if gone := apierrors.IsNotFound(err); gone != (tc.cleans && tc.wantErr == nil) {
					t.Errorf("Director deleted: %t (%v)", gone, err)
				}
			})
		})
	}
}
