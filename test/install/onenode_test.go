//go:build install && envtest && compat

package install

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/test/readme"
)

const podLog = "a line of the pod's log"

// TestHelmWaitsAndTestsOnOneNode uses Kubernetes' real controllers and scheduler. The kubelet is
// simulated, so the test shows that every pod gets a node, not that its program runs.
func TestHelmWaitsAndTestsOnOneNode(t *testing.T) {
	c := newCluster(t)
	c.start(t, "kube-controller-manager", "--controllers=deployment,replicaset,daemonset,serviceaccount")
	c.start(t, "kube-scheduler")
	c.addNode(t)

	c.run(t, "KUBECTL", readme.Command(t, "kubectl apply -f config/")...)
	c.run(t, "HELM", readme.Command(t, "helm install")...)
	var pods corev1.PodList
	if err := c.Client.List(t.Context(), &pods); err != nil {
		t.Fatal(err)
	}
	for _, pod := range pods.Items {
		eventually(t, func() error {
			if err := c.Client.Get(t.Context(), client.ObjectKeyFromObject(&pod), &pod); err != nil || pod.Status.Phase == corev1.PodRunning {
				return err
			}
			return fmt.Errorf("pod %s is %s: %+v", pod.Name, pod.Status.Phase, pod.Status.Conditions)
		})
	}

	notes := c.run(t, "HELM", "get", "notes", "lvs-operator", "--namespace", namespace)
	_, command, found := strings.Cut(notes, "    helm test ")
	if !found {
		t.Fatalf("the notes have no helm test:\n%s", notes)
	}
	command, _, _ = strings.Cut(command, "\n")
	// The second run has to replace the pod that the first one left.
	for range 2 {
		if output := c.run(t, "HELM", strings.Fields("test "+command)...); !strings.Contains(output, podLog) {
			t.Errorf("helm test %s does not show the log:\n%s", command, output)
		}
	}
}

// addNode registers a Ready director node, and simulates its kubelet.
func (c cluster) addNode(t *testing.T) {
	t.Helper()
	logs := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, podLog) }))
	t.Cleanup(logs.Close)
	endpoint := logs.Listener.Addr().(*net.TCPAddr)
	node := &corev1.Node{
		Name: "only", Labels: map[string]string{corev1.LabelOSStable: "linux", "lvs-operator.io/director": "true"},
		Status: corev1.NodeStatus{
			Allocatable: corev1.ResourceList{
				corev1.ResourceCPU: resource.MustParse("1"), corev1.ResourceMemory: resource.MustParse("1Gi"), corev1.ResourcePods: resource.MustParse("110"),
			},
			Conditions:      []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}},
			Addresses:       []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: endpoint.IP.String()}},
			DaemonEndpoints: corev1.NodeDaemonEndpoints{KubeletEndpoint: corev1.DaemonEndpoint{Port: int32(endpoint.Port)}},
		},
	}
	if err := c.Client.Create(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	node.Spec.Taints = nil // The API server taints a new node as not ready.
	if err := c.Client.Update(t.Context(), node); err != nil {
		t.Fatal(err)
	}
	stopped := make(chan struct{})
	t.Cleanup(func() { <-stopped })
	go func() {
		defer close(stopped)
		for ; t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			c.runPods(t.Context())
		}
	}()
}

// runPods marks scheduled pods as Ready, or as Succeeded if they run only once. The next call retries errors.
func (c cluster) runPods(ctx context.Context) {
	var pods corev1.PodList
	_ = c.Client.List(ctx, &pods)
	for _, pod := range pods.Items {
		if pod.Spec.NodeName == "" || pod.Status.Phase != corev1.PodPending {
			continue
		}
		pod.Status.Phase = corev1.PodSucceeded
		if pod.Spec.RestartPolicy == corev1.RestartPolicyAlways {
			pod.Status.Phase = corev1.PodRunning
			pod.Status.Conditions = []corev1.PodCondition{{
				Type: corev1.PodReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(time.Now().Add(-time.Hour)),
			}}
		}
		_ = c.Client.Status().Update(ctx, &pod)
	}
}
