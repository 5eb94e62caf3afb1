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

func writeProgram(t *testing.T, dir, name, script string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script), 0o755); err != nil {
		t.Fatal(err)
	}
}

// withMicromamba returns a Toolchain whose micromamba is a script, and its cached pinned assets.
func withMicromamba(t *testing.T, script string) (tools *Toolchain, pinned string) {
	t.Helper()
	bin := t.TempDir()
	writeProgram(t, bin, "micromamba", script)
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("KUBEBUILDER_ASSETS", "")
	t.Setenv("LVS_KUBERNETES", "")
	tools, err := New(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	tools.Cache = cache.Dir(t.TempDir())
	return tools, markBuilt(t, tools, "kube-api")
}

// markBuilt creates the empty cache entry of a program.
func markBuilt(t *testing.T, tools *Toolchain, name string) string {
	t.Helper()
	entry, err := tools.entry(t.Context(), programs()[name])
	if err != nil {
		t.Fatal(err)
	}
	dir := tools.Cache.Path(entry)
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestDistributionIsCompiledOnRequestOrIfTheDownloadFails(t *testing.T) {
	for script, requested := range map[string]bool{"true": true, "false": false} {
		tools, pinned := withMicromamba(t, script)
		tools.Pinned = requested
		for _, name := range slices.Concat(containerdPrograms, cniPlugins, []string{"runc"}) {
			markBuilt(t, tools, name)
		}
		kubelet := filepath.Join(markBuilt(t, tools, "kube"), "kubelet")
		got, err := tools.Distribution(t.Context())
		if err != nil || got.ControlPlane != pinned || !slices.Contains(got.Node, kubelet) || got.ContainerdMajor != 2 {
			t.Errorf("with a micromamba that runs %s, Distribution() = %+v, %v", script, got, err)
		}
	}
}

func TestUnknownKubernetesIsRefused(t *testing.T) {
	t.Setenv("LVS_KUBERNETES", "1.35")
	if _, err := New(io.Discard); err == nil || !strings.Contains(err.Error(), "use prebuilt or pinned") {
		t.Errorf("New() = %v, want an error with the choices", err)
	}
}

func TestAssetsPreferTheUsersDirectory(t *testing.T) {
	tools, _ := withMicromamba(t, "true")
	tools.AssetsDir = t.TempDir()
	writeProgram(t, tools.AssetsDir, "etcd", "")
	writeProgram(t, tools.AssetsDir, "kube-apiserver", "")
	if _, err := tools.Assets(t.Context()); err == nil || !strings.Contains(err.Error(), "has no program kubectl") {
		t.Errorf("Assets() = %v, want an error that names kubectl", err)
	}
	writeProgram(t, tools.AssetsDir, "kubectl", "")
	if got, err := tools.Assets(t.Context()); got != tools.AssetsDir {
		t.Errorf("Assets() = %q, %v, want %q", got, err, tools.AssetsDir)
	}
}

func TestAssetsAreCompiledOnlyIfTheDownloadFails(t *testing.T) {
	for script, wantPinned := range map[string]bool{"true": false, "false": true} {
		tools, pinned := withMicromamba(t, script)
		got, err := tools.Assets(t.Context())
		if err != nil || (got == pinned) != wantPinned {
			t.Errorf("with a micromamba that runs %s, Assets() = %q, %v", script, got, err)
		}
	}
}
