//go:build install && envtest

package install

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// runningCluster stands in for the kubelet of the manager and of the chart's Jobs.
type runningCluster struct {
	cluster
	// programs is the directory that stands for the image.
	programs string
}

func newRunningCluster(t *testing.T) runningCluster {
	t.Helper()
	return runningCluster{cluster: newCluster(t), programs: t.TempDir()}
}

// program returns the path of one of the image's programs, and builds it on first use.
func (c runningCluster) program(t *testing.T, path string) string {
	t.Helper()
	file := filepath.Join(c.programs, path)
	if _, err := os.Stat(file); err == nil {
		return file
	}
	build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s", "-o", file, root+"/cmd"+path)
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	return file
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// command returns the program of a pod, with its arguments and the permissions of its service account.
func (c runningCluster) command(ctx context.Context, t *testing.T, pod *corev1.PodSpec, more ...string) *exec.Cmd {
	t.Helper()
	config, err := clientcmd.LoadFromFile(c.kubeconfig)
	must(t, err)
	for _, user := range config.AuthInfos {
		user.Impersonate = "system:serviceaccount:" + namespace + ":" + pod.ServiceAccountName
	}
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, clientcmd.WriteToFile(*config, kubeconfig))
	var arguments []string
	for _, argument := range pod.Containers[0].Args {
		// With this flag, the program would connect to the example's address.
		if !strings.HasPrefix(argument, "--control-plane=") {
			arguments = append(arguments, strings.ReplaceAll(argument, "$(NAMESPACE)", namespace))
		}
	}
	program := c.program(t, pod.Containers[0].Command[0])
	return exec.CommandContext(ctx, program, slices.Concat(arguments, more, []string{"--kubeconfig=" + kubeconfig})...)
}

// startManager runs the manager of the release, if it has one.
func (c runningCluster) startManager(t *testing.T) (stop func()) {
	t.Helper()
	var deployments appsv1.DeploymentList
	must(t, c.Client.List(t.Context(), &deployments, client.InNamespace(namespace)))
	if len(deployments.Items) == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(t.Context())
	command := c.command(ctx, t, &deployments.Items[0].Spec.Template.Spec, "--metrics-bind-address=0", "--health-bind-address=0")
	// The manager then releases its Lease.
	command.Cancel = func() error { return command.Process.Signal(syscall.SIGTERM) }
	var log strings.Builder
	command.Stderr = &log
	must(t, command.Start())
	return func() {
		cancel()
		_ = command.Wait() // It returns the context's error.
		if t.Failed() {
			t.Logf("manager:\n%s", &log)
		}
	}
}

// helm runs Helm, and meanwhile the Jobs of its hooks.
func (c runningCluster) helm(t *testing.T, arguments ...string) error {
	t.Helper()
	ended := make(chan error, 1)
	go func() {
		_, err := run(t, "HELM", append(slices.Clone(arguments), "--kubeconfig", c.kubeconfig)...)
		ended <- err
	}()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(200 * time.Millisecond):
		}
		c.runJobs(t)
	}
}

// runJobs runs the Jobs that have not started.
func (c runningCluster) runJobs(t *testing.T) {
	t.Helper()
	var jobs batchv1.JobList
	must(t, c.Client.List(t.Context(), &jobs, client.InNamespace(namespace)))
	for _, job := range jobs.Items {
		if job.Status.StartTime == nil {
			c.runJob(t, &job)
		}
	}
}

// mountConfigMap writes a pod's only volume into a directory, and changes the pod's arguments to name that.
func (c runningCluster) mountConfigMap(t *testing.T, pod *corev1.PodSpec) {
	t.Helper()
	var volume corev1.ConfigMap
	must(t, c.Client.Get(t.Context(), client.ObjectKey{Namespace: namespace, Name: pod.Volumes[0].ConfigMap.Name}, &volume))
	directory := t.TempDir()
	for name, content := range volume.Data {
		must(t, os.WriteFile(filepath.Join(directory, name), []byte(content), 0o600))
	}
	container := &pod.Containers[0]
	for i, argument := range container.Args {
		container.Args[i] = strings.Replace(argument, "="+container.VolumeMounts[0].MountPath, "="+directory, 1)
	}
}

// jobCommand returns the program of a Job's pod, with the variables that a kubelet would take from that pod's labels.
func (c runningCluster) jobCommand(t *testing.T, job *batchv1.Job) *exec.Cmd {
	t.Helper()
	pod := &job.Spec.Template
	command := c.command(t.Context(), t, &pod.Spec)
	for _, variable := range pod.Spec.Containers[0].Env {
		for key, value := range pod.Labels {
			if from := variable.ValueFrom; from != nil && from.FieldRef.FieldPath == "metadata.labels['"+key+"']" {
				command.Env = append(command.Environ(), variable.Name+"="+value)
			}
		}
	}
	return command
}

func (c runningCluster) runJob(t *testing.T, job *batchv1.Job) {
	t.Helper()
	pod := &job.Spec.Template.Spec
	if len(pod.Volumes) > 0 {
		c.mountConfigMap(t, pod)
	}
	now := metav1.Now()
	output, err := c.jobCommand(t, job).CombinedOutput()
	t.Logf("Job %s: %v\n%s", job.Name, err, output)
	job.Status = batchv1.JobStatus{StartTime: &now, CompletionTime: &now, Succeeded: 1}
	conditions := []batchv1.JobConditionType{batchv1.JobSuccessCriteriaMet, batchv1.JobComplete}
	if err != nil {
		job.Status = batchv1.JobStatus{StartTime: &now, Failed: 1}
		conditions = []batchv1.JobConditionType{batchv1.JobFailureTarget, batchv1.JobFailed}
	}
	for _, condition := range conditions {
		job.Status.Conditions = append(job.Status.Conditions, batchv1.JobCondition{Type: condition, Status: corev1.ConditionTrue})
	}
	must(t, c.Client.Status().Update(t.Context(), job))
}

// upgradeCommand keeps all revisions, so that tests can return to the first.
func upgradeCommand(more ...string) []string {
	path := filepath.Join(root, "charts/lvs-operator")
	return append([]string{"upgrade", "lvs-operator", path, "--namespace", namespace, "--history-max=0"}, more...)
}
