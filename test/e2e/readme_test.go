//go:build e2e

package e2e

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// followsREADME replaces the suite's release with the README's, and applies the manual's first VirtualServer.
// It cannot run in parallel with other scenarios.
func followsREADME(t *testing.T, s *suite) {
	s.awaitNode(t, worker)
	labValues := s.deployment.ImageValues() + ",apiServer.host=" + cluster.ControlAddress
	if err := s.deployment.Uninstall(t.Context()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := s.deployment.Install(context.Background()); err != nil {
			t.Error(err)
		}
	})
	for _, command := range [][]string{readme.Command(t, "helm install"), readme.AllowExample(t)} {
		if err := s.deployment.Helm(t.Context(), append(command, "--set", labValues)...); err != nil {
			t.Fatal(err)
		}
	}

	pods := deploy.Farm("readme", director1, 1)
	pods.Spec.Template.Spec.ReadinessGates = nil
	s.deploy(t, pods)
	service := &corev1.Service{
		Namespace: "default", Name: "readme",
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: pods.Spec.Template.Labels, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	if err := s.api.Create(t.Context(), service); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = s.api.Delete(context.Background(), service)
		// The AddressClaim would reserve the address for a day.
		for _, ingress := range service.Status.LoadBalancer.Ingress {
			_ = s.api.Delete(context.Background(), &v1alpha1.AddressClaim{Name: ingress.IP})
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
