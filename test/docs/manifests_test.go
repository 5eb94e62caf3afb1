//go:build envtest

package docs

import (
	"fmt"
	"regexp"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

var (
	documentSeparator = regexp.MustCompile(`(?m)^[ \t]*---.*$`)
	apiVersionKey     = regexp.MustCompile(`(?m)^[ \t]*apiVersion: `)
	// gitOpsGroups have no definitions here. make test-gitops uses their examples.
	gitOpsGroups = []string{"argoproj.io", "helm.cattle.io", "helm.toolkit.fluxcd.io", "source.toolkit.fluxcd.io"}
	// talosKinds are documents of a machine configuration, and not Kubernetes objects.
	talosKinds = []string{"KernelModuleConfig", "NetworkRuleConfig"}
)

// TestManifestsApply validates every object in the Markdown files and in config/samples. Each
// yaml block must contain complete objects; a fragment fails the test. test/install applies the blocks of chart values.
func TestManifestsApply(t *testing.T) {
	c := client.WithFieldValidation(apiserver.New(t).Client, "Strict")
	blocks := 0
	for _, page := range files(t, ".", "*.md") {
		text := read(t, page)
		if apiVersionKey.MatchString(fencedBlock.ReplaceAllString(text, "")) {
			t.Errorf("%s has a manifest outside a fenced block", page)
		}
		for i, block := range fencedBlock.FindAllStringSubmatch(text, -1) {
			if block[1] == "console" {
				continue // It is the output of a tutorial, which test/e2e compares.
			}
			// A block with a name, such as "yaml values", is a fragment that another test applies.
			if slices.Contains([]string{"yaml", "yml"}, block[1]) || apiVersionKey.MatchString(block[2]) {
				blocks++
				t.Run(fmt.Sprintf("%s/block %d", page, i+1), func(t *testing.T) { apply(t, c, block[2]) })
			}
		}
	}
	if blocks == 0 {
		t.Error("found no manifests in the Markdown files")
	}
	for _, sample := range files(t, "config/samples", "*.yaml") {
		if sample != "config/samples/kustomization.yaml" {
			t.Run(sample, func(t *testing.T) { apply(t, c, read(t, sample)) })
		}
	}
}

// apply creates each object of a manifest in a dry run, because examples share names.
func apply(t *testing.T, c client.Client, manifest string) {
	t.Helper()
	for _, document := range documentSeparator.Split(manifest, -1) {
		object := &unstructured.Unstructured{}
		if err := yaml.UnmarshalStrict([]byte(document), &object.Object); err != nil {
			t.Fatal(err)
		}
		if slices.Contains(gitOpsGroups, object.GroupVersionKind().Group) || slices.Contains(talosKinds, object.GetKind()) {
			continue
		}
		// The namespace is ignored for cluster-scoped kinds.
		if object.GetNamespace() == "" {
			object.SetNamespace(metav1.NamespaceDefault)
		}
		namespace := &corev1.Namespace{Name: object.GetNamespace()}
		if err := c.Create(t.Context(), namespace); client.IgnoreAlreadyExists(err) != nil {
			t.Fatal(err)
		}
		if err := c.Create(t.Context(), object, client.DryRunAll); err != nil {
			t.Errorf("%s %s: %v", object.GetKind(), object.GetName(), err)
		}
	}
}
