//go:build install && envtest

package install

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestRenderedChartUninstallsNothing(t *testing.T) {
	c := newCluster(t)
	c.run(t, "KUBECTL", "apply", "--server-side", "-f", root+"/config/default/namespace.yaml", "-f", root+"/charts/lvs-operator/crds")
	c.run(t, "KUBECTL", "wait", "--for=condition=Established", "crd", "--all")
	for _, values := range []string{"image.tag=first", "image.tag=second", "image.tag=second,uninstall.timeout=10m"} {
		text, err := template(t, "--set", "range=192.0.2.200-192.0.2.210,"+values)
		if err != nil {
			t.Fatal(err)
		}
		if bytes.Index(text, []byte("HOOKS_IGNORED")) > bytes.Index(text, []byte("\nkind: Job")) {
			t.Error("the Job is applied before the ConfigMap that disables it")
		}
		file := filepath.Join(t.TempDir(), "rendered.yaml")
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		c.run(t, "KUBECTL", "apply", "-f", file)
	}
	if c.jobMarksPool(t) {
		t.Error("the Job has made the directors leave")
	}
}

func TestJobOfHelmReleaseUninstalls(t *testing.T) {
	c := newCluster(t)
	c.install(t)
	if !c.jobMarksPool(t) {
		t.Error("the Job has not made the directors leave")
	}
}

// jobMarksPool runs the program of the uninstall Job with the environment that a kubelet would give
// it, and reports whether the pool is then marked for removal.
func (c cluster) jobMarksPool(t *testing.T) bool {
	t.Helper()
	container := typed[batchv1.Job](t, hooks(t), "Job/lvs-operator-uninstall").Spec.Template.Spec.Containers[0]
	command := exec.CommandContext(t.Context(), "go", "run", root+"/cmd/director")
	for _, argument := range append(container.Args, "--kubeconfig="+c.kubeconfig) {
		command.Args = append(command.Args, strings.ReplaceAll(argument, "$(NAMESPACE)", namespace))
	}
	for _, source := range container.EnvFrom {
		var config corev1.ConfigMap
		err := c.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: source.ConfigMapRef.Name}, &config)
		if client.IgnoreNotFound(err) != nil {
			t.Fatal(err)
		}
		for name, value := range config.Data {
			command.Env = append(command.Environ(), name+"="+value)
		}
	}
	if output, err := command.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return c.pool(t).Annotations[v1alpha1.AnnotationRemoval] != ""
}
