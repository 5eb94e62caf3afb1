//go:build rig

package native

import (
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
	"github.com/lvs-operator/lvs-operator/hack/rig/simulation"
)

const metalLBController, metalLBCRDs = "metallb-controller", "metallb-crds"

// addMetalLB adds MetalLB's controller and its CRDs to the rig's files.
func addMetalLB(ctx context.Context, tools *toolchain.Toolchain, all map[string]string) error {
	source, err := tools.ModuleDir(ctx, metalLBController, "go.universe.tf/metallb")
	if err != nil {
		return err
	}
	all[metalLBCRDs] = filepath.Join(source, "config", "crd", "bases")
	all[metalLBController], err = tools.Ensure(ctx, metalLBController)
	return err
}

// startMetalLB runs MetalLB's controller without speakers, and waits until it has adopted the cluster's Services.
// The manager must not be running.
func (c *cluster) startMetalLB(t *testing.T) (controller *process, stop func()) {
	t.Helper()
	kubeconfig := network.Kubeconfig("admin")
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	rigtest.Must(t, err)
	_, err = envtest.InstallCRDs(config, envtest.CRDInstallOptions{Paths: []string{current.file(metalLBCRDs)}, MaxTime: time.Minute})
	rigtest.Must(t, err)
	pool := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": map[string]any{"namespace": objects.Namespace, "name": "all"},
		"spec": map[string]any{"addresses": []any{simulation.VIPRange}, "avoidBuggyIPs": true},
	}}
	rigtest.Must(t, client.IgnoreAlreadyExists(c.API.Create(t.Context(), pool)))
	// The controller exits unless it finds a pod of its own.
	pod := objects.Pod(objects.Namespace, metalLBController, c.worker.Host, c.worker.IP())
	rigtest.Must(t, client.IgnoreAlreadyExists(c.API.Create(t.Context(), pod)))
	running := rigtest.Start(t, c.worker.Name, current.file(metalLBController),
		"--kubeconfig="+kubeconfig, "--namespace="+pod.Namespace, "--pod-name="+pod.Name, "--webhook-mode=disabled", "--port=0")
	for _, app := range c.simulated.Balanced {
		rigtest.Eventually(t, 3*time.Minute, func() error {
			var service corev1.Service
			err := c.API.Get(t.Context(), client.ObjectKey{Namespace: app.Namespace, Name: app.Name}, &service)
			if err == nil && service.Annotations["metallb.io/ip-allocated-from-pool"] == "" {
				err = fmt.Errorf("MetalLB has not adopted Service %s", app.Name)
			}
			return err
		})
	}
	controller = &process{name: "MetalLB", host: c.worker.Name, pid: func() int { return running.PID }}
	return controller, func() { rigtest.Terminate(t, running, syscall.SIGKILL) }
}
