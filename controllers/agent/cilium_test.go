package agent

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
)

func TestCiliumProblemIsReportedUntilFixed(t *testing.T) {
	f, _ := routedFixture(t, pod("web", "web"))
	config := &corev1.ConfigMap{
		Namespace: "kube-system", Name: "cilium-config",
		Data: map[string]string{"kube-proxy-replacement": "true", "enable-bpf-masquerade": "true"},
	}
	f.create(config)
	f.reconcileAfter(0)
	if status := f.node().Status; status.HandOnProblem == "" || len(status.VirtualServers)+len(status.HandedOnPods) > 0 {
		t.Errorf("status.virtualServers = %v and problem = %q, want only a problem", status.VirtualServers, status.HandOnProblem)
	}
	f.delete(config)
	f.reconcileAfter(ciliumPollInterval)
	if status := f.node().Status; status.HandOnProblem != "" || len(status.VirtualServers) != 1 {
		t.Errorf("without Cilium: status.virtualServers = %v and problem = %q, want no problem", status.VirtualServers, status.HandOnProblem)
	}
}

func TestCiliumIsFoundInAnotherNamespace(t *testing.T) {
	f, _ := routedFixture(t, pod("web", "web"))
	f.create(&corev1.ConfigMap{
		Namespace: "network", Name: "cilium-config",
		Data: map[string]string{"install-no-conntrack-iptables-rules": "true"},
	})
	f.reconcileAfter(0)
	if problem := f.node().Status.HandOnProblem; problem != "" {
		t.Errorf("the node trusts a ConfigMap that any tenant can create: %s", problem)
	}
	f.create(&rbacv1.ClusterRoleBinding{
		Name: "cilium", Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: "cilium", Namespace: "network"}},
	})
	f.reconcileAfter(ciliumPollInterval)
	if f.node().Status.HandOnProblem == "" {
		t.Error("the node reports no problem")
	}
}
