package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// runAgainst runs the plugin against a server that has these responses, by the last part of the path, and forbids the rest.
func runAgainst(t *testing.T, bodies map[string]string, args string) (status int, output string) {
	t.Helper()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, found := bodies[path.Base(r.URL.Path)]
		if !found {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, body)
	}))
	defer server.Close()
	var out strings.Builder
	status = Run(t.Context(), append(strings.Fields(args), "--kubeconfig="+os.DevNull, "--server="+server.URL), &out, &out)
	return status, out.String()
}

func list(apiVersion, kind, items string) string {
	return fmt.Sprintf(`{"apiVersion": %q, "kind": "%sList", "items": [%s]}`, apiVersion, kind, items)
}

const ownAPI = "lvs-operator.io/v1alpha1"

// withoutPods is an installation whose pods Pod Security has rejected.
func withoutPods() map[string]string {
	return map[string]string{
		"virtualservers": list(ownAPI, "VirtualServer", ""),
		"directors":      list(ownAPI, "Director", ""),
		"pods":           list("v1", "Pod", ""),
		"leases":         list("coordination.k8s.io/v1", "Lease", ""),
		"daemonsets":     list("apps/v1", "DaemonSet", "{}"),
		"hello":          `{"apiVersion": "v1", "kind": "Service", "spec": {"type": "LoadBalancer"}}`,
	}
}

func TestWhyBeforeAnyPodHasStarted(t *testing.T) {
	if status, output := runAgainst(t, withoutPods(), "why svc/hello"); status != 1 || !strings.Contains(output, "NoManager") {
		t.Errorf("got the status %d, want 1 and NoManager:\n%s", status, output)
	}
}

func TestStatusWithoutDirectors(t *testing.T) {
	const none, otherNamespace = "No director exists", "--operator-namespace"
	bodies := withoutPods()
	if status, output := runAgainst(t, bodies, "status"); status != 0 || !strings.Contains(output, none) || strings.Contains(output, otherNamespace) {
		t.Errorf("got the status %d, want 0 and %q without %q:\n%s", status, none, otherNamespace, output)
	}
	bodies["daemonsets"] = list("apps/v1", "DaemonSet", "")
	delete(bodies, "directors")
	if _, output := runAgainst(t, bodies, "status"); strings.Contains(output, none) || !strings.Contains(output, otherNamespace) {
		t.Errorf("with hidden directors and an empty namespace, want %q without %q:\n%s", otherNamespace, none, output)
	}
}

func TestVersion(t *testing.T) {
	running := map[string]string{"directors": list(ownAPI, "Director", `{"metadata": {"name": "lb-1"}, "status": {"version": "v0.7.0"}}`)}
	plugin := "Plugin: " + version.Get() + "\n"
	for _, tc := range []struct {
		bodies map[string]string
		args   string
		status int
		want   string
	}{
		{running, "version", 0, plugin + "Director lb-1: v0.7.0\n"},
		{running, "version -o json", 0, `"version": "v0.7.0"`},
		{running, "version -o yaml", 2, "the only format is json"},
		{nil, "version --client", 0, plugin},
		{nil, "version", 2, plugin + "error: reading the directors' versions"},
	} {
		if status, output := runAgainst(t, tc.bodies, tc.args); status != tc.status || !strings.Contains(output, tc.want) {
			t.Errorf("%s: got the status %d, want %d and %q:\n%s", tc.args, status, tc.status, tc.want, output)
		}
	}
}

func TestCheckNamesAHostPortWithAVIPsPort(t *testing.T) {
	bodies := map[string]string{
		"version":       `{"gitVersion": "v1.34.0"}`,
		"directorpools": list(ownAPI, "DirectorPool", "{}"),
		"directors":     list(ownAPI, "Director", `{"metadata": {"name": "lb-1"}, "status": {"kubeProxyMode": "nftables"}}`),
		"virtualservers": list(ownAPI, "VirtualServer",
			`{"spec": {"addresses": ["192.0.2.1"], "ports": [{"port": 80}, {"port": 443}], "forwardingMethod": "ClusterProxy"}}`),
		"pods": list("v1", "Pod", `{"metadata": {"namespace": "ingress", "name": "controller"},
			"spec": {"containers": [{"ports": [{"hostPort": 80}, {"hostPort": 443}]}]}, "status": {"podIPs": [{"ip": "10.244.0.5"}]}}`),
	}
	const want = "pod ingress/controller has the host port 80, and can answer for 192.0.2.1:80/TCP to all clients that reach lb-1 (and 1 more). Remove"
	if _, output := runAgainst(t, bodies, "check"); !strings.Contains(output, want) || strings.Count(output, "VIP ports") != 1 {
		t.Errorf("want one warning with %q:\n%s", want, output)
	}
	delete(bodies, "pods")
	if _, output := runAgainst(t, bodies, "check"); !strings.Contains(output, "host ports were not checked") {
		t.Errorf("the missing permission is not named:\n%s", output)
	}
}

func TestCheckFailsForAWrongImageWithoutAPool(t *testing.T) {
	const metadata = `"metadata": {"name": "manager", "labels": {"app.kubernetes.io/component": "manager"}}`
	bodies := map[string]string{
		"version":       `{"gitVersion": "v1.34.0"}`,
		"directorpools": list(ownAPI, "DirectorPool", ""),
		"deployments":   list("apps/v1", "Deployment", "{"+metadata+"}"),
		"pods": list("v1", "Pod", "{"+metadata+`, "status": {"containerStatuses": [
			{"image": "example.com/lvs:typo", "state": {"waiting": {"reason": "ImagePullBackOff"}}}]}}`),
	}
	status, output := runAgainst(t, bodies, "check")
	if status != 1 || !strings.Contains(output, "example.com/lvs:typo") || !strings.Contains(output, "no VIP is announced") {
		t.Errorf("got the status %d, want 1, the image and the missing pool:\n%s", status, output)
	}
}
