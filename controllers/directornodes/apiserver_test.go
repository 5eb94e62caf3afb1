//go:build envtest

package directornodes

import (
	"context"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

const (
	namespace = "lvs-operator-system"
	label     = "lvs-operator.io/director"
)

// The controller runs with the RBAC rules and the admission policy of the manager.
func TestManagerChangesOnlyItsNodeLabels(t *testing.T) {
	log.SetLogger(logr.Discard())
	s := apiserver.New(t)
	pool := &v1alpha1.DirectorPool{Name: "default", Spec: v1alpha1.DirectorPoolSpec{
		Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{"192.0.2.200-192.0.2.220"}}},
	}}
	objects := append([]client.Object{&corev1.Namespace{Name: namespace}, pool},
		apiserver.Manifests(t, namespace, "manager/rbac.yaml", "manager/admission.yaml")...)
	for _, object := range objects {
		if err := s.Client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	networks := map[string][]netip.Prefix{}
	for name, network := range map[string]string{"far": "198.51.100.0/24", "lb-1": "192.0.2.0/24", "lb-2": "192.0.2.0/24"} {
		networks[name] = []netip.Prefix{netip.MustParsePrefix(network)}
		createNode(t, s, name)
	}
	rights := rest.CopyConfig(s.Config)
	rights.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:" + namespace + ":lvs-operator-manager", Groups: []string{"system:authenticated", "system:serviceaccounts"},
	}
	wantOtherChangesDenied(t, rights, s)
	t.Run("excluded standby", func(t *testing.T) { wantExcludedStandby(t, rights, s, networks) })
	mgr, err := manager.New(rights, manager.Options{Scheme: s.Scheme, Metrics: server.Options{BindAddress: "0"}})
	if err != nil {
		t.Fatal(err)
	}
	c := &Controller{
		Client: mgr.GetClient(), Labels: map[string]string{label: "true"}, Count: 2, Now: time.Now, Events: mgr.GetEventRecorder("lvs-manager"),
		Networks: func() map[string][]netip.Prefix { return networks },
	}
	if err := c.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	admin, err := client.NewWithWatch(s.Config, client.Options{Scheme: s.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithTimeout(t.Context(), time.Minute)
	defer end()
	nodes, err := admin.Watch(ctx, &corev1.NodeList{}, apiserver.FromVersion("0"))
	if err != nil {
		t.Fatal(err)
	}
	defer nodes.Stop()
	apiserver.Run(t, mgr)
	has := map[string]bool{}
	wantLabeled(t, nodes, has, "lb-1", "lb-2")

	// Uninstall, with no director left.
	before := pool.DeepCopy()
	pool.Annotations = map[string]string{v1alpha1.AnnotationRemoval: "uid"}
	if err := s.Client.Patch(t.Context(), pool, client.MergeFrom(before)); err != nil {
		t.Fatal(err)
	}
	wantLabeled(t, nodes, has)
}

func createNode(t *testing.T, s *apiserver.Server, name string, change ...func(*corev1.Node)) {
	t.Helper()
	node := newNode(name, corev1.ConditionTrue, time.Hour, change...)
	status := node.Status
	if err := s.Client.Create(t.Context(), &node); err != nil {
		t.Fatal(err)
	}
	node.Status = status
	if err := s.Client.Status().Update(t.Context(), &node); err != nil {
		t.Fatal(err)
	}
}

// wantLabeled waits until exactly the given nodes are labeled. It records each node's state in has.
func wantLabeled(t *testing.T, nodes watch.Interface, has map[string]bool, want ...string) {
	t.Helper()
	for event := range nodes.ResultChan() {
		node, ok := event.Object.(*corev1.Node)
		if !ok {
			t.Fatalf("watching nodes: %+v", event.Object)
		}
		has[node.Name] = node.Labels[label] == "true"
		if has["far"] {
			t.Fatal("a node on another network is chosen")
		}
		right := len(has) == 3
		for name, isLabeled := range has {
			right = right && isLabeled == slices.Contains(want, name)
		}
		if right {
			return
		}
	}
	t.Fatalf("labeled: %v, want %v", has, want)
}

// wantOtherChangesDenied checks that the manager's identity cannot change anything else on a node.
func wantOtherChangesDenied(t *testing.T, rights *rest.Config, s *apiserver.Server) {
	t.Helper()
	manager, err := client.New(rights, client.Options{Scheme: s.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	patch := func(text string) error {
		node := &corev1.Node{Name: "far"}
		return manager.Patch(t.Context(), node, client.RawPatch(types.MergePatchType, []byte(text)), client.DryRunAll)
	}
	const cordon = `{"spec": {"unschedulable": true}}`
	// The API server does not signal when it starts enforcing a policy.
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(time.Minute); patch(cordon) == nil && time.Now().Before(deadline); {
		<-ticker.C
	}
	for what, text := range map[string]string{
		"a taint":               `{"spec": {"taints": [{"key": "a", "effect": "NoExecute"}]}}`,
		"cordon":                cordon,
		"another label":         `{"metadata": {"labels": {"role": "admin"}}}`,
		"a removed label":       `{"metadata": {"labels": {"kubernetes.io/os": null}}}`,
		"another annotation":    `{"metadata": {"annotations": {"flannel.alpha.coreos.com/public-ip": "192.0.2.66"}}}`,
		"our label and another": `{"metadata": {"labels": {"lvs-operator.io/director": "true", "kubernetes.io/os": "plan9"}}}`,
	} {
		if err := patch(text); !apierrors.IsForbidden(err) && !apierrors.IsInvalid(err) {
			t.Errorf("%s: %v, want it denied", what, err)
		}
	}
}
