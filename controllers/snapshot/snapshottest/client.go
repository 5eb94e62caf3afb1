package snapshottest

import (
	"errors"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Client returns a fake client with the objects. The indexes function must pass the results of
// snapshot.Indexes to its argument, because this package cannot import snapshot.
func Client(t testing.TB, indexes func(index func(client.Object, map[string]client.IndexerFunc)), objects ...client.Object) client.WithWatch {
	t.Helper()
	scheme := runtime.NewScheme()
	if err := errors.Join(clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme)); err != nil {
		t.Fatal(err)
	}
	builder := fake.NewClientBuilder().WithScheme(scheme).WithObjects(objects...)
	indexes(func(object client.Object, by map[string]client.IndexerFunc) {
		for name, field := range by {
			builder.WithIndex(object, name, field)
		}
	})
	return builder.Build()
}
