//go:build install

package install

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// namespace is created by config/default, and is the chart's release namespace.
const namespace = "lvs-operator-system"

// objects are rendered objects, keyed by kind and name. The namespace is not part of the key, so
// that comparisons cover it.
type objects map[string]*unstructured.Unstructured

// kustomize renders a base.
func kustomize(t *testing.T, base string) objects {
	t.Helper()
	text, err := run(t, "KUBECTL", "kustomize", filepath.Join(root, base))
	if err != nil {
		t.Fatal(err)
	}
	rendered := decode(t, text)
	for _, object := range rendered {
		// kubectl 1.33 gives these cluster-scoped kinds a namespace, which the API server ignores.
		if strings.HasPrefix(object.GetKind(), "ValidatingAdmissionPolicy") {
			object.SetNamespace("")
		}
	}
	return rendered
}

// chart renders the release lvs-operator without CRDs and hooks.
func chart(t *testing.T, arguments ...string) objects {
	t.Helper()
	text, err := template(t, append([]string{"--no-hooks"}, arguments...)...)
	if err != nil {
		t.Fatal(err)
	}
	return decode(t, text)
}

// hooks renders only the chart's hooks.
func hooks(t *testing.T, arguments ...string) objects {
	t.Helper()
	text, err := template(t, arguments...)
	if err != nil {
		t.Fatal(err)
	}
	all := decode(t, text)
	for key := range chart(t, arguments...) {
		delete(all, key)
	}
	return all
}

func template(t *testing.T, arguments ...string) ([]byte, error) {
	t.Helper()
	path := filepath.Join(root, "charts/lvs-operator")
	return run(t, "HELM", append([]string{"template", "lvs-operator", path, "--namespace", namespace}, arguments...)...)
}

// run executes the program in an environment variable and returns its standard output. An error
// includes its standard error.
func run(t *testing.T, variable string, arguments ...string) ([]byte, error) {
	t.Helper()
	program := os.Getenv(variable)
	if program == "" {
		t.Fatalf("%s is not set: it names the program to run; make test-install sets it", variable)
	}
	var stderr bytes.Buffer
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Stderr = &stderr
	text, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w: %s", command.Args, err, stderr.String())
	}
	return text, nil
}

// specHash ends the name of the Job. decode removes it.
var specHash = regexp.MustCompile(`-[0-9a-f]{6}$`)

func decode(t *testing.T, text []byte) objects {
	t.Helper()
	found := objects{}
	decoder := yaml.NewYAMLOrJSONDecoder(bytes.NewReader(text), 4096)
	for {
		object := &unstructured.Unstructured{}
		err := decoder.Decode(&object.Object)
		if errors.Is(err, io.EOF) {
			return found
		}
		if err != nil {
			t.Fatalf("%v in %s", err, text)
		}
		if len(object.Object) == 0 {
			continue
		}
		object.SetName(specHash.ReplaceAllString(object.GetName(), ""))
		key := object.GetKind() + "/" + object.GetName()
		if found[key] != nil {
			t.Fatalf("%s is rendered twice", key)
		}
		found[key] = object
	}
}

// typed converts a rendered object to T. It fails the test if the object has unknown fields.
func typed[T any](t *testing.T, rendered objects, key string) T {
	t.Helper()
	var into T
	object := rendered[key]
	if object == nil {
		t.Fatalf("there is no %s", key)
	}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructuredWithValidation(object.Object, &into, true); err != nil {
		t.Fatalf("%s: %v", key, err)
	}
	return into
}

// saved returns the name of a temporary file with this text.
func saved(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "saved.yaml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
