//go:build install && envtest

package install

import (
	"slices"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/test/apiserver"
	"github.com/lvs-operator/lvs-operator/test/readme"
)

// cluster is an API server that starts without the operator's CRDs, so that Helm must install them.
type cluster struct {
	*apiserver.Server
	kubeconfig string
}

func newCluster(t *testing.T) cluster {
	t.Helper()
	server := apiserver.NewEmpty(t)
	return cluster{Server: server, kubeconfig: server.Kubeconfig(t)}
}

// run runs HELM or KUBECTL as the administrator, and returns its standard output.
func (c cluster) run(t *testing.T, program string, arguments ...string) string {
	t.Helper()
	output, err := run(t, program, append(arguments, "--kubeconfig", c.kubeconfig)...)
	if err != nil {
		t.Fatal(err)
	}
	return string(output)
}

// install runs the README's installation commands, with additional Helm arguments. It does not wait, because no pod runs here.
func (c cluster) install(t *testing.T, more ...string) {
	t.Helper()
	c.run(t, "KUBECTL", readme.Command(t, "kubectl apply -f config/")...)
	c.run(t, "HELM", append(withoutWait(readme.Command(t, "helm install")), more...)...)
}

func withoutWait(command []string) []string {
	return slices.DeleteFunc(command, func(argument string) bool { return argument == "--wait" })
}

// eventually polls until check returns no error.
func eventually(t *testing.T, check func() error) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); ; time.Sleep(100 * time.Millisecond) {
		err := check()
		if err == nil {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
	}
}

// pool returns the chart's DirectorPool.
func (c cluster) pool(t *testing.T) *v1alpha1.DirectorPool {
	t.Helper()
	pool := &v1alpha1.DirectorPool{}
	must(t, c.Client.Get(t.Context(), client.ObjectKey{Name: "default"}, pool))
	return pool
}

// apply runs kubectl apply on a text.
func (c cluster) apply(t *testing.T, manifests string) {
	t.Helper()
	c.run(t, "KUBECTL", "apply", "-f", saved(t, "---\n"+manifests))
}
