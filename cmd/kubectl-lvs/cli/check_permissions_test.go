package cli

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"
)

func listJSON(api, kind, items string) string {
	return fmt.Sprintf(`{"apiVersion":%q,"kind":"%sList","items":[%s]}`, api, kind, items)
}

// wantAllOK runs check -o json against a healthy installation, for a user who may not read one path.
func wantAllOK(t *testing.T, forbidden string) {
	t.Helper()
	const (
		own  = "lvs-operator.io/v1alpha1"
		node = `{"metadata":{"name":%q},"status":{"conditions":[{"type":"Ready","status":"True"}],
			"nodeInfo":{"osImage":"Talos (v1.15.0)","kernelVersion":"6.12.0","operatingSystem":"linux"}}}`
		director = `{"metadata":{"name":%q},"spec":{"directorPoolName":"default"},"status":{"kubeProxyMode":"nftables"}}`
		metadata = `"metadata":{"name":"agent","labels":{"app.kubernetes.io/component":"realserver"}}`
		agents   = `{` + metadata + `,"status":{"desiredNumberScheduled":1,"numberReady":1}}`
		agent    = `{` + metadata + `,"status":{"conditions":[{"type":"Ready","status":"True"}]}}`
		running  = `{"metadata":{"name":%[1]q,"labels":{"app.kubernetes.io/component":"director"}},"spec":{"nodeName":%[1]q},
			"status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}]}}`
		delegated = `{"metadata":{"namespace":"shop","name":"web"},"spec":{"directorPoolName":"default","serviceName":"web",
			"internalClients":"ClusterProxy","addresses":["192.0.2.1"],"ports":[{"port":80}]}}`
	)
	two := func(f string) string { return fmt.Sprintf(f, "a") + "," + fmt.Sprintf(f, "b") }
	bodies := map[string]string{
		"version":  `{"gitVersion":"v1.34.0"}`,
		"nodes":    listJSON("v1", "Node", two(node)),
		"services": listJSON("v1", "Service", ""), "daemonsets": listJSON("apps/v1", "DaemonSet", agents), "pods": listJSON("v1", "Pod", agent+","+two(running)),
		"directorpools":  listJSON(own, "DirectorPool", `{"metadata":{"name":"default"}}`),
		"directors":      listJSON(own, "Director", two(director)),
		"virtualservers": listJSON(own, "VirtualServer", delegated),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, found := bodies[path.Base(r.URL.Path)]
		switch {
		case r.URL.Path == forbidden:
			w.WriteHeader(http.StatusForbidden)
		case found:
			w.Header().Set("Content-Type", "application/json")
			_, _ = w.Write([]byte(body))
		default:
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer server.Close()
	var out, errs strings.Builder
	status := Run(t.Context(), []string{"check", "-o", "json", "--kubeconfig=" + os.DevNull, "--server=" + server.URL}, &out, &errs)
	var results []struct{ Name, Status, Message string }
	if err := json.Unmarshal([]byte(out.String()), &results); err != nil || status != 0 || len(results) == 0 {
		t.Errorf("status %d, %v: %s %s", status, err, &out, &errs)
	}
	for _, r := range results {
		if r.Status != "ok" {
			t.Errorf("not ok: %+v", r)
		}
	}
}

// Scripts require every result to be ok, and their accounts often have few permissions.
func TestCheckIsOKWithoutOptionalPermissions(t *testing.T) {
	for name, forbidden := range map[string]string{
		"an administrator": "", "no pods": "/api/v1/pods", "no pools": "/apis/lvs-operator.io/v1alpha1/directorpools",
		"no pods of the operator": "/api/v1/namespaces/lvs-operator-system/pods",
		"no deployments":          "/apis/apps/v1/namespaces/lvs-operator-system/deployments",
	} {
		t.Run(name, func(t *testing.T) { wantAllOK(t, forbidden) })
	}
}
