//go:build e2e

package kubeadm

import (
	"bytes"
	"context"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/lvs-operator/lvs-operator/hack/deploy"
	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/staticpod"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

const (
	// first and second are the control plane nodes. admin is the host that runs kubectl and helm.
	first, second, worker, admin = "director1", "director2", "worker1", cluster.Client

	imageRepository = "lvs-lab.local"
	// stateDirs are what a disk would keep of a node. The lab's nodes have only memory.
	stateDirs = "/etc/kubernetes /etc/cni/net.d /var/lib/kubelet/pki /var/lib/kubelet/*.yaml /var/lib/kubelet/*.env"
)

var addresses = map[string]string{first: "192.168.11.21", second: "192.168.11.22", worker: "192.168.11.31"}

// site is three hosts with kubeadm and the images that it needs.
type site struct {
	lab        *cluster.Lab
	deployment *deploy.Deployment
	// dir has the logs of the control plane and the administrator's kubeconfig.
	dir string
	// path has the administrator's programs, and version is that of Kubernetes.
	path, version string
	// disks holds an archive of stateDirs for each node that is off.
	disks map[string]string
}

func newSite(t *testing.T) *site {
	t.Helper()
	config := cluster.Defaults("kubeadm")
	config.Kubeadm = true
	config.MemoryMiB = 2048
	must(t, cluster.Down(t.Context(), config.Name))
	lab, err := cluster.Up(t.Context(), config, os.Stdout)
	must(t, err)
	t.Cleanup(func() { must(t, cluster.Down(context.Background(), config.Name)) })
	tools, err := toolchain.New(os.Stdout)
	must(t, err)
	programs, err := tools.Distribution(t.Context())
	must(t, err)
	helm, err := tools.Helm(t.Context())
	must(t, err)

	s := &site{lab: lab, dir: filepath.Join(tools.Root, "out", "kubeadm"), disks: map[string]string{}}
	s.path = strings.Join([]string{s.dir, programs.ControlPlane, filepath.Dir(helm), os.Getenv("PATH")}, ":")
	must(t, os.RemoveAll(s.dir))
	must(t, os.MkdirAll(s.dir, 0o755))
	must(t, tools.Own(t.Context(), "./cmd/kubectl-lvs", filepath.Join(s.dir, "kubectl-lvs")))
	must(t, tools.Own(t.Context(), "./hack/lab/staticpod/stub", filepath.Join(s.dir, "stub")))
	for node := range addresses {
		s.await(t, node, "test -e "+cluster.ImagesImported)
	}
	s.version = s.sh(t, first, "kubeadm version -o short")
	s.loadStubs(t)
	s.deployment, err = deploy.New(t.Context(), lab, os.Stdout)
	must(t, err)
	s.launchFor(t, first, programs.ControlPlane)
	s.launchFor(t, second, programs.ControlPlane)
	return s
}

// loadStubs loads one image under the names of all components. kube-proxy runs from the node's own files.
func (s *site) loadStubs(t *testing.T) {
	t.Helper()
	stub, err := os.ReadFile(filepath.Join(s.dir, "stub"))
	must(t, err)
	components := []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"}
	files := map[string][]byte{}
	for _, component := range components {
		files["/bin/"+component] = stub
	}
	image, err := assemble.Image(files, runtime.GOARCH)
	must(t, err)
	images := map[name.Tag]v1.Image{}
	for _, component := range append(components, "kube-proxy") {
		tag, err := name.NewTag(imageRepository + "/" + component + ":" + s.version)
		must(t, err)
		images[tag] = image
	}
	archive := filepath.Join(s.dir, "stubs.tar")
	must(t, tarball.MultiWriteToFile(archive, images))
	must(t, s.lab.Load(t.Context(), archive))
}

// launchFor runs the programs of a node's static pods until the test ends.
func (s *site) launchFor(t *testing.T, node, programs string) {
	t.Helper()
	host, addr := staticpod.HostOf(node)
	config := net.ListenConfig{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 8}}
	var listener net.Listener
	must(t, s.lab.In(host, func() (err error) {
		listener, err = config.Listen(t.Context(), "tcp", net.JoinHostPort(addr.String(), staticpod.Port))
		return err
	}))
	launcher := staticpod.Launcher{Dir: t.TempDir(), Run: func(ctx context.Context, program string, args []string) error {
		log := filepath.Join(s.dir, node+"-"+program+".log")
		command := []string{"sh", "-c", `exec "$@" >>"$0" 2>&1`, log, filepath.Join(programs, program)}
		_, err := s.lab.Exec(ctx, host, append(command, args...), wire.Streams{})
		return err
	}}
	var running sync.WaitGroup
	running.Go(func() {
		for stub, err := listener.Accept(); err == nil; stub, err = listener.Accept() {
			running.Go(func() { t.Logf("a static pod of %s has ended: %v", node, launcher.Serve(t.Context(), stub)) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
}

// try runs a shell script on a node or on admin, and returns its trimmed output.
func (s *site) try(t *testing.T, host, script string) (string, error) {
	t.Helper()
	command := []string{"sh", "-ec", script}
	if host == admin {
		environment := []string{"env", "-i", "-C", s.deployment.Root, "PATH=" + s.path, "HOME=" + s.dir, "KUBECONFIG=" + s.kubeconfig()}
		command = append(environment, command...)
	}
	output, err := s.lab.Output(t.Context(), host, command...)
	return strings.TrimSpace(output), err
}

func (s *site) kubeconfig() string { return filepath.Join(s.dir, "admin.conf") }

// sh is try for a script that must succeed.
func (s *site) sh(t *testing.T, host, script string) string {
	t.Helper()
	t.Logf("%s %s$ %.150s", time.Now().Format(time.TimeOnly), host, script)
	output, err := s.try(t, host, script)
	if err != nil {
		t.Fatalf("%v\n%s", err, output)
	}
	return output
}

// await repeats a script until it succeeds.
func (s *site) await(t *testing.T, host, script string) {
	t.Helper()
	for began := time.Now(); ; time.Sleep(2 * time.Second) {
		output, err := s.try(t, host, script)
		if err == nil {
			t.Logf("after %s: %s$ %.150s", time.Since(began).Round(time.Second), host, script)
			return
		}
		if time.Since(began) > 10*time.Minute {
			t.Fatalf("%v\n%s", err, output)
		}
	}
}

// pipe runs a command with an input.
func (s *site) pipe(t *testing.T, node, input string, command ...string) {
	t.Helper()
	var stderr bytes.Buffer
	code, err := s.lab.Exec(t.Context(), node, command, wire.Streams{Stdin: strings.NewReader(input), Stderr: &stderr})
	if err != nil || code != 0 {
		t.Fatalf("%s on %s: exit status %d, %v: %s", command, node, code, err, &stderr)
	}
}

func (s *site) powerOff(t *testing.T, nodes ...string) {
	t.Helper()
	for _, node := range nodes {
		s.disks[node] = s.sh(t, node, "tar c $(ls -d "+stateDirs+")")
	}
	for _, node := range nodes {
		must(t, s.lab.Kill(t.Context(), node))
	}
}

func (s *site) powerOn(t *testing.T, nodes ...string) {
	t.Helper()
	for _, node := range nodes {
		must(t, s.lab.Start(t.Context(), node))
	}
	for _, node := range nodes {
		s.await(t, node, "test -e "+cluster.ImagesImported)
		s.pipe(t, node, s.disks[node], "tar", "x", "-C", "/")
		s.sh(t, node, "systemctl start kubelet")
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
