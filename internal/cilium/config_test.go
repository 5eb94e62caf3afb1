package cilium

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
)

func TestSettingsComeFromCiliumsNamespace(t *testing.T) {
	for name, test := range map[string]struct {
		bound      string
		configured []string
		want       string
	}{
		"no binding":                  {"", []string{"kube-system", "tenant"}, "kube-system"},
		"another namespace":           {"network", []string{"kube-system", "network", "tenant"}, "network"},
		"a tenant imitates Cilium":    {"", []string{"cilium", "tenant"}, ""},
		"a binding without ConfigMap": {"network", []string{"tenant"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			builder := fake.NewClientBuilder()
			if test.bound != "" {
				builder.WithObjects(&rbacv1.ClusterRoleBinding{
					Name: "cilium", Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Name: "cilium", Namespace: test.bound}},
				})
			}
			api := builder.Build()
			for _, namespace := range test.configured {
				config := &corev1.ConfigMap{
					Namespace: namespace, Name: "cilium-config", Data: map[string]string{"from": namespace},
				}
				if err := api.Create(t.Context(), config); err != nil {
					t.Fatal(err)
				}
				if got := IsConfig(t.Context(), api, config); got != (namespace == test.want) {
					t.Errorf("IsConfig in %s = %t", namespace, got)
				}
			}
			if settings, err := Settings(t.Context(), api); err != nil || settings["from"] != test.want {
				t.Errorf("Settings() = %v, %v; want those of %q", settings, err, test.want)
			}
		})
	}
}

func TestCacheKeepsOnlyRelevantSettings(t *testing.T) {
	trimmed, err := trimConfig(&corev1.ConfigMap{Data: map[string]string{
		"kube-proxy-replacement": "true", "enable-bpf-masquerade": strings.Repeat("x", 1<<20), "other": "true",
	}})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]string{"kube-proxy-replacement": "true"}, trimmed.(*corev1.ConfigMap).Data); diff != "" {
		t.Errorf("(-want +got):\n%.500s", diff)
	}
}
