//go:build envtest

package released

import (
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

var server *apiserver.Server

func TestMain(m *testing.M) { apiserver.Main(m, func(s *apiserver.Server) { server = s }) }

// objects returns the documents of a file in the snapshot.
func objects(t *testing.T, name string) (all []*unstructured.Unstructured) {
	t.Helper()
	for document := range strings.SplitSeq(string(read(t, snapshot, name)), "\n---\n") {
		object := &unstructured.Unstructured{}
		must(t, yaml.UnmarshalStrict([]byte(document), object))
		all = append(all, object)
	}
	return all
}

// TestManifestsApply uses dry runs, because some objects share a name.
func TestManifestsApply(t *testing.T) {
	strict := client.WithFieldValidation(server.Client, "Strict")
	for i, object := range objects(t, "manifests.yaml") {
		object.SetNamespace("default") // Cluster-scoped kinds ignore it.
		if err := strict.Create(t.Context(), object, client.DryRunAll); err != nil {
			t.Errorf("document %d, %s %s: %v", i+1, object.GetKind(), object.GetName(), err)
		}
	}
}

func TestStoredObjectsOpenWhole(t *testing.T) {
	for _, stored := range objects(t, "objects.yaml") {
		t.Run(stored.GetKind()+"/"+stored.GetName(), func(t *testing.T) {
			got := store(t, stored)
			wantContained(t, "", stored.Object, got.Object)

			typed, err := server.Scheme.New(stored.GroupVersionKind())
			must(t, err)
			text, err := got.MarshalJSON()
			must(t, err)
			must(t, yaml.UnmarshalStrict(text, typed))
		})
	}
}

// store creates an object with its status, and returns what the API server keeps of it.
func store(t *testing.T, object *unstructured.Unstructured) *unstructured.Unstructured {
	t.Helper()
	kept := object.DeepCopy()
	must(t, server.Client.Create(t.Context(), kept))
	if status, found := object.DeepCopy().Object["status"]; found {
		kept.Object["status"] = status
		must(t, server.Client.Status().Update(t.Context(), kept))
	}
	return kept
}

// wantContained allows additional fields in got, because a new field may have a default.
func wantContained(t *testing.T, path string, want, got any) {
	t.Helper()
	switch want := want.(type) {
	case map[string]any:
		fields, ok := got.(map[string]any)
		if !ok {
			t.Errorf("%s is %v, want %v", path, got, want)
			return
		}
		for name := range want {
			wantContained(t, path+"."+name, want[name], fields[name])
		}
	case []any:
		items, _ := got.([]any)
		if len(items) != len(want) {
			t.Errorf("%s is %v, want %v", path, got, want)
			return
		}
		for i := range want {
			wantContained(t, fmt.Sprintf("%s[%d]", path, i), want[i], items[i])
		}
	default:
		if got != want {
			t.Errorf("%s is %v, want %v", path, got, want)
		}
	}
}
