package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"
)

// serveInstallation passes all checks. It has a pool with default settings and no Prometheus Operator, and hides NetworkPolicies.
func serveInstallation(w http.ResponseWriter, r *http.Request) {
	body, found := map[string]string{
		"version":    `{"gitVersion": "v1.34.0"}`,
		"nodes":      `{"apiVersion": "v1", "kind": "NodeList", "items": [{"status": {"conditions": [{"type": "Ready", "status": "True"}]}}]}`,
		"services":   `{"apiVersion": "v1", "kind": "ServiceList"}`,
		"daemonsets": `{"apiVersion": "apps/v1", "kind": "DaemonSetList"}`,
		"directorpools": `{"apiVersion": "lvs-operator.io/v1alpha1", "kind": "DirectorPoolList",
			"items": [{"metadata": {"name": "default"}}]}`,
	}[path.Base(r.URL.Path)]
	switch {
	case found:
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, body)
	case path.Base(r.URL.Path) == "networkpolicies":
		w.WriteHeader(http.StatusForbidden)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

func TestAdviceKeepsExitStatusAndJSON(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(serveInstallation))
	defer server.Close()
	for flags, want := range map[string]bool{"": true, "--advice=false": false, "-o json": false, "-o json --advice": true} {
		var out strings.Builder
		args := append([]string{"check", "--kubeconfig=" + os.DevNull, "--server=" + server.URL}, strings.Fields(flags)...)
		if status := Run(t.Context(), args, &out, &out); status != 0 {
			t.Errorf("%q: got the status %d, want 0:\n%s", flags, status, &out)
		}
		for _, text := range []string{"advice", "pool.ipvs.tcpTimeout", "monitoring.prometheusRule", "list networkpolicies"} {
			if strings.Contains(out.String(), text) != want {
				t.Errorf("%q: want %q in the output = %t:\n%s", flags, text, want, &out)
			}
		}
	}
}
