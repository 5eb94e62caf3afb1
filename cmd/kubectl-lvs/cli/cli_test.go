package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/internal/platform/version"
)

// hostile has a status message that would clear the screen and forge a result.
const hostile = `{"apiVersion": "lvs-operator.io/v1alpha1", "kind": "VirtualServerList", "items": [{
	"metadata": {"namespace": "default", "name": "web"}, "spec": {"addresses": ["192.0.2.1"], "ports": [{"port": 80}]},
	"status": {"conditions": [{"type": "Accepted", "status": "False", "reason": "Invalid", "message": "\u001b[2J\nIt answers."}]}}]}`

// activeDirector has a group, so a handover needs a peer.
const activeDirector = `{"apiVersion": "lvs-operator.io/v1alpha1", "kind": "Director", "metadata": {"name": "active"}, "status": {"groups": [{}]}}`

func TestRun(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/default/virtualservers"):
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, hostile)
		case strings.HasSuffix(r.URL.Path, "/directors/active"):
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, activeDirector)
		case strings.Contains(r.URL.Path, "/without-crds/"):
			w.WriteHeader(http.StatusNotFound)
		default:
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer server.Close()
	for _, tc := range []struct {
		args   string
		status int
		want   string
	}{
		{"--help", 0, "kubectl lvs [command]"},
		{"--version", 0, "kubectl-lvs v" + version.Source + "+"},
		{"stauts", 2, "\nstatus"},
		{"why", 2, "one argument is required: kubectl lvs why (ADDRESS"},
		{"why web", 2, `"web" is not ADDRESS`},
		{"why vs/web --from me", 2, `--from "me" is not an IP address`},
		{"why vs/web --trace --wait 5s", 2, "--wait needs --trace and --from"},
		{"why vs/web --trace --from 192.0.2.9 --wait 2m", 2, "--wait 2m0s is not between 1s and 1m"},
		{"why vs/web --node worker1", 2, "--node needs --trace"},
		{"why vs/web --trace -o json", 1, `"cause": "Invalid"`},
		{"why vs/web -o yaml", 2, "the only format is json"},
		{"why vs/web", 1, "\uFFFD[2J\uFFFDIt answers."},
		{"why 192.0.2.1 -o json", 1, `"cause": "Invalid"`},
		{"why 192.0.2.2", 2, "you lack the permission to list virtualservers.lvs-operator.io in all namespaces"},
		{"status", 0, "Failing: Invalid"},
		{"status vs/other", 2, "no VirtualServer matches vs/other"},
		{"status -n without-crds", 2, "lvs-operator is not installed"},
		{"top", 2, "pods/portforward"},
		{"drain 192.0.2.9", 2, "no VirtualServer has the real server 192.0.2.9"},
		{"enable 192.0.2.9", 2, "no VirtualServer has the real server 192.0.2.9"},
		{"handover active", 2, "(get directors.lvs-operator.io)"},
		{"status -o json", 0, `"web"`},
		{"check --range 192.0.2.9-1", 2, "--range"},
		{"check --control-plane-address 192.0.2.1:6443", 2, `invalid argument "192.0.2.1:6443"`},
		{"__complete why vs", 0, "vs/web\n:4"},
	} {
		var out strings.Builder
		args, flags := strings.Fields(tc.args), []string{"--kubeconfig=" + os.DevNull, "--server=" + server.URL}
		status := Run(t.Context(), append(args[:1:1], append(flags, args[1:]...)...), &out, &out)
		if status != tc.status || !strings.Contains(out.String(), tc.want) {
			t.Errorf("%s: got the status %d, want %d and %q:\n%s", tc.args, status, tc.status, tc.want, &out)
		}
	}
}
