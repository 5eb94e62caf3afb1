package deploy

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cluster"
	"github.com/lvs-operator/lvs-operator/hack/lab/image"
	"github.com/lvs-operator/lvs-operator/hack/lab/toolchain"
)

// metallbModule is the Go module that contains MetalLB's manifests.
const metallbModule = "go.universe.tf/metallb"

// MetalLB is an installation of MetalLB from its upstream manifest.
type MetalLB struct {
	lab     *cluster.Lab
	kubectl string
	// Manifest is the path of the manifest to apply.
	Manifest string
}

// NewMetalLB builds MetalLB and loads it into the nodes. It writes the manifest and the images to
// dir.
func NewMetalLB(ctx context.Context, lab *cluster.Lab, dir string, progress io.Writer) (*MetalLB, error) {
	tools, err := toolchain.New(progress)
	if err != nil {
		return nil, err
	}
	m := &MetalLB{lab: lab, Manifest: filepath.Join(dir, "metallb.yaml")}
	if m.kubectl, err = tools.Asset(ctx, "kubectl"); err != nil {
		return nil, err
	}
	// go list reports no directory for a module that has not been downloaded.
	download := exec.CommandContext(ctx, "go", "mod", "download", "-json", metallbModule)
	download.Dir = filepath.Join(tools.Root, "hack", "tools", "metallb")
	output, err := download.Output()
	if err != nil {
		return nil, fmt.Errorf("downloading MetalLB's module: %w", err)
	}
	var module struct{ Dir, Version string }
	if err := json.Unmarshal(output, &module); err != nil {
		return nil, fmt.Errorf("parsing the output of go mod download: %w", err)
	}
	for _, name := range []string{"controller", "speaker"} {
		program, err := tools.Ensure(ctx, "metallb-"+name)
		if err != nil {
			return nil, err
		}
		if err := loadProgram(ctx, lab, "quay.io/metallb/"+name+":"+module.Version, program, dir); err != nil {
			return nil, err
		}
	}
	text, err := os.ReadFile(filepath.Join(module.Dir, "config", "manifests", "metallb-native.yaml"))
	if err != nil {
		return nil, fmt.Errorf("reading MetalLB's manifest: %w", err)
	}
	// The lab's API server is not on the pod network and cannot reach MetalLB's webhooks.
	patched := strings.ReplaceAll(string(text), "failurePolicy: Fail", "failurePolicy: Ignore\n  timeoutSeconds: 1")
	if err := os.WriteFile(m.Manifest, []byte(patched), 0o644); err != nil {
		return nil, fmt.Errorf("writing MetalLB's manifest: %w", err)
	}
	return m, nil
}

// Install installs MetalLB, waits until it runs, and gives it addresses to announce in layer 2 mode.
func (m *MetalLB) Install(ctx context.Context, addresses string) error {
	return m.install(ctx, addresses, `{"apiVersion": "metallb.io/v1beta1", "kind": "L2Advertisement", "metadata": {"name": "all", "namespace": "metallb-system"}}`)
}

// InstallBGP is like Install, but advertises from AS 64513 to the lab's router in AS 64512, with the
// shortest hold time.
func (m *MetalLB) InstallBGP(ctx context.Context, addresses string) error {
	return m.install(ctx, addresses, `{"apiVersion": "metallb.io/v1beta1", "kind": "BGPAdvertisement", "metadata": {"name": "all", "namespace": "metallb-system"}},
		{"apiVersion": "metallb.io/v1beta2", "kind": "BGPPeer", "metadata": {"name": "router", "namespace": "metallb-system"},
		"spec": {"myASN": 64513, "peerASN": 64512, "peerAddress": "192.168.11.1", "holdTime": "3s"}}`)
}

func (m *MetalLB) install(ctx context.Context, addresses, objects string) error {
	if err := m.Kubectl(ctx, "", "apply", "-f", m.Manifest); err != nil {
		return err
	}
	for _, what := range []string{"deployment/controller", "daemonset/speaker"} {
		if err := m.Kubectl(ctx, "", "--namespace", "metallb-system", "rollout", "status", what, "--timeout", "5m"); err != nil {
			return err
		}
	}
	return m.Kubectl(ctx, fmt.Sprintf(`{"apiVersion": "v1", "kind": "List", "items": [
		{"apiVersion": "metallb.io/v1beta1", "kind": "IPAddressPool", "metadata": {"name": "all", "namespace": "metallb-system"}, "spec": {"addresses": [%q]}},
		%s]}`, addresses, objects),
		"apply", "-f", "-")
}

// Kubectl runs kubectl against the lab as its administrator.
func (m *MetalLB) Kubectl(ctx context.Context, input string, args ...string) error {
	return runAsAdmin(ctx, m.lab, input, m.kubectl, args...)
}

// loadProgram loads an image of one large program into the nodes. It writes temporary files to dir.
func loadProgram(ctx context.Context, lab *cluster.Lab, reference, program, dir string) error {
	content, err := os.ReadFile(program)
	if err != nil {
		return fmt.Errorf("building image %s: %w", reference, err)
	}
	placeholders, err := lab.Placeholders(ctx, map[string][]byte{program: content})
	if err != nil {
		return err
	}
	file := filepath.Join(dir, filepath.Base(program))
	if err := replace(file, placeholders[program]); err != nil {
		return err
	}
	if err := (image.Static{Reference: reference, Program: file}).Write(file + ".tar"); err != nil {
		return err
	}
	return lab.Load(ctx, file+".tar")
}
