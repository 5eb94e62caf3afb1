package toolchain

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/cache"
	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// The newest versions that conda-forge has. They are older than the pinned ones, but supported.
const (
	condaKubernetes = "1.34.3"
	condaEtcd       = "3.4.16"
	condaHelm       = "4.2.0"
)

// Assets returns a directory with etcd, kube-apiserver and kubectl, as controller-runtime's envtest
// expects. It prefers AssetsDir, then conda-forge's builds, and compiles only as the last resort.
func (t *Toolchain) Assets(ctx context.Context) (string, error) {
	if t.AssetsDir != "" {
		return checkAssets(t.AssetsDir)
	}
	if dir := t.prebuiltControlPlane(ctx); dir != "" {
		return dir, nil
	}
	return t.pinnedAssets(ctx)
}

// Asset returns the path of one program of Assets.
func (t *Toolchain) Asset(ctx context.Context, name string) (string, error) {
	dir, err := t.Assets(ctx)
	return filepath.Join(dir, name), err
}

func (t *Toolchain) prebuiltControlPlane(ctx context.Context) string {
	if t.Pinned {
		return ""
	}
	return t.fromConda(ctx, "kubernetes-server="+condaKubernetes, "kubernetes-client="+condaKubernetes, "etcd="+condaEtcd)
}

// MustCompileAssets reports whether Assets has no faster source than the compiler.
func (t *Toolchain) MustCompileAssets(ctx context.Context) (bool, error) {
	if t.AssetsDir != "" || hasMicromamba() && !t.Pinned {
		return false, nil
	}
	built, err := t.Built(ctx, "kube-api")
	return !built, err
}

// Helm returns the path of conda-forge's Helm, or else that of the pinned one.
func (t *Toolchain) Helm(ctx context.Context) (string, error) {
	if dir := t.fromConda(ctx, "kubernetes-helm="+condaHelm); dir != "" {
		return filepath.Join(dir, "helm"), nil
	}
	return t.Ensure(ctx, "helm")
}

// KubeProxy returns the path of conda-forge's kube-proxy, or else that of the pinned one.
func (t *Toolchain) KubeProxy(ctx context.Context) (string, error) {
	if !t.Pinned {
		if dir := t.fromConda(ctx, "kubernetes-node="+condaKubernetes); dir != "" {
			return filepath.Join(dir, "kube-proxy"), nil
		}
	}
	return t.Ensure(ctx, "kube-proxy")
}

func checkAssets(dir string) (string, error) {
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", fmt.Errorf("KUBEBUILDER_ASSETS: %w", err)
	}
	for _, name := range []string{"etcd", "kube-apiserver", "kubectl"} {
		if _, err := exec.LookPath(filepath.Join(dir, name)); err != nil {
			return "", fmt.Errorf("KUBEBUILDER_ASSETS=%s has no program %s: add it, or unset the variable", dir, name)
		}
	}
	return dir, nil
}

func hasMicromamba() bool {
	_, err := exec.LookPath("micromamba")
	return err == nil
}

// fromConda returns a cached directory with the programs of conda-forge packages, or "" if they are
// unavailable.
func (t *Toolchain) fromConda(ctx context.Context, packages ...string) string {
	if !hasMicromamba() {
		return ""
	}
	what := "downloading " + strings.Join(packages, " ")
	dir, err := t.Cache.Fill(ctx, "conda/"+cache.Key(packages...), func(draft string) error {
		fmt.Fprintln(t.Progress, what)
		defer waiting.Report(t.Progress, what)()
		// These Go programs need no other package, and do not depend on their location.
		args := []string{"create", "-y", "-q", "-p", filepath.Join(draft, "env"), "--no-deps", "--override-channels", "-c", "conda-forge"}
		_, err := machine.Run(ctx, "", "micromamba", append(args, packages...)...)
		return err
	})
	if err != nil {
		fmt.Fprintf(t.Progress, "%s failed, so the programs are compiled: %v\n", what, err)
		return ""
	}
	return filepath.Join(dir, "env", "bin")
}

// Program is like Ensure, but prefers the prebuilt Helm and kubectl.
func (t *Toolchain) Program(ctx context.Context, name string) (string, error) {
	switch name {
	case "helm":
		return t.Helm(ctx)
	case "kubectl":
		return t.Asset(ctx, name)
	default:
		return t.Ensure(ctx, name)
	}
}
