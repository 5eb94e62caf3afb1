//go:build install

package install

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestUninstallHooksMatchKustomize(t *testing.T) {
	got := hooks(t)
	// Applying config/uninstall is a real uninstallation, so its Job is unconditional.
	delete(got, "ConfigMap/lvs-operator-no-hooks")
	containers, _, _ := unstructured.NestedFieldNoCopy(got["Job/lvs-operator-uninstall"].Object, "spec", "template", "spec", "containers")
	delete(containers.([]any)[0].(map[string]any), "envFrom")
	for key, object := range got {
		annotations := object.GetAnnotations()
		events := "pre-delete"
		if object.GetKind() == "ServiceAccount" {
			events += ",pre-rollback"
		}
		if annotations["helm.sh/hook"] != events || annotations["helm.sh/hook-delete-policy"] != "before-hook-creation,hook-succeeded" {
			t.Errorf("%s has annotations %v", key, annotations)
		}
		if early := annotations["helm.sh/hook-weight"] == "-1"; early == (object.GetKind() == "Job") {
			t.Errorf("%s has the wrong hook weight, want RBAC objects before the Job", key)
		}
		object.SetAnnotations(nil)
	}
	wantSame(t, kustomize(t, "config/uninstall"), got)
}

func TestUninstallJobHasADeadlineAfterItsTimeout(t *testing.T) {
	for timeout, want := range map[string]int64{"4m30s": 390, "1h08m": 4200} {
		job := typed[batchv1.Job](t, hooks(t, "--set", "uninstall.timeout="+timeout), "Job/lvs-operator-uninstall")
		if diff := cmp.Diff(&want, job.Spec.ActiveDeadlineSeconds); diff != "" {
			t.Errorf("the deadline for %s differs (-want +got):\n%s", timeout, diff)
		}
	}
}

func TestUninstallJob(t *testing.T) {
	got := hooks(t, "--set", "image.repository=example/director,image.tag=v1,image.pullPolicy=Always,uninstall.timeout=10m",
		"--set-json", `imagePullSecrets=[{"name":"pull"}]`, "--set-json", `director.tolerations=[{"key":"edge","operator":"Exists"}]`,
		"--set", "apiServer.host=192.168.11.10,apiServer.port=8443")
	pod := typed[batchv1.Job](t, got, "Job/lvs-operator-uninstall").Spec.Template.Spec
	job := pod.Containers[0]
	want := []string{"uninstall", "--namespace=$(NAMESPACE)", "--daemonset=lvs-operator-director", "--realserver-daemonset=lvs-operator-realserver", "--timeout=10m"}
	if diff := cmp.Diff(want, job.Args); diff != "" {
		t.Errorf("arguments differ (-want +got):\n%s", diff)
	}
	found := fmt.Sprint(job.Image, " ", job.ImagePullPolicy, " ", pod.ImagePullSecrets, " ", pod.Tolerations[0].Key, " ",
		variable(job, "KUBERNETES_SERVICE_HOST"), ":", variable(job, "KUBERNETES_SERVICE_PORT"))
	if want := "example/director:v1 Always [{pull}] edge 192.168.11.10:8443"; found != want {
		t.Errorf("the Job has %s, want %s", found, want)
	}
	yes, no := true, false
	wantContext := &corev1.SecurityContext{
		AllowPrivilegeEscalation: &no, ReadOnlyRootFilesystem: &yes, Capabilities: &corev1.Capabilities{Drop: []corev1.Capability{"ALL"}},
	}
	if diff := cmp.Diff(wantContext, job.SecurityContext); diff != "" || !*pod.SecurityContext.RunAsNonRoot || len(pod.Volumes) != 0 {
		t.Errorf("the Job has unnecessary privileges (-want +got):\n%s", diff)
	}
	var source strings.Builder
	for _, text := range contents(t, root+"/cmd/director/app/*.go") {
		source.WriteString(text)
	}
	for _, argument := range job.Args[1:] {
		flag, _, _ := strings.Cut(strings.TrimPrefix(argument, "--"), "=")
		if !strings.Contains(source.String(), fmt.Sprintf(", %q, ", flag)) {
			t.Errorf("cmd/director/app has no flag for %s", argument)
		}
	}
}
