package toolchain

import (
	"io"
	"os"
	"path/filepath"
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
	tools, err := New(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	tools.Cache = cache.Dir(t.TempDir())
	entry, err := tools.entry(t.Context(), programs()["kube-api"])
	if err != nil {
		t.Fatal(err)
	}
	pinned = tools.Cache.Path(entry)
	if err := os.MkdirAll(pinned, 0o755); err != nil {
		t.Fatal(err)
	}
	return tools, pinned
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
