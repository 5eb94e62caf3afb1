//go:build envtest

package selftest

import (
	"context"
	"errors"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

func TestAwait(t *testing.T) {
	s := apiserver.New(t)
	api, err := client.NewWithWatch(s.Config, client.Options{Scheme: s.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	name := metav1.ObjectMeta{Namespace: "default", Name: "test"}
	service := &corev1.Service{ObjectMeta: name, Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: 80}}}}
	if err := api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	exists := func(*corev1.Service) (bool, string) { return true, "" }

	t.Run("another kind was written last", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		if err := api.Create(ctx, &corev1.ConfigMap{ObjectMeta: name}); err != nil {
			t.Fatal(err)
		}
		if err := await(ctx, api, &corev1.ServiceList{}, service, exists); err != nil {
			t.Error(err)
		}
	})

	t.Run("the cache has the object of an earlier run", func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		successor := service.DeepCopy()
		successor.UID = "successor"
		if err := await(ctx, api, &corev1.ServiceList{}, successor, exists); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("await() = %v, want a timeout", err)
		}
	})
}
