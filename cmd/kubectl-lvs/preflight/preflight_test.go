package preflight

import (
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

func TestEvaluate(t *testing.T) {
	daemonSet := func(name, image string, port int32) func(*Facts) {
		return func(f *Facts) {
			var set appsv1.DaemonSet
			set.Spec.Template.Labels = map[string]string{"app.kubernetes.io/name": name}
			set.Spec.Template.Spec = corev1.PodSpec{HostNetwork: true, Containers: []corev1.Container{{Image: image, Ports: []corev1.ContainerPort{{ContainerPort: port}}}}}
			f.DaemonSets.Value.Items = []appsv1.DaemonSet{set}
		}
	}
	kubeProxy := func(config string) func(*Facts) {
		return func(f *Facts) { f.KubeProxy.Value.Data = map[string]string{"config.conf": config} }
	}
	ranges, err := ParseRanges([]string{"192.0.2.200 - 220", "2001:db8::200/120"})
	if err != nil {
		t.Fatal(err)
	}
	for i, tc := range []struct {
		change func(*Facts)
		// want lists the results that are not OK.
		want string
	}{
		{daemonSet("lvs-operator", "lvs-operator:1", 7956), ""},
		{daemonSet("other", "other:1", 7956), "host ports failed"},
		{daemonSet("metallb", "quay.io/metallb/speaker", 7946), "load balancers warning"},
		{kubeProxy("mode: ipvs\nipvs: {strictARP: true}"), ""},
		{kubeProxy("mode: ipvs"), "kube-proxy warning"},
		{func(f *Facts) { f.Version = "v1.32.9" }, "Kubernetes failed"},
		{func(f *Facts) { f.Nodes.Value.Items[0].Status.Conditions = nil }, "nodes warning"},
		{func(f *Facts) { f.Nodes.Value.Items[0].Status.NodeInfo.KernelVersion = "4.18.0-553.el8" }, "kernels warning"},
		{func(f *Facts) {
			f.Nodes.Value.Items[0].Status.Addresses = []corev1.NodeAddress{{Address: "192.0.2.220"}}
		}, "addresses failed"},
		{func(f *Facts) {
			f.Namespace.Value.Labels = map[string]string{"pod-security.kubernetes.io/enforce": "baseline"}
		}, "Pod Security failed"},
		{func(f *Facts) { f.Cilium.Value = map[string]string{"install-no-conntrack-iptables-rules": "true"} }, "Cilium warning"},
		{func(f *Facts) { f.Cilium.Value = map[string]string{"kube-proxy-replacement": "true"} }, "IPv6 VIPs warning"},
		{func(f *Facts) { f.Nodes.Value.Items[0].Status.NodeInfo.OSImage = "Talos (v1.11.0)" }, "IPv6 VIPs warning"},
		{func(f *Facts) { f.CalicoBPF.Value = true }, "Calico warning"},
		{func(f *Facts) { f.DaemonSets.Gap = "forbidden" }, "load balancers unknown, host ports unknown"},
	} {
		ready := corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
		facts := &Facts{Version: "v1.33.0+k3s1"}
		facts.Nodes.Value.Items = []corev1.Node{ready, ready}
		tc.change(facts)
		var found []string
		for _, r := range Evaluate(facts, ranges) {
			if r.Status != OK {
				found = append(found, r.Name+" "+string(r.Status))
			}
		}
		if got := strings.Join(found, ", "); got != tc.want {
			t.Errorf("case %d: got %q, want %q", i, got, tc.want)
		}
	}
}

func TestAddressesAreNotCheckedWithoutRanges(t *testing.T) {
	for _, r := range Evaluate(&Facts{}, nil) {
		if r.Name == "addresses" {
			t.Errorf("got %+v, want no such check", r)
		}
	}
}
