//go:build install

package install

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	appsv1 "k8s.io/api/apps/v1"
)

func TestManagerValues(t *testing.T) {
	rendered := chart(t, "--set", "services.enabled=true,manager.replicas=3,manager.metricsPort=1001,manager.healthPort=1002",
		"--set", "services.extraClasses={metallb.io/metallb,kube-vip.io/kube-vip-class}",
		"--set", "services.forwardingMethod=ClusterProxy,services.followRanges=true",
		"--set-json", `manager.nodeSelector={"kubernetes.io/os":null,"role":"infra"}`,
		"--set-json", `manager.tolerations=[{"key":"infra","operator":"Exists"}]`,
		"--set-json", `manager.affinity={"podAntiAffinity":{"requiredDuringSchedulingIgnoredDuringExecution":[{"topologyKey":"zone"}]}}`,
		"--set-json", `manager.resources={"limits":{"memory":"1Gi"}}`,
	)
	deployment := typed[appsv1.Deployment](t, rendered, "Deployment/lvs-operator-manager")
	pod := deployment.Spec.Template.Spec
	manager := pod.Containers[0]
	got := []string{
		fmt.Sprint(*deployment.Spec.Replicas), fmt.Sprint(pod.NodeSelector), fmt.Sprint(len(pod.Tolerations), " ", pod.Tolerations[0].Key),
		pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution[0].TopologyKey,
		fmt.Sprint(manager.Ports[0].ContainerPort, " ", manager.Ports[1].ContainerPort),
		fmt.Sprint(manager.Resources.Requests.Memory(), " ", manager.Resources.Limits.Memory()),
	}
	if diff := cmp.Diff([]string{"3", "map[role:infra]", "1 infra", "zone", "1001 1002", "64Mi 1Gi"}, got); diff != "" {
		t.Errorf("values differ (-want +got):\n%s", diff)
	}
	for _, argument := range []string{
		"--metrics-bind-address=[$(HOST_IP)]:1001", "--health-bind-address=127.0.0.1:1002",
		"--extra-classes=metallb.io/metallb,kube-vip.io/kube-vip-class",
		"--services-forwarding-method=ClusterProxy", "--services-follow-ranges",
	} {
		if !slices.Contains(manager.Args, argument) {
			t.Errorf("arguments %q lack %s", manager.Args, argument)
		}
	}
}

// TestNodePolicyAllowsOnlyManagedLabels mirrors the test cases in controllers/directornodes.
func TestNodePolicyAllowsOnlyManagedLabels(t *testing.T) {
	for selector, want := range map[string]string{
		`{"zone":"a"}`: `["lvs-operator.io/director"]`,
		`{"lvs-operator.io/director":null,"example.com/lb":"yes"}`:                     `["example.com/lb"]`,
		`{"lvs-operator.io/director":null,"example.com/lb":"yes","zone":"a"}`:          `[]`,
		`{"lvs-operator.io/director":null,"node-role.kubernetes.io/control-plane":""}`: `[]`,
	} {
		rendered := chart(t, "--set", "services.enabled=true", "--set-json", "director.nodeSelector="+selector)
		policy := typed[admissionv1.ValidatingAdmissionPolicy](t, rendered, "ValidatingAdmissionPolicy/lvs-operator-manager")
		if expression := policy.Spec.Validations[0].Expression; strings.Count(expression, "k in "+want) != 2 {
			t.Errorf("%s: want the labels %s in %s", selector, want, expression)
		}
	}
}
