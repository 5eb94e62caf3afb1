//go:build e2e

package e2e

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// followsREADME replaces the suite's release with the README's, and applies the README's example.
// It cannot run in parallel with other scenarios.
func followsREADME(t *testing.T, s *suite) {
	s.awaitNode(t, worker)
	install := slices.Concat(readme.Command(t, "helm install"), s.labValues(t))
	if err := s.deployment.Uninstall(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.deployment.Install(context.Background()); err != nil {
			t.Error(err)
		}
		s.deleteManagerLease(t)
	})
	for _, arguments := range [][]string{install, readme.Command(t, "helm upgrade")} {
		if err := s.deployment.Helm(t.Context(), arguments...); err != nil {
			t.Fatal(err)
		}
	}

	pods := deploy.Farm("readme", director1, 1)
	pods.Spec.Template.Spec.ReadinessGates = nil
	s.deploy(t, pods)
	service := &corev1.Service{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "readme"},
		Spec:       corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: pods.Spec.Template.Labels, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.api.Delete(context.Background(), service)
		// The AddressClaim would reserve the address for a day.
		for _, ingress := range service.Status.LoadBalancer.Ingress {
			_ = s.api.Delete(context.Background(), &v1alpha1.AddressClaim{ObjectMeta: metav1.ObjectMeta{Name: ingress.IP}})
		}
	})

	var example v1alpha1.VirtualServer
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(readme.Example(t).Object, &example); err != nil {
		t.Fatal(err)
	}
	s.createReady(t, &example)
	vip := string(example.Spec.Addresses[0])
	s.awaitVIP(t, vip)
	requester := &load.SerialClient{Address: httpAddress(vip), Network: "tcp", Dial: s.lab.Dial(cluster.Client), Timeout: slowResponse}
	if sum := requester.Send(t.Context(), 9); sum.PerServer[cluster.RS1] != 3 || sum.PerServer[cluster.RS2] != 6 {
		t.Errorf("9 requests to the example: %v, %v; want 3 answers from rs1 and 6 from rs2", sum.PerServer, sum.Errors)
	}
	s.awaitVIP(t, s.awaitAddress(t, service))
}

// labValues returns the Helm arguments that depend on the user's cluster: the image and the API
// server's address. It reads them from the installed release.
func (s *suite) labValues(t *testing.T) []string {
	t.Helper()
	var set appsv1.DaemonSet
	if err := s.api.Get(t.Context(), client.ObjectKey{Namespace: deploy.Namespace, Name: deploy.DaemonSet}, &set); err != nil {
		t.Fatal(err)
	}
	director := set.Spec.Template.Spec.Containers[0]
	repository, tag, _ := strings.Cut(director.Image, ":")
	values := "image.repository=" + repository + ",image.tag=" + tag
	for _, variable := range director.Env {
		if variable.Name == "KUBERNETES_SERVICE_HOST" {
			values += ",apiServer.host=" + variable.Value
		}
	}
	return []string{"--set", values}
}

// deleteManagerLease removes the Lease that remains when an upgrade disables the manager. The
// suite's release has no manager, so the uninstall scenario expects no such Lease.
func (s *suite) deleteManagerLease(t *testing.T) {
	t.Helper()
	ctx := context.Background()
	err := waiting.Until(ctx, 2*time.Minute, "the manager's pod to end", func() (bool, error) {
		var pods corev1.PodList
		err := s.api.List(ctx, &pods, client.InNamespace(deploy.Namespace), client.MatchingLabels{"app.kubernetes.io/component": "manager"})
		return len(pods.Items) == 0, err
	})
	if err == nil {
		err = s.api.Delete(ctx, &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: deploy.Namespace, Name: "lvs-manager"}})
	}
	if client.IgnoreNotFound(err) != nil {
		t.Error(err)
	}
}
