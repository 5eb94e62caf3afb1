//go:build envtest

package main

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

var server *apiserver.Server

func TestMain(m *testing.M) { apiserver.Main(m, func(s *apiserver.Server) { server = s }) }

// TestManifestsApply applies the manifests from the README, docs and samples of all releases. It
// uses dry runs, because some objects share a name.
func TestManifestsApply(t *testing.T) {
	files, err := filepath.Glob("manifests/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	later, err := filepath.Glob("testdata/*/manifests/*.yaml")
	if err != nil {
		t.Fatal(err)
	}
	files = append(files, later...)
	applied := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, document := range regexp.MustCompile(`(?m)^---.*$`).Split(string(text), -1) {
			object := &unstructured.Unstructured{}
			if err := yaml.UnmarshalStrict([]byte(document), &object.Object); err != nil {
				t.Errorf("%s: %v", file, err)
				continue
			}
			if object.GetKind() != "DirectorPool" {
				object.SetNamespace("default")
			}
			strict := client.WithFieldValidation(server.Client, "Strict")
			if err := strict.Create(t.Context(), object, client.DryRunAll); err != nil {
				t.Errorf("%s: %s %s: %v", file, object.GetKind(), object.GetName(), err)
			}
			applied++
		}
	}
	if applied < 21 {
		t.Errorf("only %d objects were found", applied)
	}
}

// TestStoredObjectsRoundTrip stores every field of the first release and reads it back.
func TestStoredObjectsRoundTrip(t *testing.T) {
	vs, pool, reporting, prepared := virtualServer(), directorPool(), reportingDirector(), realServerNode()
	store(t, vs, pool, reporting, prepared)

	var gotVS v1alpha1.VirtualServer
	read(t, vs, &gotVS)
	compare(t, "VirtualServer", virtualServer().Spec, gotVS.Spec)
	compare(t, "VirtualServer", virtualServer().Status, gotVS.Status)
	var gotPool v1alpha1.DirectorPool
	read(t, pool, &gotPool)
	compare(t, "DirectorPool", directorPool().Spec, gotPool.Spec)
	var gotDirector v1alpha1.Director
	read(t, reporting, &gotDirector)
	compare(t, "Director", reportingDirector().Spec, gotDirector.Spec)
	compare(t, "Director", reportingDirector().Status, gotDirector.Status)
	var gotNode v1alpha1.RealServerNode
	read(t, prepared, &gotNode)
	compare(t, "RealServerNode", realServerNode().Spec, gotNode.Spec)
	compare(t, "RealServerNode", realServerNode().Status, gotNode.Status)

	t.Run("client report", func(t *testing.T) {
		if err := serve(t.Context(), server.Client, "kube-public", "served", []v1alpha1.IPAddress{"192.168.11.208"}); err != nil {
			t.Fatal(err)
		}
		var out bytes.Buffer
		if err := report(t.Context(), server.Client, &out); err != nil {
			t.Fatal(err)
		}
		for _, want := range []string{"default/everything", node, "Pending", "prepared on " + node} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("the report has no %q:\n%s", want, out.String())
			}
		}
	})
}

// store creates objects with their status.
func store(t *testing.T, objects ...client.Object) {
	t.Helper()
	for _, object := range objects {
		status := object.DeepCopyObject().(client.Object)
		if err := server.Client.Create(t.Context(), object); err != nil {
			t.Fatalf("creating %T: %v", object, err)
		}
		if _, without := object.(*v1alpha1.DirectorPool); without {
			continue
		}
		status.SetResourceVersion(object.GetResourceVersion())
		if err := server.Client.Status().Update(t.Context(), status); err != nil {
			t.Fatalf("writing the status of %T: %v", object, err)
		}
	}
}

func read(t *testing.T, stored, into client.Object) {
	t.Helper()
	if err := server.Client.Get(t.Context(), client.ObjectKeyFromObject(stored), into); err != nil {
		t.Fatal(err)
	}
}

func compare(t *testing.T, kind string, want, got any) {
	t.Helper()
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("%s (-stored +read):\n%s", kind, diff)
	}
}
