package preflight

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func runsOther(image string, port int32) func(site) {
	return func(s site) {
		var set appsv1.DaemonSet
		set.Spec.Template.Spec.Containers = []corev1.Container{{Image: image, Ports: []corev1.ContainerPort{{HostPort: port}}}}
		s.DaemonSets.Value.Items = append(s.DaemonSets.Value.Items, set)
	}
}

func TestManifestsGetNoChartValues(t *testing.T) {
	s := newSite()
	s.Facts = healthyInstallation()
	removeChartLabels(s.Facts)
	s.Nodes.Value.Items[1].Labels = map[string]string{corev1.LabelNodeExcludeBalancers: ""}
	s.Services.Value.Items = []corev1.Service{{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}}
	s.Directors = []v1alpha1.Director{{Spec: v1alpha1.DirectorSpec{DirectorPoolName: "default"}}}
	s.Directors[0].Name = "a"
	s.CalicoBPF.Value = true
	s.manager.Args = []string{"--internal-clients=Directors", "--excluded-standby=false"}
	s.Components.Pods.Value.Items[managerA].Spec.Containers = []corev1.Container{*s.manager}
	s.Tables = []ConnectionTable{{Node: "a", Entries: 100_000, Buckets: 4096}}
	s.in.LacksPodMonitor, s.in.LacksPrometheusRule = true, true
	results := Advise(s.Facts, s.in)
	runsOther("quay.io/metallb/speaker", 7956)(s)
	text := ""
	for _, r := range append(results, Evaluate(s.Facts, nil)...) {
		text += r.Message + "\n"
		setsValue := r.Status == Advice && strings.Contains(r.Message, "set it to") && !strings.Contains(r.Message, "in spec.")
		if setsValue || strings.Contains(r.Message, "chart") || strings.Contains(r.Message, "services.") {
			t.Errorf("%s needs the chart: %s", r.Name, r.Message)
		}
	}
	for _, want := range []string{"--excluded-standby", "--services-without-class", "--internal-clients=Auto", "spec.ipvs.tcpTimeout"} {
		if !strings.Contains(text, want) {
			t.Errorf("no result names %s:\n%s", want, text)
		}
	}
}

func TestTrialBesideMetalLB(t *testing.T) {
	s := newSite()
	runsOther("quay.io/metallb/speaker", 7946)(s)
	_, message := s.loadBalancers()
	for _, want := range []string{"outside its pools", "services.withoutClass: false", "loadBalancerClass: lvs-operator.io/lvs"} {
		if !strings.Contains(message, want) {
			t.Errorf("the recipe lacks %q: %s", want, message)
		}
	}
	// One of MetalLB's Services is pending. To handle it, the operator would take over all of them.
	s.manager.Args = s.manager.Args[1:]
	pending := corev1.Service{Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer}}
	served := pending
	served.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "192.0.2.7"}}
	s.Services.Value.Items = []corev1.Service{pending, served}
	if advice := fmt.Sprint(Advise(s.Facts, s.in)); strings.Contains(advice, "withoutClass") {
		t.Errorf("the advice ends the trial: %s", advice)
	}
}
