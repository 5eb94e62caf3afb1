package diagnose

import (
	"maps"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

func (w *world) wantProblem(t *testing.T, cause, advice string) {
	t.Helper()
	report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
	if err != nil {
		t.Fatal(err)
	}
	if p := report.Paths[0].Problem; p == nil || p.Cause != cause || !strings.Contains(p.Remedy+p.Command, advice) {
		t.Errorf("got %+v, want %s with the advice %q", p, cause, advice)
	}
}

func TestDelegatedLocalServiceFailsAlthoughProbesPass(t *testing.T) {
	service := &corev1.Service{Namespace: "shop", Name: "web"}
	service.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAddressReady, Status: "False", Reason: "TrafficPolicyLocal"}}
	w := newWorld()
	w.Reader = fake.NewClientBuilder().WithObjects(service).Build()
	w.vs.Spec.ServiceName = service.Name
	w.ports["a"].Proxied = true
	w.wantProblem(t, "TrafficPolicyLocal", `"externalTrafficPolicy":"Cluster"`)
}

func TestRefusedBalancingIsShownButIsNoFailure(t *testing.T) {
	for want, conditions := range map[string][]metav1.Condition{
		"accepted ok":       nil,
		"balancing ok":      {{Type: v1alpha1.ConditionBalancingApplied, Status: "True", Message: "a message"}},
		"balancing skipped": {{Type: v1alpha1.ConditionBalancingApplied, Status: "False", Message: "a message"}},
	} {
		service := &corev1.Service{Namespace: "shop", Name: "web"}
		service.Status.Conditions = conditions
		w := newWorld()
		w.Reader = fake.NewClientBuilder().WithObjects(service).Build()
		w.vs.Spec.ServiceName = service.Name
		w.vs.Labels = map[string]string{v1alpha1.LabelService: service.Name}
		report, err := Run(t.Context(), w, &w.state, Query{Target: telemetry.Target{VIP: netip.MustParseAddr("192.0.2.1")}})
		if err != nil {
			t.Fatal(err)
		}
		step := report.Paths[0].Steps[1]
		if report.Status != OK || step.Name+" "+string(step.Status) != want || conditions != nil && !strings.Contains(step.Observed[0], "a message") {
			t.Errorf("the report is %s with the second step %+v, want ok with %s", report.Status, step, want)
		}
	}
}

func TestDeclaredSchedulerIsChangedInTheService(t *testing.T) {
	w := newWorld()
	w.vs.Spec.ServiceName = "store"
	w.vs.Status.Conditions[1] = metav1.Condition{Type: "Programmed", Status: "False", Reason: "SchedulerUnavailable"}
	w.wantProblem(t, "SchedulerUnavailable", "patch virtualservers.lvs-operator.io web")
	w.vs.Annotations = map[string]string{v1alpha1.AnnotationDeclaredFields: "scheduler,drain"}
	w.vs.Labels = map[string]string{v1alpha1.LabelService: "store"}
	w.wantProblem(t, "SchedulerUnavailable", "kubectl -n shop edit service store")
}

func TestNotPreparedHasTheAgentsRemedy(t *testing.T) {
	w := newWorld()
	w.ports["a"].Servers[0] = telemetry.Server{Kind: telemetry.RealServer, Reason: "NotPrepared: node a"}
	w.wantProblem(t, "NotPrepared", "an agent runs")
	w.state.RealServerNodes = []v1alpha1.RealServerNode{{Status: v1alpha1.RealServerNodeStatus{HandOnProblem: "set bpf.hostLegacyRouting=true"}}}
	w.wantProblem(t, "NotPrepared", "bpf.hostLegacyRouting")
}

func TestOnlyPoliciesByAddressExplainADroppedProbe(t *testing.T) {
	policy := func(name string, from networkingv1.NetworkPolicyPeer) networkingv1.NetworkPolicy {
		return networkingv1.NetworkPolicy{Name: name, Spec: networkingv1.NetworkPolicySpec{
			PodSelector: metav1.LabelSelector{MatchLabels: map[string]string{"policy": name}},
			Ingress:     []networkingv1.NetworkPolicyIngressRule{{From: []networkingv1.NetworkPolicyPeer{from}}},
		}}
	}
	var pods []corev1.Pod
	for _, name := range []string{"address", "label", "none"} {
		pods = append(pods, corev1.Pod{Name: "by-" + name, Labels: map[string]string{"policy": name}})
	}
	got := ingressPolicies([]networkingv1.NetworkPolicy{
		policy("address", networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: "192.0.2.10/32"}}),
		policy("label", networkingv1.NetworkPolicyPeer{PodSelector: &metav1.LabelSelector{}}),
	}, pods)
	if want := map[string]string{"by-address": "address"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
