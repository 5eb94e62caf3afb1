package toolchain

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
)

func TestEveryToolIsPinned(t *testing.T) {
	tools, err := New(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for name, tool := range programs() {
		gomod, err := os.ReadFile(filepath.Join(tools.Root, "hack", "tools", tool.module, "go.mod"))
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if strings.HasPrefix(tool.pkg, "./") {
			continue // The program is part of the module itself.
		}
		if strings.HasPrefix(tool.pkg, "k8s.io/kubernetes/test/") && kubernetesVersion.Match(gomod) {
			continue // A tool directive cannot name a test package. The Kubernetes version pins it.
		}
		if !strings.Contains(string(gomod), tool.pkg+"\n") {
			t.Errorf("%s: hack/tools/%s has no tool line for %s", name, tool.module, tool.pkg)
		}
	}
}

func TestNames(t *testing.T) {
	for _, want := range []string{
		"kube", "kube-api", "etcd", "kube-apiserver", "kubectl", "kubelet", "helm", "controller-gen", "golangci-lint-kube-api-linter", "gotestsum", "runc",
	} {
		if !slices.Contains(Names(), want) {
			t.Errorf("no tool %s", want)
		}
	}
}

func TestLinkerFlagsSetKubernetesVersion(t *testing.T) {
	dir := t.TempDir()
	gomod := "module x\n\nrequire (\n\tk8s.io/kubernetes v1.37.0\n)\n"
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte(gomod), 0o644); err != nil {
		t.Fatal(err)
	}
	flags, err := programs()["kubelet"].linkerFlags(dir)
	if err != nil || !strings.Contains(flags, "client-go/pkg/version.gitVersion=v1.37.0 ") || !strings.Contains(flags, ".gitMinor=37 ") {
		t.Errorf("linkerFlags() = %q, %v", flags, err)
	}
}

// One directory must be enough to start a control plane, but needing only the API server must not
// build all of Kubernetes.
func TestAssetsLeadToTheWholeControlPlane(t *testing.T) {
	tools, err := New(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	tools.Cache = cache.Dir(t.TempDir())
	place := func(name string) string {
		entry, err := tools.entry(t.Context(), programs()[name])
		if err != nil {
			t.Fatal(err)
		}
		dir := tools.Cache.Path(entry)
		if err := os.MkdirAll(dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, programs()[name].name), []byte(name), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := tools.link(t.Context(), programs()[name], dir); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	assets := place("kube-apiserver")
	if _, err := os.Stat(filepath.Join(assets, "kube-scheduler")); err == nil {
		t.Error("kube-scheduler exists before it was built")
	}
	place("kube-scheduler")
	for program, want := range map[string]string{
		"etcd": "kube-apiserver", "kube-apiserver": "kube-apiserver", "kubectl": "kube-apiserver",
		"kube-controller-manager": "kube-scheduler", "kube-scheduler": "kube-scheduler",
	} {
		if content, err := os.ReadFile(filepath.Join(assets, program)); err != nil || string(content) != want {
			t.Errorf("%s links to the build of %q (%v), want %s", program, content, err, want)
		}
	}
}

func TestCheckDisk(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "not", "there")
	if err := checkDisk(1, missing); err != nil {
		t.Errorf("checkDisk(1 MiB) = %v", err)
	}
	if err := checkDisk(1<<40, missing); err == nil || !strings.Contains(err.Error(), "not enough disk space") {
		t.Errorf("checkDisk(1 EiB) = %v, want not enough disk space", err)
	}
}
