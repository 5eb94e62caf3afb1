//go:build install && envtest

package install

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// interruptUninstall ends helm uninstall while it waits for a Job whose pod does not start, and returns that Job.
func (c cluster) interruptUninstall(t *testing.T) *batchv1.Job {
	t.Helper()
	helm := exec.CommandContext(t.Context(), os.Getenv("HELM"), "uninstall", "lvs-operator", "--namespace", namespace, "--kubeconfig", c.kubeconfig)
	must(t, helm.Start())
	var jobs batchv1.JobList
	eventually(t, func() error {
		if err := c.Client.List(t.Context(), &jobs, client.InNamespace(namespace)); err != nil || len(jobs.Items) > 0 {
			return err
		}
		return errors.New("Helm has not created its Job")
	})
	must(t, helm.Process.Kill())
	_ = helm.Wait() // It reports the signal.
	return &jobs.Items[0]
}

func TestInterruptedUninstallation(t *testing.T) {
	c := newRunningCluster(t)
	c.install(t)
	job := c.interruptUninstall(t)
	upgrade := upgradeCommand("--reuse-values", "--set", "director.logLevel=debug", "--kubeconfig", c.kubeconfig)
	if _, err := run(t, "HELM", upgrade...); !strings.Contains(fmt.Sprint(err), "has no deployed releases") {
		t.Errorf("got %v, want the message that the guide quotes", err)
	}

	t.Log("a rollback keeps the DaemonSet, which the leftover Job would accept")
	c.run(t, "HELM", strings.Fields(strings.Replace(codeBlock(t, "uninstall.md", "sh keep"), "REVISION", "1", 1))[1:]...)
	account := job.Spec.Template.Spec.ServiceAccountName
	if left := c.run(t, "KUBECTL", "get", "serviceaccount", account, "--namespace", namespace, "--ignore-not-found"); left != "" {
		t.Errorf("the leftover Job still has its account:\n%s", left)
	}
	c.run(t, "HELM", upgrade...)

	t.Log("the Job of the upgraded release works")
	must(t, c.Client.Delete(t.Context(), job, client.PropagationPolicy(metav1.DeletePropagationBackground)))
	job = c.interruptUninstall(t)
	output, err := c.jobCommand(t, job).CombinedOutput()
	if err != nil || c.pool(t).Annotations[v1alpha1.AnnotationRemoval] == "" {
		t.Errorf("the Job ended with %v, want a marked pool:\n%s", err, output)
	}

	t.Log("the same Job spares the next installation")
	c.run(t, "HELM", "uninstall", "lvs-operator", "--namespace", namespace, "--no-hooks")
	time.Sleep(time.Until(job.CreationTimestamp.Add(time.Second))) // The Job accepts a DaemonSet of its own second.
	c.install(t, "--skip-crds")
	output, err = c.jobCommand(t, job).CombinedOutput()
	if err == nil || !strings.Contains(string(output), "does not belong to the current installation") {
		t.Errorf("the leftover Job ended with %v, want a refusal:\n%s", err, output)
	}
	if c.pool(t).Annotations[v1alpha1.AnnotationRemoval] != "" {
		t.Error("the leftover Job has marked the new pool for removal")
	}
}
