package realserver

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestTheNodeSaysThatAnswersWouldBeLost and hands on again when Cilium is set right.
func TestTheNodeSaysThatAnswersWouldBeLost(t *testing.T) {
	s, _ := routedSetting(t, pod("web", "web"))
	config := &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "kube-system", Name: "cilium-config"},
		Data:       map[string]string{"kube-proxy-replacement": "true", "enable-bpf-masquerade": "true"},
	}
	s.create(config)
	s.pass(0)
	if status := s.node().Status; status.HandOnProblem == "" || len(status.VirtualServers)+len(status.HandedOnPods) > 0 {
		t.Errorf("the node tells of %v and of the problem %q", status.VirtualServers, status.HandOnProblem)
	}
	s.delete(config)
	s.pass(pluginLook)
	if status := s.node().Status; status.HandOnProblem != "" || len(status.VirtualServers) != 1 {
		t.Errorf("without Cilium the node tells of %v and of the problem %q", status.VirtualServers, status.HandOnProblem)
	}
}

func TestTheNodeFindsCiliumInAnotherNamespace(t *testing.T) {
	s, _ := routedSetting(t, pod("web", "web"))
	s.create(&corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "network", Name: "cilium-config"},
		Data:       map[string]string{"install-no-conntrack-iptables-rules": "true"},
	})
	s.pass(0)
	if problem := s.node().Status.HandOnProblem; problem != "" {
		t.Errorf("the node trusts a ConfigMap that any tenant can create: %s", problem)
	}
	s.create(&rbacv1.ClusterRoleBinding{
		ObjectMeta: metav1.ObjectMeta{Name: "cilium"}, Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: "cilium", Namespace: "network"}},
	})
	s.pass(pluginLook)
	if s.node().Status.HandOnProblem == "" {
		t.Error("the node reports no problem")
	}
}
