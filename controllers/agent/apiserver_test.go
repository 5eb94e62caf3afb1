//go:build envtest

package agent

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/conditions"
	"github.com/lvs-operator/lvs-operator/internal/platform/wakeup"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

// apiServer is shared by all tests.
var apiServer *apiserver.Server

func TestMain(m *testing.M) { apiserver.Main(m, func(s *apiserver.Server) { apiServer = s }) }

func create(t *testing.T, objects ...client.Object) {
	t.Helper()
	for _, object := range objects {
		status := object.DeepCopyObject().(client.Object)
		object.SetUID("")
		if err := apiServer.Client.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			now := int64(0)
			err := apiServer.Client.Delete(context.WithoutCancel(t.Context()), object, &client.DeleteOptions{GracePeriodSeconds: &now})
			if client.IgnoreNotFound(err) != nil {
				t.Error(err)
			}
		})
		if pod, ok := status.(*corev1.Pod); ok {
			object.(*corev1.Pod).Status = pod.Status
			if err := apiServer.Client.Status().Update(t.Context(), object); err != nil {
				t.Fatal(err)
			}
		}
	}
}

// eventually polls until check returns nil.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	ticker := time.NewTicker(50 * time.Millisecond)
	defer ticker.Stop()
	end := time.After(30 * time.Second)
	for {
		err := check()
		if err == nil {
			return
		}
		select {
		case <-end:
			t.Fatal(err)
		case <-ticker.C:
		}
	}
}

// installRBAC creates the agent's role, binding and admission policy.
func installRBAC(t *testing.T) {
	t.Helper()
	// An installation has its own namespace.
	for _, object := range apiserver.Manifests(t, "shop", "rbac/realserver_role.yaml", "rbac/realserver_role_binding.yaml", "admission/realserver.yaml") {
		create(t, object)
	}
}

// asAgent returns a client configuration with exactly the permissions of a node's agent.
func asAgent(node string) *rest.Config {
	config := rest.CopyConfig(apiServer.Config)
	config.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:lvs-operator-system:lvs-operator-realserver",
		Groups:   []string{"system:authenticated", "system:serviceaccounts"},
		Extra:    map[string][]string{"authentication.kubernetes.io/node-name": {node}},
	}
	return config
}

// start runs a controller for node-a with a fake agent.
func start(t *testing.T) *fakeAgent {
	t.Helper()
	installRBAC(t)
	skipNames := true
	mgr, err := manager.New(asAgent("node-a"), manager.Options{
		Scheme: apiServer.Scheme, Metrics: server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: &skipNames},
		Cache:      cache.Options{ByObject: CacheOptions("node-a")},
	})
	if err != nil {
		t.Fatal(err)
	}
	agent := &fakeAgent{ignored: map[types.UID]bool{}, changed: wakeup.NewSignal()}
	c := &Controller{
		Client: mgr.GetClient(), Live: mgr.GetAPIReader(), Node: "node-a", Agent: agent, Changed: agent.changed,
		Forwarder: fakeForwarder(mgr.GetAPIReader(), time.Now),
		Addresses: func() []netip.Prefix { return []netip.Prefix{netip.MustParsePrefix("192.168.11.31/24")} },
		Events:    events.NewFakeRecorder(100), Now: time.Now, OnSynced: func() {},
	}
	if err := c.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	apiserver.Run(t, mgr)
	return agent
}

func gateIs(t *testing.T, name, want string) func() error {
	return func() error {
		var pod corev1.Pod
		if err := apiServer.Client.Get(t.Context(), types.NamespacedName{Namespace: "shop", Name: name}, &pod); err != nil {
			return err
		}
		got := ""
		if condition := gateCondition(&pod); condition != nil {
			got = string(condition.Status) + " " + condition.Reason
		}
		if got != want {
			return fmt.Errorf("the gate of %s is %q, want %q", name, got, want)
		}
		return nil
	}
}

