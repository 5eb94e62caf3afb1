package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// connect returns a client of a server that responds to all other paths than one with a status code.
func connect(t *testing.T, allowed string, otherwise int) *Client {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != allowed {
			w.WriteHeader(otherwise)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"apiVersion":"lvs-operator.io/v1alpha1","kind":"VirtualServerList","items":[{"metadata":{"name":"web"}}]}`)
	}))
	t.Cleanup(server.Close)
	c, err := Connect(&rest.Config{Host: server.URL}, "lvs")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func TestTenantGetsItsNamespaceAndTheMissingPermissions(t *testing.T) {
	got, err := connect(t, "/apis/lvs-operator.io/v1alpha1/namespaces/shop/virtualservers", http.StatusForbidden).State(t.Context(), "", "shop")
	if err != nil {
		t.Fatal(err)
	}
	want := &State{
		Operator:       "lvs",
		VirtualServers: []v1alpha1.VirtualServer{{Name: "web"}},
		Gaps: []string{
			"no live data: you lack the permission to list pods and create pods/portforward in namespace lvs",
			"you lack the permission to list directors.lvs-operator.io",
			"you lack the permission to list realservernodes.lvs-operator.io",
			"you lack the permission to list virtualservers.lvs-operator.io in all namespaces",
		},
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("state (-want +got):\n%s", diff)
	}
}

func TestMissingCRDsMeanNotInstalled(t *testing.T) {
	if _, err := connect(t, "", http.StatusNotFound).State(t.Context(), ""); !errors.Is(err, ErrNotInstalled) {
		t.Errorf("State = %v", err)
	}
}

func TestSharedPersistenceJoinsPorts(t *testing.T) {
	vs := &v1alpha1.VirtualServer{Spec: v1alpha1.VirtualServerSpec{Addresses: []v1alpha1.IPAddress{"192.0.2.1"}, Ports: []v1alpha1.Port{{Port: 443}, {Port: 80}}}}
	if got := SpecPorts(vs); len(got) != 2 {
		t.Errorf("separate ports: %+v", got)
	}
	vs.Spec.Persistence = &v1alpha1.Persistence{Scope: v1alpha1.PersistenceScopeVirtualServer}
	if got := SpecPorts(vs); len(got) != 1 || got[0].Port != 80 || len(got[0].Ranges) != 2 {
		t.Errorf("joined ports: %+v", got)
	}
}
