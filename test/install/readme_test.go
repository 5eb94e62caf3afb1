//go:build install && envtest

package install

import (
	"path/filepath"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/plan"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// TestExampleIsAccepted installs the chart as the README describes, follows the guide to a first VirtualServer,
// and passes the stored objects to the directors' admission code.
func TestExampleIsAccepted(t *testing.T) {
	c := newCluster(t)
	c.install(t)
	c.run(t, "HELM", readme.AllowExample(t)...)
	example := readme.Example(t)
	if err := client.WithFieldValidation(c.Client, "Strict").Create(t.Context(), example); err != nil {
		t.Fatal(err)
	}

	var vs v1alpha1.VirtualServer
	if err := c.Client.Get(t.Context(), client.ObjectKeyFromObject(example), &vs); err != nil {
		t.Fatal(err)
	}
	var pool v1alpha1.DirectorPool
	if err := c.Client.Get(t.Context(), client.ObjectKey{Name: vs.Spec.DirectorPoolName}, &pool); err != nil {
		t.Fatal(err)
	}
	if got := pool.Spec.IPVS.TCPTimeout.Duration; got != 3*time.Hour {
		t.Errorf("the pool's tcpTimeout is %s, want 3h", got)
	}
	keys := plan.Keys(&vs)
	if len(keys) == 0 {
		t.Fatal("the example has no address")
	}
	for _, key := range keys {
		_, rejections := plan.For(plan.Snapshot{
			Key: key, Pool: &pool, VirtualServers: []v1alpha1.VirtualServer{vs},
			NamespaceLabels: map[string]map[string]string{vs.Namespace: {}},
		})
		for _, rejection := range rejections {
			t.Errorf("directors reject the example: %s: %s", rejection.Reason, rejection.Message)
		}
	}

	t.Run("samples apply", func(t *testing.T) {
		// The sample pool has the name of the chart's pool.
		c.run(t, "KUBECTL", "apply", "--server-side", "--force-conflicts", "--validate=strict", "-k", filepath.Join(root, "config/samples"))
	})
}
