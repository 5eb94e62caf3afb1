//go:build envtest

package director

import (
	"context"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/events"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/yaml"

	"github.com/lvs-operator/lvs-operator/internal/gossip/keylist"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
)

const operatorNamespace = "lvs-operator-system"

// keyChannel forwards the keys that it receives.
type keyChannel chan [][]byte

func (k keyChannel) SetGossipKeys(keys [][]byte) { k <- keys }

func (k keyChannel) await(t *testing.T) [][]byte {
	t.Helper()
	select {
	case keys := <-k:
		return keys
	case <-time.After(30 * time.Second):
		t.Fatal("timed out waiting for keys")
		return nil
	}
}

// The controller runs with only the permissions in config/rbac, against an API server that enforces
// them.
func TestGossipKeysWithDirectorRBAC(t *testing.T) {
	server := apiserver.New(t)
	admin, scheme, all := server.Config, server.Scheme, server.Client
	other := &corev1.Secret{Namespace: operatorNamespace, Name: "other"}
	for _, object := range append(rbacObjects(t), other) {
		if err := all.Create(t.Context(), object); err != nil {
			t.Fatal(err)
		}
	}
	own := rest.CopyConfig(admin)
	own.Impersonate.UserName = "system:serviceaccount:" + operatorNamespace + ":lvs-operator-director"
	restricted, err := client.New(own, client.Options{Scheme: scheme})
	if err != nil {
		t.Fatal(err)
	}
	if err := restricted.Get(t.Context(), client.ObjectKeyFromObject(other), other); !apierrors.IsForbidden(err) {
		t.Errorf("reading another Secret: %v, want Forbidden", err)
	}
	if err := restricted.Delete(t.Context(), other); !apierrors.IsForbidden(err) {
		t.Errorf("deleting another Secret: %v, want Forbidden", err)
	}

	arrive := keyChannel(make(chan [][]byte, 16))
	run(t, own, scheme, arrive)
	// The first pool triggers the creation of the Secret.
	if err := all.Create(t.Context(), makePool("default", 0, map[string]string{"director": "true"})); err != nil {
		t.Fatal(err)
	}
	first := arrive.await(t)
	secret := &corev1.Secret{}
	if err := all.Get(t.Context(), types.NamespacedName{Namespace: operatorNamespace, Name: KeysSecret}, secret); err != nil {
		t.Fatal(err)
	}
	want := [][]byte{keylist.NewKey(), first[0]}
	secret.Data[KeysEntry] = keylist.Format(want)
	if err := all.Update(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	for keys := first; !cmp.Equal(keys, want); {
		keys = arrive.await(t)
	}
	// A deleted Secret is recreated.
	if err := all.Delete(t.Context(), secret); err != nil {
		t.Fatal(err)
	}
	for keys := want; cmp.Equal(keys, want); {
		keys = arrive.await(t)
	}
}

// run runs the controller until the test ends.
func run(t *testing.T, config *rest.Config, scheme *runtime.Scheme, director KeyReceiver) {
	t.Helper()
	mgr, err := manager.New(config, manager.Options{
		Scheme: scheme, Metrics: server.Options{BindAddress: "0"},
		Cache: cache.Options{ByObject: map[client.Object]cache.ByObject{&corev1.Secret{}: KeysCache(operatorNamespace)}},
	})
	if err != nil {
		t.Fatal(err)
	}
	keys := &GossipKeys{Client: mgr.GetClient(), Namespace: operatorNamespace, Director: director, Events: events.NewFakeRecorder(100)}
	if err := keys.SetupWithManager(mgr); err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(context.WithoutCancel(t.Context()))
	var running sync.WaitGroup
	running.Go(func() {
		if err := mgr.Start(ctx); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() { end(); running.Wait() })
}

// rbacObjects returns the operator's namespace and the director's RBAC objects.
func rbacObjects(t *testing.T) []client.Object {
	t.Helper()
	objects := []client.Object{&corev1.Namespace{Name: operatorNamespace}}
	for _, file := range []string{"role.yaml", "role_binding.yaml"} {
		text, err := os.ReadFile("../../config/rbac/" + file)
		if err != nil {
			t.Fatal(err)
		}
		for document := range strings.SplitSeq(string(text), "\n---\n") {
			var kind metav1.TypeMeta
			if err := yaml.Unmarshal([]byte(document), &kind); err != nil {
				t.Fatal(err)
			}
			object := map[string]client.Object{
				"ClusterRole": &rbacv1.ClusterRole{}, "ClusterRoleBinding": &rbacv1.ClusterRoleBinding{},
				"Role":        &rbacv1.Role{Namespace: operatorNamespace},
				"RoleBinding": &rbacv1.RoleBinding{Namespace: operatorNamespace},
			}[kind.Kind]
			if err := yaml.UnmarshalStrict([]byte(document), object); err != nil {
				t.Fatalf("%s: %v", file, err)
			}
			objects = append(objects, object)
		}
	}
	return objects
}