func TestWithAPIServer(t *testing.T) {
	shop := &corev1.Namespace{Name: "shop"}
	if err := apiServer.Client.Create(t.Context(), shop); err != nil {
		t.Fatal(err)
	}
	create(t,
		&corev1.Node{Name: "node-a"},
		pool(),
	)
	elsewhere := pod("elsewhere", "web")
	elsewhere.Spec.NodeName = "node-b"
	web, db := pod("web", "web"), pod("db", "db")
	// The kubelet's conditions must be preserved.
	web.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, Reason: "ReadinessGatesNotReady", LastTransitionTime: metav1.Now()}}
	create(t, web, db, elsewhere, selectorServer("first", "web", "192.0.2.1"))
	agent := start(t)

	t.Run("the gate of an unready pod opens", func(t *testing.T) {
		eventually(t, gateIs(t, "web", "True Prepared"))
		eventually(t, gateIs(t, "db", "True NotSelected"))
		eventually(t, gateIs(t, "elsewhere", ""))
		var pod corev1.Pod
		if err := apiServer.Client.Get(t.Context(), client.ObjectKeyFromObject(web), &pod); err != nil {
			t.Fatal(err)
		}
		if len(pod.Status.Conditions) != 2 || len(pod.Status.PodIPs) != 1 {
			t.Errorf("status %+v", pod.Status)
		}
		if !slices.ContainsFunc(pod.ManagedFields, func(f metav1.ManagedFieldsEntry) bool {
			return f.Manager == conditions.RealServerNodeManager && f.Subresource == "status" && f.Operation == metav1.ManagedFieldsOperationApply
		}) {
			t.Errorf("managed fields %v", pod.ManagedFields)
		}
	})

	t.Run("the RealServerNode lists the pod and is owned by the Node", func(t *testing.T) {
		eventually(t, func() error { return statusLists(t, web.UID, "192.0.2.1") })
	})

	t.Run("the endpoints of a Service", func(t *testing.T) {
		api := pod("api", "api")
		vs, service := serviceServer("second", "api", "api", "192.0.2.2")
		create(t, vs, service, api)
		eventually(t, gateIs(t, "api", "False NotPrepared"))
		create(t, endpoints("api", api))
		eventually(t, gateIs(t, "api", "True Prepared"))
		eventually(t, func() error { return statusLists(t, api.UID, "192.0.2.2") })
	})

	t.Run("an AddressClaim that is created after its VirtualServer", func(t *testing.T) {
		balanced := pod("shown", "shown")
		vs, service := serviceServer("shown-192-0-2-3", "shown", "shown", "192.0.2.3")
		vs.Labels = map[string]string{v1alpha1.LabelService: "shown"}
		create(t, service, balanced)
		create(t, endpoints("shown", balanced), vs)
		eventually(t, gateIs(t, "shown", "True NotNeeded"))
		create(t, &v1alpha1.AddressClaim{Name: "192.0.2.3", Spec: v1alpha1.AddressClaimSpec{
			Address: "192.0.2.3", DirectorPoolName: "default", Holders: []v1alpha1.AddressHolder{{Namespace: "shop", Service: "shown", UID: "uid"}},
		}})
		eventually(t, func() error { return statusLists(t, balanced.UID, "192.0.2.3") })
	})

	t.Run("an agent cannot write for another node", func(t *testing.T) {
		otherAgent, err := client.New(asAgent("node-b"), client.Options{Scheme: apiServer.Scheme})
		if err != nil {
			t.Fatal(err)
		}
		closed := corev1.PodCondition{Type: v1alpha1.PodConditionRealServerReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}
		// An admission policy takes effect shortly after its creation.
		eventually(t, func() error {
			if err := applyCondition(t.Context(), otherAgent, db, closed); !apierrors.IsInvalid(err) && !apierrors.IsForbidden(err) {
				return fmt.Errorf("writing the gate of a pod of node-a: %w", err)
			}
			return nil
		})
		own := &v1alpha1.RealServerNode{Name: "node-c", Spec: v1alpha1.RealServerNodeSpec{NodeName: "node-c"}}
		if err := otherAgent.Create(t.Context(), own); !apierrors.IsInvalid(err) && !apierrors.IsForbidden(err) {
			t.Errorf("creating the RealServerNode of another node: %v, want a rejection", err)
		}
		eventually(t, gateIs(t, "db", "True NotSelected")) // Its own agent repairs it.
	})

	t.Run("another pod of the same name is not touched", func(t *testing.T) {
		old := db.DeepCopy()
		old.UID = "uid-of-another"
		if err := applyCondition(t.Context(), apiServer.Client, old, corev1.PodCondition{Type: v1alpha1.PodConditionRealServerReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}); err == nil {
			t.Error("the write succeeded, want an error")
		}
		if err := gateIs(t, "db", "True NotSelected")(); err != nil {
			t.Error(err)
		}
		old.Name = "gone"
		if err := applyCondition(t.Context(), apiServer.Client, old, corev1.PodCondition{Type: v1alpha1.PodConditionRealServerReady, Status: corev1.ConditionFalse, LastTransitionTime: metav1.Now()}); err != nil {
			t.Error(err)
		}
	})

	t.Run("the VIP of a deleted VirtualServer is removed", func(t *testing.T) {
		if err := apiServer.Client.Delete(t.Context(), selectorServer("first", "")); err != nil && !strings.Contains(err.Error(), "not found") {
			t.Fatal(err)
		}
		eventually(t, func() error {
			if got := agent.vips(web.UID); got != nil {
				return fmt.Errorf("desired VIPs = %v, want none", got)
			}
			return nil
		})
	})
}

// statusLists checks that the RealServerNode is ready, is owned by its Node and lists the pod's
// VIP.
func statusLists(t *testing.T, uid types.UID, vip string) error {
	var node v1alpha1.RealServerNode
	if err := apiServer.Client.Get(t.Context(), types.NamespacedName{Name: "node-a"}, &node); err != nil {
		return err
	}
	if len(node.OwnerReferences) != 1 || node.OwnerReferences[0].Kind != "Node" {
		return fmt.Errorf("owners %v", node.OwnerReferences)
	}
	if condition := meta.FindStatusCondition(node.Status.Conditions, "Ready"); condition == nil || condition.Status != metav1.ConditionTrue {
		return fmt.Errorf("condition %+v", condition)
	}
	for _, pod := range node.Status.Pods {
		if pod.UID == string(uid) && slices.Equal(pod.Addresses, []string{vip}) {
			return nil
		}
	}
	return fmt.Errorf("no pod %s with %s in %+v", uid, vip, node.Status.Pods)
}
