//go:build e2e

package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
)

// updates upgrades from the last release under load, as the manual describes. Directors of both
// versions share the pool meanwhile. The VirtualServers are created under the released CRDs.
func updates(t *testing.T, s *suite) {
	s.labelDirector2(t, new("true"))
	t.Cleanup(func() { s.labelDirector2(t, nil) })
	s.awaitDirector(t, director2)
	s.createPairServers(t)
	s.awaitPair(t)
	next, err := deploy.New(t.Context(), s.lab, os.Stdout)
	if err != nil {
		t.Fatal(err)
	}
	s.wantNoLossWithin(t, slowResponse, func() {
		s.applyCRDs(t, next.Root)
		if err := next.Install(t.Context()); err != nil {
			t.Fatal(err)
		}
		s.awaitPair(t)
	})
	s.deployment = next
	for _, name := range []string{"pair", "pair-mh", "pair-ipv6", "pair-mh-ipv6"} {
		s.awaitReady(t, name)
	}
}

// applyCRDs does what kubectl apply --server-side --force-conflicts does with the chart's crds
// directory.
func (s *suite) applyCRDs(t *testing.T, root string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(root, "charts", "lvs-operator", "crds", "*.yaml"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found %d CRDs: %v", len(files), err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var definition unstructured.Unstructured
		if err := yaml.Unmarshal(text, &definition.Object); err != nil {
			t.Fatal(err)
		}
		if err := s.api.Apply(t.Context(), client.ApplyConfigurationFromUnstructured(&definition), client.FieldOwner("kubectl"), client.ForceOwnership); err != nil {
			t.Fatal(err)
		}
	}
}
