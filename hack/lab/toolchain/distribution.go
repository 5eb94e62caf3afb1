package toolchain

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/lvs-operator/lvs-operator/hack/lab/machine"
)

var (
	kubernetesNodePrograms = []string{"kubelet", "kube-proxy"}
	containerdPrograms     = []string{"containerd", "containerd-shim-runc-v2", "ctr"}
	cniPlugins             = []string{"bridge", "host-local", "loopback", "macvlan", "portmap", "ptp"}
)

// Distribution holds the programs of a cluster, in versions that work together.
type Distribution struct {
	// ControlPlane is the directory with etcd, kubectl and the components of the control plane.
	ControlPlane string
	// Node and CNI are the paths of a node's programs and of its network plugins.
	Node, CNI []string
	// ContainerdMajor is the major version of containerd, which determines the format of its configuration.
	ContainerdMajor int

	prebuiltKubeadm string
}

// Distribution returns the programs of conda-forge and Debian. It builds the pinned versions if those
// are unavailable, or if Toolchain.Pinned is set.
func (t *Toolchain) Distribution(ctx context.Context) (Distribution, error) {
	if t.Pinned || !hasMicromamba() {
		return t.pinnedDistribution(ctx)
	}
	prebuilt, err := t.prebuiltDistribution(ctx)
	if err == nil || ctx.Err() != nil {
		return prebuilt, err
	}
	fmt.Fprintf(t.Progress, "the cluster's programs are compiled: %v\n", err)
	return t.pinnedDistribution(ctx)
}

func (t *Toolchain) prebuiltDistribution(ctx context.Context) (Distribution, error) {
	controlPlane := t.prebuiltControlPlane(ctx)
	node := t.fromConda(ctx, "kubernetes-node="+condaKubernetes)
	if controlPlane == "" || node == "" {
		return Distribution{}, errors.New("conda-forge's Kubernetes is unavailable")
	}
	// Nodes use the host's C library. These builds run with that of Debian 12 and 13.
	debian13, err := machine.UnpackPackagesOf(ctx, t.Cache, "trixie", "containerd", "containernetworking-plugins")
	if err != nil {
		return Distribution{}, err
	}
	debian12, err := machine.UnpackPackagesOf(ctx, t.Cache, "bookworm", "runc")
	if err != nil {
		return Distribution{}, err
	}
	return Distribution{
		ControlPlane: controlPlane,
		Node: slices.Concat(
			inDir(node, kubernetesNodePrograms...),
			inDir(filepath.Join(debian13, "usr/bin"), containerdPrograms...),
			inDir(filepath.Join(debian12, "usr/sbin"), "runc"),
		),
		CNI:             inDir(filepath.Join(debian13, "usr/lib/cni"), cniPlugins...),
		ContainerdMajor: 1,
		prebuiltKubeadm: filepath.Join(node, "kubeadm"),
	}, nil
}

func inDir(dir string, names ...string) (paths []string) {
	for _, name := range names {
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths
}

func (t *Toolchain) pinnedDistribution(ctx context.Context) (d Distribution, err error) {
	d.ContainerdMajor = 2
	if d.Node, err = t.ensureAll(ctx, slices.Concat(kubernetesNodePrograms, containerdPrograms, []string{"runc"})); err != nil {
		return d, err
	}
	if d.CNI, err = t.ensureAll(ctx, cniPlugins); err != nil {
		return d, err
	}
	d.ControlPlane, err = t.pinnedAssets(ctx)
	return d, err
}

func (t *Toolchain) ensureAll(ctx context.Context, names []string) (paths []string, err error) {
	for _, name := range names {
		path, err := t.Ensure(ctx, name)
		if err != nil {
			return nil, err
		}
		paths = append(paths, path)
	}
	return paths, nil
}

// Kubeadm returns the path of the kubeadm that has the version of a Distribution.
func (t *Toolchain) Kubeadm(ctx context.Context, d Distribution) (string, error) {
	if d.prebuiltKubeadm != "" {
		return d.prebuiltKubeadm, nil
	}
	return t.Ensure(ctx, "kubeadm")
}
