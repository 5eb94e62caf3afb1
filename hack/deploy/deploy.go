// Package deploy installs the operator into a lab as a user would: it builds and loads the image,
// installs the chart, and runs realserver on external hosts. Start with New. The package also
// provides the workloads that tests use, such as nginx and MetalLB.
package deploy

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/hack/image/assemble"
	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
	"github.com/lvs-operator/lvs-operator/hack/lab/wire"
)

const (
	// Namespace is where the operator is installed.
	Namespace = "lvs-operator-system"
	// Release is the name of the chart's release.
	Release = "lvs-operator"
	// DaemonSet is the name of the directors' DaemonSet.
	DaemonSet = "lvs-operator-director"

	repository = "lvs-operator.local/lvs-operator"
)

// DirectorPods selects the directors' pods.
func DirectorPods() client.MatchingLabels {
	return client.MatchingLabels{"app.kubernetes.io/component": "director"}
}

// Deployment is the operator in a lab.
type Deployment struct {
	Lab *cluster.Lab
	// Root is the root of the product's source tree.
	Root     string
	Progress io.Writer

	realserver string
	helm       string
	kubectl    string
	// tag is derived from the image's digest, so that a new image replaces the pods of a running
	// lab.
	tag string
}

// New prepares a deployment of the source tree that holds the working
// directory: it builds the programs and loads the image into the nodes.
func New(ctx context.Context, lab *cluster.Lab, progress io.Writer) (*Deployment, error) {
	return NewOf(ctx, "", lab, progress)
}

// NewOf is New for the programs, chart and CRDs of another source tree. A relative path starts at
// the root of this tree, and an empty path selects this tree.
func NewOf(ctx context.Context, product string, lab *cluster.Lab, progress io.Writer) (*Deployment, error) {
	root, err := rootOf(product)
	if err != nil {
		return nil, err
	}
	tools, err := toolchain.New(progress)
	if err != nil {
		return nil, err
	}
	d := &Deployment{Lab: lab, Root: root, Progress: progress}
	if d.helm, err = tools.Helm(ctx); err != nil {
		return nil, err
	}
	if d.kubectl, err = tools.Asset(ctx, "kubectl"); err != nil {
		return nil, err
	}
	programs, err := assemble.Programs(ctx, assemble.Source{Dir: root, Packages: assemble.Packages(), Architecture: runtime.GOARCH, KeepPaths: true})
	if err != nil {
		return nil, err
	}
	out := filepath.Join(root, "out")
	if err := os.MkdirAll(filepath.Join(out, "bin"), 0o755); err != nil {
		return nil, fmt.Errorf("creating the output directory: %w", err)
	}
	d.realserver = filepath.Join(out, "bin", "realserver")
	if err := replace(d.realserver, programs[assemble.Program]); err != nil {
		return nil, err
	}
	if programs, err = lab.Placeholders(ctx, programs); err != nil {
		return nil, err
	}
	image, err := assemble.Image(programs, runtime.GOARCH)
	if err != nil {
		return nil, err
	}
	if image, err = forEmulation(image); err != nil {
		return nil, err
	}
	archive := filepath.Join(out, "lab-image.tar")
	if d.tag, err = writeImage(archive, repository, image); err != nil {
		return nil, err
	}
	return d, lab.Load(ctx, archive)
}

// forEmulation disables Go's preemption signals and reduces garbage collection in an image. Both
// are very slow on the emulated CPU of a director's node.
func forEmulation(image v1.Image) (v1.Image, error) {
	file, err := image.ConfigFile()
	if err != nil {
		return nil, fmt.Errorf("reading the image's configuration: %w", err)
	}
	config := *file.Config.DeepCopy()
	config.Env = append(config.Env, "GODEBUG=asyncpreemptoff=1", "GOGC=400")
	if image, err = mutate.Config(image, config); err != nil {
		return nil, fmt.Errorf("setting the image's environment: %w", err)
	}
	return image, nil
}

// writeImage writes an image archive and returns its tag, which is a prefix of its digest.
func writeImage(archive, repository string, image v1.Image) (string, error) {
	digest, err := image.Digest()
	if err != nil {
		return "", fmt.Errorf("computing the image's digest: %w", err)
	}
	tag := digest.Hex[:12]
	reference, err := name.NewTag(repository + ":" + tag)
	if err != nil {
		return "", fmt.Errorf("naming the image: %w", err)
	}
	if err := tarball.WriteToFile(archive, reference, image); err != nil {
		return "", fmt.Errorf("writing the image: %w", err)
	}
	return tag, nil
}

