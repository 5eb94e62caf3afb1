//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
)

// serving covers a single director beside the kubelet and kube-proxy. Each scenario has its own VIP.
func serving(t *testing.T, s *suite) {
	s.parallel(t, map[string]func(*testing.T, *suite){
		"the DaemonSet runs, and status and metrics are reported": reportsStatus,
		"processes and pods on the director's node reach a VIP":   answersOwnNode,
		"cluster IPs keep working":                                keepsClusterIPs,
	})
}

func reportsStatus(t *testing.T, s *suite) {
	s.createReady(t, newVirtualServer("shown", "192.168.11.202"))
	var pods corev1.PodList
	if err := s.api.List(t.Context(), &pods, client.InNamespace(deploy.Namespace), deploy.DirectorPods()); err != nil {
		t.Fatal(err)
	}
	if len(pods.Items) != 1 || pods.Items[0].Status.Phase != corev1.PodRunning || pods.Items[0].Spec.NodeName != director1 {
		t.Errorf("pods = %d, first %s on %s; want one, Running on %s", len(pods.Items),
			pods.Items[0].Status.Phase, pods.Items[0].Spec.NodeName, director1)
	}
	display := s.virtualServer(t, "shown").Status.Display
	if want := (v1alpha1.VirtualServerDisplay{
		Addresses: "192.168.11.202", Ports: "80/TCP", Methods: "DR", RealServers: "2/2", Directors: director1, Health: "Healthy",
	}); display == nil || *display != want {
		t.Errorf("display = %+v, want %+v", display, want)
	}
	await(t, 5*time.Minute, func() string {
		var director v1alpha1.Director
		if err := s.api.Get(t.Context(), types.NamespacedName{Name: director1}, &director); err != nil {
			return err.Error()
		}
		for _, kind := range []string{
			v1alpha1.ConditionReady, v1alpha1.ConditionCandidate, v1alpha1.ConditionAPIReachable, v1alpha1.ConditionIPVSAvailable,
			v1alpha1.ConditionAlive,
		} {
			if !meta.IsStatusConditionTrue(director.Status.Conditions, kind) {
				return fmt.Sprintf("condition %s of the Director is not True: %+v", kind, director.Status.Conditions)
			}
		}
		return ""
	})
	await(t, time.Minute, func() string {
		metrics := s.metrics(director1)
		for _, name := range []string{`lvs_director_active{group="0",pool="default"} 1`, "lvs_director_kernel_operations_total", "lvs_director_vips"} {
			if !strings.Contains(metrics, name) {
				return "/metrics has no " + name
			}
		}
		return ""
	})
}

func answersOwnNode(t *testing.T, s *suite) {
	s.createReady(t, newVirtualServer("own", "192.168.11.203"))
	const get = `printf "GET / HTTP/1.0\r\n\r\n" | %s nc -w 10 192.168.11.203 80`
	if got := s.run(t, director1, "sh", "-c", fmt.Sprintf(get, "")); !strings.Contains(got, "\nrs") {
		t.Errorf("a process on the director's node got %q, want a real server's name", got)
	}
	s.responderPod(t, "own-client", director1)
	// The image contains only the responder, so the request uses the node's tools.
	got := s.run(t, director1, "sh", "-c", fmt.Sprintf(get, `nsenter -t "$(pidof responder)" -n`))
	if !strings.Contains(got, "\nrs") {
		t.Errorf("a pod on the director's node got %q, want a real server's name", got)
	}
}

// keepsClusterIPs reaches a pod on the worker through a cluster IP, from a director node and from a
// node outside the pool.
func keepsClusterIPs(t *testing.T, s *suite) {
	pod := s.responderPod(t, "behind-service", worker)
	pod.Labels = map[string]string{"app": pod.Name}
	s.patchPod(t, pod, fmt.Sprintf(`{"metadata":{"labels":{"app":%q}}}`, pod.Name))
	service := &corev1.Service{
		Namespace: pod.Namespace, Name: pod.Name,
		Spec: corev1.ServiceSpec{Selector: pod.Labels, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.api.Delete(context.Background(), service) })
	for _, node := range []string{director1, director2} {
		await(t, 5*time.Minute, func() string {
			out, err := s.lab.Output(t.Context(), node, "sh", "-c", `printf "GET / HTTP/1.0\r\n\r\n" | nc -w 10 `+service.Spec.ClusterIP+" 80")
			if strings.Contains(out, pod.Name) {
				return ""
			}
			return fmt.Sprintf("%s got %q from the Service (%v)", node, out, err)
		})
	}
}

// responderPod runs a responder pod on a node and waits until it is running.
func (s *suite) responderPod(t *testing.T, name, node string) *corev1.Pod {
	t.Helper()
	pod := &corev1.Pod{
		Namespace: "default", Name: name,
		Spec: corev1.PodSpec{
			NodeName:                      node,
			TerminationGracePeriodSeconds: new(int64(1)),
			Containers: []corev1.Container{{
				Name: "responder", Image: cluster.ResponderImage, ImagePullPolicy: corev1.PullIfNotPresent,
			}},
		},
	}
	if err := s.api.Create(t.Context(), pod); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.api.Delete(context.Background(), pod) })
	await(t, 5*time.Minute, func() string {
		if err := s.api.Get(t.Context(), client.ObjectKeyFromObject(pod), pod); err != nil {
			return err.Error()
		}
		if pod.Status.Phase != corev1.PodRunning || pod.Status.PodIP == "" {
			return "the pod is " + string(pod.Status.Phase)
		}
		return ""
	})
	return pod
}
