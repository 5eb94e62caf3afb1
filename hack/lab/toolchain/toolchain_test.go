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
			continue // a program of the module's own
		}
		if strings.HasPrefix(tool.pkg, "k8s.io/kubernetes/test/") && kubernetesVersion.Match(gomod) {
			continue // Kubernetes' tests have its version. A tool line cannot name a package of tests.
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

func TestKubernetesVersionIsTheModules(t *testing.T) {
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

// One folder is enough to start a control plane from, and the API server alone does
// not have all of Kubernetes built.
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
		t.Error("kube-scheduler is there before it was built")
	}
	place("kube-scheduler")
	for program, want := range map[string]string{
		"etcd": "kube-apiserver", "kube-apiserver": "kube-apiserver", "kubectl": "kube-apiserver",
		"kube-controller-manager": "kube-scheduler", "kube-scheduler": "kube-scheduler",
	} {
		if content, err := os.ReadFile(filepath.Join(assets, program)); err != nil || string(content) != want {
			t.Errorf("%s is that of %q, %v, want that of %s", program, content, err, want)
		}
	}
}

func TestCheckDisk(t *testing.T) {
	missing := filepath.Join(t.TempDir(), "not", "there")
	if err := checkDisk(1, missing); err != nil {
		t.Errorf("checkDisk(1 MiB) = %v", err)
	}
	if err := checkDisk(1<<40, missing); err == nil || !strings.Contains(err.Error(), "too little disk") {
		t.Errorf("checkDisk(an exbibyte) = %v, want too little disk", err)
	}
}