// replace removes a program before writing it, because a running executable cannot be overwritten.
func replace(path string, content []byte) error {
	if len(content) == 0 {
		return fmt.Errorf("the program for %s was not built", path)
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("replacing %s: %w", path, err)
	}
	if err := os.WriteFile(path, content, 0o755); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

// rootOf returns the root of a product's source tree.
func rootOf(product string) (string, error) {
	root, err := findRoot()
	if err != nil || product == "" {
		return root, err
	}
	if !filepath.IsAbs(product) {
		product = filepath.Join(root, product)
	}
	if !isProductRoot(product) {
		return "", fmt.Errorf("%s does not contain charts/lvs-operator", product)
	}
	return product, nil
}

// isProductRoot reports whether dir is the root of the operator's source tree.
func isProductRoot(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "charts", "lvs-operator", "Chart.yaml"))
	return err == nil
}

func findRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", fmt.Errorf("finding the source tree: %w", err)
	}
	for ; ; dir = filepath.Dir(dir) {
		if isProductRoot(dir) {
			return dir, nil
		}
		if dir == filepath.Dir(dir) {
			return "", errors.New("no parent of the working directory contains charts/lvs-operator")
		}
	}
}

// ImageValues returns the chart values that select the loaded image, in the format of helm --set.
func (d *Deployment) ImageValues() string {
	return "image.repository=" + repository + ",image.tag=" + d.tag
}

// values returns the chart values that the lab needs, in the format of helm --set.
func (d *Deployment) values() []string {
	return []string{
		d.ImageValues(),
		"apiServer.host=10.99.0.1",
		"pool.allow[0].addresses={192.168.11.200-192.168.11.229,fd00:11::200-fd00:11::220}",
		"pool.allow[0].realServers={192.168.11.0/24,fd00:11::/64}",
	}
}

// Install installs or upgrades the chart and waits until its pods are ready.
func (d *Deployment) Install(ctx context.Context, values ...string) error {
	args := []string{
		"upgrade", "--install", Release, filepath.Join(d.Root, "charts", "lvs-operator"),
		"--namespace", Namespace, "--create-namespace", "--wait", "--timeout", "5m",
		// A test may have modified the chart's objects in a lab that was kept running.
		"--force-conflicts",
	}
	for _, value := range append(d.values(), values...) {
		args = append(args, "--set", value)
	}
	return d.Helm(ctx, args...)
}

// Uninstall removes the release. The chart's Job waits until every node is restored.
func (d *Deployment) Uninstall(ctx context.Context) error {
	return d.Helm(ctx, "uninstall", Release, "--namespace", Namespace, "--wait", "--timeout", "6m")
}

// Helm runs helm against the lab.
func (d *Deployment) Helm(ctx context.Context, args ...string) error {
	return runAsAdmin(ctx, d.Lab, "", d.helm, args...)
}

// Kubectl runs kubectl against the lab.
func (d *Deployment) Kubectl(ctx context.Context, args ...string) error {
	return runAsAdmin(ctx, d.Lab, "", d.kubectl, args...)
}

// runAsAdmin runs a program with the lab's admin kubeconfig and the given standard input.
func runAsAdmin(ctx context.Context, in *cluster.Lab, input, program string, args ...string) error {
	command := exec.CommandContext(ctx, program, args...)
	command.Env = append(os.Environ(), "KUBECONFIG="+in.Kubeconfig())
	command.Stdin = strings.NewReader(input)
	var output bytes.Buffer
	command.Stdout, command.Stderr = &output, &output
	if err := command.Run(); err != nil {
		return fmt.Errorf("running %s %s: %w\n%s", filepath.Base(program), strings.Join(args, " "), err, output.String())
	}
	return nil
}

// RealServer runs the realserver command on an external host and returns its output.
func (d *Deployment) RealServer(ctx context.Context, host string, args ...string) (string, error) {
	var out, stderr bytes.Buffer
	// Hosts share one file system, so each needs its own state directory.
	state := filepath.Join("/run/lvs-operator-lab", d.Lab.Config().Name, "realserver-"+host)
	command := append([]string{d.realserver, args[0], "--state-dir", state}, args[1:]...)
	code, err := d.Lab.Exec(ctx, host, command, wire.Streams{Stdout: &out, Stderr: &stderr})
	if err != nil {
		return out.String(), fmt.Errorf("running realserver on %s: %w", host, err)
	}
	if code != 0 {
		return out.String(), fmt.Errorf("realserver on %s exited with status %d: %s", host, code, stderr.String())
	}
	return out.String(), nil
}
