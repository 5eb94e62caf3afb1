//go:build install && envtest

package install

import (
	"errors"
	"regexp"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// as returns a client with the identity of a component's pod on the node worker.
func (c cluster) as(t *testing.T, component string) client.Client {
	t.Helper()
	config := rest.CopyConfig(c.Config)
	config.Impersonate = rest.ImpersonationConfig{
		UserName: "system:serviceaccount:" + namespace + ":lvs-operator-" + component,
		Extra:    map[string][]string{"authentication.kubernetes.io/node-name": {"worker"}},
	}
	account, err := client.New(config, client.Options{Scheme: c.Scheme})
	if err != nil {
		t.Fatal(err)
	}
	return account
}

// dryPatch applies a merge patch to an object, or to its status, without storing the result.
func dryPatch(t *testing.T, as client.Client, object client.Object, status bool, text string) error {
	t.Helper()
	target, patch := object.DeepCopyObject().(client.Object), client.RawPatch(types.MergePatchType, []byte(text))
	if status {
		return as.Status().Patch(t.Context(), target, patch, client.DryRunAll)
	}
	return as.Patch(t.Context(), target, patch, client.DryRunAll)
}

// deniedByPolicy distinguishes an admission policy's denial from RBAC and validation errors.
func deniedByPolicy(err error) bool {
	return err != nil && regexp.MustCompile(`denied request: [\w ]+ may `).MatchString(err.Error())
}

func awaitPolicy(t *testing.T, forbidden func() error) {
	t.Helper()
	eventually(t, func() error {
		if err := forbidden(); !deniedByPolicy(err) {
			return errors.Join(errors.New("no admission policy denies the request"), err)
		}
		return nil
	})
}

const (
	newOwner      = `{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Node","name":"gone","uid":"1"}]}}`
	newFinalizer  = `{"metadata":{"finalizers":["example.com/new"]}}`
	newLabel      = `{"metadata":{"labels":{"team":"b"}}}`
	newAnnotation = `{"metadata":{"annotations":{"note":"b"}}}`
)

func wantDenied(t *testing.T, as client.Client, object client.Object, status bool, patches ...string) {
	t.Helper()
	for _, patch := range patches {
		if err := dryPatch(t, as, object, status, patch); !deniedByPolicy(err) {
			t.Errorf("%s: %v, want it denied", patch, err)
		}
	}
}

func TestAdmissionPoliciesRestrictTheManager(t *testing.T) {
	c := newCluster(t)
	c.install(t, "--set-json", `director.nodeSelector={"node-role.kubernetes.io/control-plane":""}`)
	t.Run("Services", func(t *testing.T) { testServicePolicy(t, c) })
	t.Run("Nodes", func(t *testing.T) {
		node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}}
		if err := c.Client.Create(t.Context(), node); err != nil {
			t.Fatal(err)
		}
		manager := c.as(t, "manager")
		awaitPolicy(t, func() error {
			return dryPatch(t, manager, node, false, `{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}}}`)
		})
		if err := dryPatch(t, manager, node, false, `{"metadata":{"labels":{"lvs-operator.io/director":"true"}}}`); err != nil {
			t.Errorf("the manager's own label: %v", err)
		}
		wantDenied(t, manager, node, false, newOwner, newFinalizer)
	})
}

func testServicePolicy(t *testing.T, c cluster) {
	const cleanup = "service.kubernetes.io/load-balancer-cleanup"
	spec := corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: map[string]string{"app": "shop"}, Ports: []corev1.ServicePort{{Port: 80}}}
	bare := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "bare"}, Spec: *spec.DeepCopy()}
	service := &corev1.Service{Spec: spec, ObjectMeta: metav1.ObjectMeta{
		Namespace: "default", Name: "shop", Labels: map[string]string{"team": "a"}, Finalizers: []string{cleanup, "example.com/keep"},
		Annotations: map[string]string{"note": "a", "lvs-operator.io/assigned-addresses": "192.0.2.1"},
	}}
	if err := errors.Join(c.Client.Create(t.Context(), bare), c.Client.Create(t.Context(), service)); err != nil {
		t.Fatal(err)
	}
	manager := c.as(t, "manager")
	awaitPolicy(t, func() error { return dryPatch(t, manager, service, false, `{"spec":{"selector":{"app":"other"}}}`) })

	const assign = `{"metadata":{"annotations":{"lvs-operator.io/assigned-addresses":"192.0.2.2"}}}`
	for name, err := range map[string]error{
		"the first annotation":   dryPatch(t, manager, bare, false, assign),
		"a new assignment":       dryPatch(t, manager, service, false, assign),
		"no assignment":          dryPatch(t, manager, service, false, `{"metadata":{"annotations":{"lvs-operator.io/assigned-addresses":null}}}`),
		"no cleanup finalizer":   dryPatch(t, manager, service, false, `{"metadata":{"finalizers":["example.com/keep"]}}`),
		"the status":             dryPatch(t, manager, service, true, `{"status":{"loadBalancer":{"ingress":[{"ip":"192.0.2.2"}]}}}`),
		"an administrator's fix": dryPatch(t, c.Client, service, false, `{"spec":{"selector":{"app":"other"}}}`),
	} {
		if err != nil {
			t.Errorf("%s: %v, want it allowed", name, err)
		}
	}
	for _, patch := range []string{
		`{"spec":{"externalIPs":["192.0.2.3"]}}`,
		`{"metadata":{"labels":{"team":"b"}}}`,
		`{"metadata":{"annotations":{"note":"b"}}}`,
		`{"metadata":{"annotations":{"note":null}}}`,
		`{"metadata":{"annotations":{"lvs-operator.io/addresses":"192.0.2.3"}}}`,
		`{"metadata":{"finalizers":["` + cleanup + `"]}}`,
		`{"metadata":{"finalizers":["example.com/keep","example.com/new"]}}`,
		`{"metadata":{"ownerReferences":[{"apiVersion":"v1","kind":"Pod","name":"gone","uid":"1"}]}}`,
	} {
		if err := dryPatch(t, manager, service, false, patch); !deniedByPolicy(err) {
			t.Errorf("%s: %v, want it denied", patch, err)
		}
	}
	if err := dryPatch(t, manager, service, true, `{"metadata":{"annotations":{"note":"b"}}}`); !deniedByPolicy(err) {
		t.Errorf("an annotation through the status: %v, want it denied", err)
	}
}
