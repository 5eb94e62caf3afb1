//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

const wrongTag = "not-pushed"

// firstAttempt is a cluster of one node, whose user follows the README before pushing the image.
type firstAttempt struct {
	*smoke
	helm, kubectlLVS string
}

// TestWrongImage starts over after an installation whose image does not exist. The image appears later, so the
// Job of the interrupted uninstallation runs beside the second installation.
func TestWrongImage(t *testing.T) {
	nodes := smokeNodes()
	nodes.Directors = 1
	a := &firstAttempt{smoke: &smoke{suite: newLab(t, nodes)}, kubectlLVS: filepath.Join(t.TempDir(), "kubectl-lvs")}
	a.setDirectorLabel(t, director1, nil)
	var err error
	a.deployment, err = deploy.NewOf(t.Context(), *product, a.lab, os.Stdout)
	noError(t, err)
	a.initialState = a.nodeStates(t)
	tools, err := toolchain.New(os.Stdout)
	noError(t, err)
	a.helm, err = tools.Helm(t.Context())
	noError(t, err)
	tools.Root = a.deployment.Root
	noError(t, tools.Own(t.Context(), "./cmd/kubectl-lvs", a.kubectlLVS))

	// The later steps do not depend on these two results.
	t.Run("the installation fails", a.installWrongTag)
	t.Run("check names the cause", a.diagnose)
	a.step(t, "the uninstallation is interrupted", a.interruptUninstall)
	a.step(t, "second attempt", a.installAgain)
	a.step(t, "the leftover Job starts", a.startLeftoverJob)
	a.step(t, "uninstall", a.uninstall)
}

// readmeCommand returns the README's Helm command with the lab's image and further arguments.
func (a *firstAttempt) readmeCommand(t *testing.T, more ...string) []string {
	return slices.Concat(readme.CommandIn(t, a.deployment.Root, "helm install"), []string{"--set", a.deployment.ImageValues()}, more)
}

func (a *firstAttempt) installWrongTag(t *testing.T) {
	noError(t, a.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl apply")...))
	// On a slow host, the Job's deadline must not pass before the second installation is ready.
	err := a.deployment.Helm(t.Context(), a.readmeCommand(t, "--timeout=30s", "--set", "uninstall.timeout=30m,image.tag="+wrongTag)...)
	if !strings.Contains(fmt.Sprint(err), "lvs-operator-manager") {
		t.Errorf("got %v, want an error that names the manager", err)
	}
	t.Log(err)
}

func (a *firstAttempt) diagnose(t *testing.T) {
	a.awaitPullError(t, "manager")
	output, status := a.check(t)
	if status != 1 || !strings.Contains(output, ":"+wrongTag) {
		t.Errorf("check exits with %d, want 1 and the image's name", status)
	}
}

func (a *firstAttempt) interruptUninstall(t *testing.T) {
	uninstall := []string{"uninstall", deploy.Release, "--namespace", deploy.Namespace}
	helm := a.command(t, a.helm, uninstall...)
	noError(t, helm.Start())
	a.awaitPullError(t, "uninstall")
	noError(t, helm.Process.Signal(os.Interrupt))
	if helm.Wait() == nil {
		t.Fatal("helm uninstall has succeeded without its Job")
	}
	noError(t, a.deployment.Helm(t.Context(), append(uninstall, "--no-hooks")...))
}

// installAgain has the options of the uninstall guide. The user also forgets the range at first.
func (a *firstAttempt) installAgain(t *testing.T) {
	command := a.readmeCommand(t, "--skip-crds", "--set", "crds.enabled=true")
	noError(t, a.deployment.Helm(t.Context(), append(slices.Clone(command), "--set", "range=null")...))
	command[0] = "upgrade"
	noError(t, a.deployment.Helm(t.Context(), command...))

	app := deploy.Farm(smokeApp, director1, 1)
	app.Spec.Template.Spec.ReadinessGates = nil
	a.mustCreate(t, app)
	noError(t, a.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl expose")...))
	noError(t, a.deployment.Kubectl(t.Context(), readme.Command(t, "kubectl wait")...))
	a.vip = a.awaitAddress(t, &corev1.Service{Namespace: "default", Name: smokeApp})
	a.awaitServedBy(t, director1)
	if _, status := a.check(t); status != 0 {
		t.Errorf("check exits with %d for a working installation", status)
	}
}

func (a *firstAttempt) startLeftoverJob(t *testing.T) {
	repository, tag, _ := strings.Cut(strings.TrimPrefix(a.deployment.ImageValues(), "image.repository="), ",image.tag=")
	a.run(t, director1, "ctr", "-n", "k8s.io", "images", "tag", repository+":"+tag, repository+":"+wrongTag)
	ended := a.awaitContainer(t, "uninstall", func(state corev1.ContainerState) bool { return state.Terminated != nil }).Terminated
	if !strings.Contains(ended.Message, "does not belong to the current installation") {
		t.Errorf("the Job ended with %+v, want a refusal", ended)
	}
	var pool v1alpha1.DirectorPool
	noError(t, a.api.Get(t.Context(), client.ObjectKey{Name: "default"}, &pool))
	if pool.Annotations[v1alpha1.AnnotationRemoval] != "" {
		t.Fatal("the Job has marked the new pool for removal")
	}
	a.awaitServedBy(t, director1)
}

// check logs the output of kubectl lvs check, and returns it with the exit status.
func (a *firstAttempt) check(t *testing.T) (output string, status int) {
	t.Helper()
	command := a.command(t, a.kubectlLVS, "check")
	text, err := command.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		noError(t, err)
	}
	t.Logf("kubectl lvs check:\n%s", text)
	return string(text), command.ProcessState.ExitCode()
}

func (a *firstAttempt) command(t *testing.T, program string, arguments ...string) *exec.Cmd {
	command := exec.CommandContext(t.Context(), program, arguments...)
	command.Env = append(os.Environ(), "KUBECONFIG="+a.lab.Kubeconfig())
	return command
}

func (a *firstAttempt) awaitPullError(t *testing.T, component string) {
	t.Helper()
	a.awaitContainer(t, component, func(state corev1.ContainerState) bool {
		return state.Waiting != nil && slices.Contains([]string{"ErrImagePull", "ImagePullBackOff"}, state.Waiting.Reason)
	})
}

// awaitContainer waits until the container of one of a component's pods has a state, and returns that state.
func (a *firstAttempt) awaitContainer(t *testing.T, component string, wanted func(corev1.ContainerState) bool) (state corev1.ContainerState) {
	t.Helper()
	await(t, 6*time.Minute, func() string { // A kubelet retries a pull at least every five minutes.
		var pods corev1.PodList
		noError(t, a.api.List(t.Context(), &pods, client.InNamespace(deploy.Namespace), client.MatchingLabels{"app.kubernetes.io/component": component}))
		for _, pod := range pods.Items {
			for _, container := range pod.Status.ContainerStatuses {
				if state = container.State; wanted(state) {
					return ""
				}
			}
		}
		return fmt.Sprintf("%d pods of the component %s, and a container has the state %s", len(pods.Items), component, &state)
	})
	return state
}
