package toolchain

import (
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

// tool describes one build.
type tool struct {
	name string
	// module is the directory in hack/tools that pins the version.
	module string
	// pkg is the package to build.
	pkg string
	// tests selects the package's test binary.
	tests bool
	// aliases are other names for the program.
	aliases []string
	// sibling names another tool of the module. This tool's directory has symlinks for the
	// sibling's aliases, which dangle until the sibling is built.
	sibling string
	cgo     string
	flags   []string
	needs   []machine.Need
	// diskMiB is the peak disk use of a clean build, including Go's caches.
	diskMiB uint64
}

// programs maps each program name and alias to its tool.
func programs() map[string]tool {
	all := map[string]tool{}
	for _, t := range tools() {
		if t.diskMiB == 0 {
			t.diskMiB = 1500
		}
		if t.cgo == "" {
			t.cgo = "0"
		}
		all[t.name] = t
		for _, alias := range t.aliases {
			all[alias] = t
		}
	}
	return all
}

func tools() []tool {
	// Cilium shares no dependency with the other tools. Optimizing only what its startup spends time
	// in shortens the build.
	ciliumFlags := []string{"-gcflags=all=-N -l -dwarf=false", "-gcflags=std=", "-gcflags=github.com/cilium/ebpf/...="}
	list := []tool{
		{name: "cilium-agent", module: "cilium", pkg: "github.com/cilium/cilium/daemon", flags: ciliumFlags, diskMiB: 4000},
		{name: "cilium-cni", module: "cilium", pkg: "github.com/cilium/cilium/plugins/cilium-cni", flags: ciliumFlags},
		{name: "go-licenses", module: "audit", pkg: "github.com/google/go-licenses/v2"},
		{name: "govulncheck", module: "audit", pkg: "golang.org/x/vuln/cmd/govulncheck"},
		// For the migration test and the benchmarks.
		{name: "metallb-controller", module: "metallb", pkg: "go.universe.tf/metallb/controller"},
		{name: "metallb-speaker", module: "metallb", pkg: "go.universe.tf/metallb/speaker"},
		{
			name: "kube-api", module: "kubernetes", pkg: "./api", diskMiB: 3000,
			aliases: []string{"etcd", "kube-apiserver", "kubectl"}, sibling: "kube",
		},
		{
			name: "kube", module: "kubernetes", pkg: "./node", diskMiB: 5000,
			aliases: []string{"kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"},
		},
		{
			// The specs wait most of the time, so optimizing them would only delay the build.
			name: "e2e.test", module: "kubernetes", pkg: "k8s.io/kubernetes/test/e2e", tests: true,
			flags: []string{"-gcflags=k8s.io/kubernetes/test/...=-N -l"},
		},
		{
			// Even a pod's sandbox needs seccomp, which is a C library.
			name: "runc", module: "containers", pkg: "github.com/opencontainers/runc",
			cgo: "1", flags: []string{"-tags", "seccomp,netgo,osusergo"},
			needs: []machine.Need{
				{File: "gcc", Package: "gcc"},
				{File: "/usr/include/stdlib.h", Package: "libc6-dev"},
				{File: "/usr/include/seccomp.h", Package: "libseccomp-dev"},
				{File: "pkg-config", Package: "pkg-config"},
			},
		},
	}
	return append(list, plainTools()...)
}

// plainTools returns the tools that need no options.
func plainTools() []tool {
	var list []tool
	for module, packages := range map[string][]string{
		"containers": {
			"github.com/containerd/containerd/v2/cmd/containerd",
			"github.com/containerd/containerd/v2/cmd/containerd-shim-runc-v2",
			"github.com/containerd/containerd/v2/cmd/ctr",
			"github.com/containernetworking/plugins/plugins/ipam/host-local",
			"github.com/containernetworking/plugins/plugins/main/bridge",
			"github.com/containernetworking/plugins/plugins/main/loopback",
			"github.com/containernetworking/plugins/plugins/main/macvlan",
			"github.com/containernetworking/plugins/plugins/main/ptp",
			"github.com/containernetworking/plugins/plugins/meta/portmap",
		},
		"dev": {
			"sigs.k8s.io/controller-tools/cmd/controller-gen",
			"github.com/rhysd/actionlint/cmd/actionlint",
			"gotest.tools/gotestsum",
			// golangci-lint with the Kubernetes API linter added.
			"sigs.k8s.io/kube-api-linter/cmd/golangci-lint-kube-api-linter",
		},
		// Without cgo, kine uses a translation of SQLite to Go, so it needs no C compiler.
		"kine": {"github.com/k3s-io/kine"},
		"release": {
			"github.com/CycloneDX/cyclonedx-gomod/cmd/cyclonedx-gomod",
			"github.com/goreleaser/nfpm/v2/cmd/nfpm",
			"sigs.k8s.io/krew/cmd/krew",
		},
		// These share the Kubernetes module, so that common dependencies are compiled once.
		"kubernetes": {"helm.sh/helm/v4/cmd/helm", "k8s.io/kubernetes/test/images/agnhost", "k8s.io/kubernetes/cmd/kubeadm"},
	} {
		for _, pkg := range packages {
			list = append(list, tool{name: path.Base(pkg), module: module, pkg: pkg})
		}
	}
	return list
}

var kubernetesVersion = regexp.MustCompile(`(?m)^\s*k8s\.io/kubernetes (v(\d+)\.(\d+)\.\S+)$`)

// linkerFlags strips the program and sets the Kubernetes version, which nodes report and clients
// check.
func (t tool) linkerFlags(source string) (string, error) {
	flags := "-s -w"
	if t.cgo == "1" {
		return flags + " -extldflags -static", nil
	}
	if !strings.HasPrefix(t.name, "kube") {
		return flags, nil
	}
	content, err := os.ReadFile(filepath.Join(source, "go.mod"))
	if err != nil {
		return "", fmt.Errorf("reading the Kubernetes version: %w", err)
	}
	match := kubernetesVersion.FindStringSubmatch(string(content))
	if match == nil {
		return "", fmt.Errorf("%s does not require k8s.io/kubernetes", filepath.Join(source, "go.mod"))
	}
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		for _, set := range []string{
			"gitVersion=" + match[1], "gitMajor=" + match[2], "gitMinor=" + match[3],
			"gitTreeState=clean", "buildDate=2026-01-01T00:00:00Z",
		} {
			flags += " -X " + pkg + "." + set
		}
	}
	return strings.TrimSpace(flags), nil
}
