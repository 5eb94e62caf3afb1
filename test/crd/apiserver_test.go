//go:build envtest

package crd

import (
	"context"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// server is shared by all tests in this package, so each test must use unique object names or dry
// runs.
var server *apiserver.Server

func TestMain(m *testing.M) { apiserver.Main(m, func(s *apiserver.Server) { server = s }) }

// create creates an object and deletes it when the test ends.
func create(ctx context.Context, t *testing.T, object client.Object) {
	t.Helper()
	if err := server.Client.Create(ctx, object); err != nil {
		t.Fatalf("creating %s: %v", object.GetName(), err)
	}
	t.Cleanup(func() {
		if err := server.Client.Delete(context.WithoutCancel(ctx), object); err != nil {
			t.Errorf("deleting %s: %v", object.GetName(), err)
		}
	})
}
