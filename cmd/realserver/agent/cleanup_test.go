package agent

import (
	"context"
	"errors"
	"log/slog"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func TestNodeIsCleanedUpOnlyWhenDeselected(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := clientgoscheme.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	for name, tc := range map[string]struct {
		selector map[string]string
		set, pod string
		want     bool
		fails    bool
		// role is a further label of the node.
		role string
	}{
		"the node lost its label": {selector: map[string]string{"pool": "web"}, set: "agents", pod: "agent-x", want: true},
		"the API server's last node": {
			selector: map[string]string{"pool": "web"}, set: "agents", pod: "agent-x", role: v1alpha1.LabelControlPlane,
		},
		"rolling update":                 {selector: map[string]string{"os": "linux"}, set: "agents", pod: "agent-x"},
		"the DaemonSet is deleted":       {set: "others", pod: "agent-x"},
		"--pod is not set":               {selector: map[string]string{"pool": "web"}, set: "agents"},
		"the agent's pod does not exist": {selector: map[string]string{"pool": "web"}, set: "agents", pod: "nobody", fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "agents", UID: "u", Controller: new(true)}
			set := &appsv1.DaemonSet{Namespace: "lvs", Name: tc.set}
			set.Spec.Template.Spec.NodeSelector = tc.selector
			node := &v1alpha1.RealServerNode{Name: "web-1"}
			node.Status.VirtualServers, node.Status.HandedOnPods = []string{"shop/web"}, []string{"uid"}
			vs := &v1alpha1.VirtualServer{Namespace: "lvs", Name: v1alpha1.ControlPlaneName}
			vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{Type: v1alpha1.HealthCheckAPIServer}}
			vs.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue}}
			api := fake.NewClientBuilder().WithScheme(scheme).WithStatusSubresource(node).WithObjects(
				&corev1.Pod{Namespace: "lvs", Name: "agent-x", OwnerReferences: []metav1.OwnerReference{owner}},
				&corev1.Node{Name: "web-1", Labels: map[string]string{"os": "linux", tc.role: ""}}, set, node, vs,
			).Build()
			restored := false
			cleaner := &nodeCleaner{
				api: api, pod: types.NamespacedName{Namespace: "lvs", Name: tc.pod}, node: "web-1", log: slog.New(slog.DiscardHandler),
				restore: []func(context.Context) error{func(context.Context) error {
					if err := api.Get(t.Context(), client.ObjectKeyFromObject(node), node); err != nil {
						t.Error(err)
					}
					if len(node.Status.VirtualServers)+len(node.Status.HandedOnPods) > 0 {
						t.Error("the node was restored before its status was cleared")
					}
					restored = true
					return nil
				}},
			}
			if err := cleaner.run(t.Context()); (err != nil) != tc.fails {
				t.Errorf("unexpected result: %v", err)
			}
			if restored != tc.want {
				t.Errorf("restored = %t, want %t", restored, tc.want)
			}
		})
	}
}

func TestNodeIsNotRestoredIfStatusCannotBeCleared(t *testing.T) {
	owner := metav1.OwnerReference{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "agents", UID: "u", Controller: new(true)}
	set := &appsv1.DaemonSet{Namespace: "lvs", Name: "agents"}
	set.Spec.Template.Spec.NodeSelector = map[string]string{"pool": "web"}
	refusal := errors.New("refused")
	api := fake.NewClientBuilder().WithScheme(clientgoscheme.Scheme).WithObjects(
		&corev1.Pod{Namespace: "lvs", Name: "agent-x", OwnerReferences: []metav1.OwnerReference{owner}},
		&corev1.Node{Name: "web-1"}, set,
	).WithInterceptorFuncs(interceptor.Funcs{
		SubResourcePatch: func(context.Context, client.Client, string, client.Object, client.Patch, ...client.SubResourcePatchOption) error {
			return refusal
		},
	}).Build()
	cleaner := &nodeCleaner{
		api: api, pod: types.NamespacedName{Namespace: "lvs", Name: "agent-x"}, node: "web-1", log: slog.New(slog.DiscardHandler),
		restore: []func(context.Context) error{func(context.Context) error { t.Error("the node was restored"); return nil }},
	}
	if err := cleaner.run(t.Context()); !errors.Is(err, refusal) {
		t.Errorf("run() = %v, want the patch error", err)
	}
}

func TestParsePodRequiresNamespace(t *testing.T) {
	for _, text := range []string{"agent-x", "lvs/", "/agent-x", "a/b/c"} {
		if _, err := parsePod(text); err == nil {
			t.Errorf("parsePod(%q) = nil, want an error", text)
		}
	}
}
