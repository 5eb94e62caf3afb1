//go:build envtest

package apiserver

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Manifests reads the objects in files, whose paths are relative to config/. Objects without a
// namespace get the given one; the API server ignores it for cluster-scoped kinds.
func Manifests(t *testing.T, namespace string, files ...string) []client.Object {
	t.Helper()
	_, here, _, _ := runtime.Caller(0)
	var all []client.Object
	for _, file := range files {
		text, err := os.ReadFile(filepath.Join(filepath.Dir(here), "../../config", file))
		if err != nil {
			t.Fatal(err)
		}
		decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096)
		for {
			object := &unstructured.Unstructured{}
			if err := decoder.Decode(&object.Object); errors.Is(err, io.EOF) {
				break
			} else if err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			if len(object.Object) == 0 {
				continue // The document has only comments.
			}
			if object.GetNamespace() == "" {
				object.SetNamespace(namespace)
			}
			all = append(all, object)
		}
	}
	return all
}
