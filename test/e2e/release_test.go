//go:build e2e && release

package e2e

import (
	"flag"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/registry"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

var releaseDir = flag.String("release", "", "absolute path of out/release/VERSION")

// publish builds the release again, for a registry on loopback. It returns the directory of the files, and the chart's URL.
func publish(t *testing.T, version string) (dir, chart string) {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	dir = t.TempDir()
	prefix := server.Listener.Addr().String() + "/team"
	_, err := machine.Run(t.Context(), "../..", "go", "run", "./hack/release", "-version", version, "-o", dir, "-registry", prefix)
	if err != nil {
		t.Fatal(err)
	}
	return dir, "oci://" + prefix + "/charts/lvs-operator"
}

// TestRelease uses nothing but the published chart and the files of a release, in a directory outside the checkout.
// The nodes cannot reach the registry, so they import the image under the name that the chart gives it.
func TestRelease(t *testing.T) {
	version := filepath.Base(*releaseDir)
	dir, chart := publish(t, version)
	nodes := cluster.Defaults(*labName)
	nodes.Directors, nodes.Pods = 1, []cluster.PodNetwork{cluster.PodsRouted}
	s := newLab(t, nodes)
	sh := userShell(t, s, dir)
	sh(`tar xf kubectl-lvs_*_linux_amd64.tar.gz; kubectl lvs check --`+serviceRange, "Linux nodes are Ready")
	if err := s.lab.Load(t.Context(), filepath.Join(dir, "lvs-operator_"+version+"_image.oci.tar")); err != nil {
		t.Fatal(err)
	}
	sh(`kubectl create namespace ` + deploy.Namespace + `; kubectl apply --dry-run=server -f install.yaml -f uninstall.yaml
		helm install lvs-operator ` + chart + ` --version ` + version[1:] + ` --plain-http --create-namespace --values values.yaml \
		--namespace ` + deploy.Namespace + ` --wait --timeout 10m --set apiServer.host=10.99.0.1,` + serviceRange +
		` --set 'pool.allow[0].addresses={192.168.11.200},pool.allow[0].realServers={` + rs1 + `}'`)

	pods := deploy.Farm("shop", worker, 1)
	pods.Spec.Template.Spec.ReadinessGates = nil
	s.deploy(t, pods)
	service := &corev1.Service{
		Namespace: "default", Name: "shop",
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: pods.Spec.Template.Labels, Ports: []corev1.ServicePort{{Port: 80}}},
	}
	s.mustCreate(t, service)
	s.awaitVIP(t, s.awaitAddress(t, service))
	sh("kubectl lvs why svc/shop", "No fault was found")
	sh("kubectl lvs status --all", version, director1+" (Active):", worker)
	sh("kubectl lvs bug-report -f $$.tar.gz; tar xOf $$.tar.gz | grep -c 'msg=Starting version="+version+"'", "\n4\n")

	sh(`kubectl apply -f - <<<$'---\n{apiVersion: lvs-operator.io/v1alpha1, kind: VirtualServer, metadata: {name: host}, ` +
		`spec: {addresses: [192.168.11.200], ports: [{port: 80}], realServers: [{address: ` + rs1 + `}]}}'
		mkdir -p host; dpkg --root="$PWD/host" --force-script-chrootless --install lvs-realserver_*_amd64.deb`)
	sh("! kubectl lvs why vs/host", "VIPMissing")
	// The lab's hosts have no systemd, so this runs the unit's command.
	start := fmt.Sprintf(`cd %s/host; VIPS=192.168.11.200; eval ".$(sed -n s/^ExecStart=//p usr/lib/systemd/system/realserver.service) --once --state-dir $PWD/run"`, dir)
	if code, err := s.lab.Exec(t.Context(), cluster.RS1, []string{"sh", "-c", start}, wire.Streams{Stderr: t.Output()}); code != 0 || err != nil {
		t.Fatalf("realserver exited with the status %d: %v", code, err)
	}
	s.awaitVIP(t, "192.168.11.200")
	sh("kubectl lvs why vs/host", "No fault was found")
}

// userShell returns a function that runs a script in dir. If texts are given, it repeats the script
// until its output contains them.
func userShell(t *testing.T, s *suite, dir string) func(script string, texts ...string) {
	tools, err := toolchain.New(t.Output())
	if err != nil {
		t.Fatal(err)
	}
	path := dir + ":" + os.Getenv("PATH")
	for _, tool := range []string{"helm", "kubectl"} {
		program, err := tools.Program(t.Context(), tool)
		if err != nil {
			t.Fatal(err)
		}
		path = filepath.Dir(program) + ":" + path
	}
	return func(script string, texts ...string) {
		t.Helper()
		await(t, 2*time.Minute, func() string {
			cmd := exec.CommandContext(t.Context(), "bash", "-ec", script)
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "PATH="+path, "KUBECONFIG="+s.lab.Kubeconfig())
			out, err := cmd.CombinedOutput()
			for _, text := range texts {
				if err != nil || !strings.Contains(string(out), text) {
					return fmt.Sprintf("%s: want %q, got %v:\n%s", script, text, err, out)
				}
			}
			t.Logf("$ %s\n%s", script, out)
			if err != nil {
				t.Fatal(err)
			}
			return ""
		})
	}
}
