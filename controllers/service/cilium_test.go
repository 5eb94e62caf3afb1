package service

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestCiliumIsFoundInAnotherNamespace(t *testing.T) {
	s := newFixture(t, "192.0.2.0/24")
	s.create(web("web"), endpoints("10.244.1.7", true), &corev1.ConfigMap{
		Namespace: "network", Name: "cilium-config",
		Data: map[string]string{"install-no-conntrack-iptables-rules": "true"},
	})
	s.wantMethod("", corev1.LoadBalancerIPModeProxy)
	s.create(&rbacv1.ClusterRoleBinding{
		Name: "cilium", Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: "cilium", Namespace: "network"}},
	})
	s.wantMethod(v1alpha1.ForwardingMethodClusterProxy, corev1.LoadBalancerIPModeVIP)
}
