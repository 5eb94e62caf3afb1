package cluster

import (
	"context"
	"maps"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/node"
	"github.com/lvs-operator/lvs-operator/hack/lab/rootfs"
)

// Settings of a lab with Config.Kubeadm.
const (
	// KubeadmEtcd is the URL of the external etcd.
	KubeadmEtcd = "http://" + routerAddress + ":2379"
	// KubeadmKubeletConfig is the KubeletConfiguration for kubeadm init. It has the default heartbeats.
	KubeadmKubeletConfig = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
cgroupDriver: cgroupfs
enforceNodeAllocatable: ["none"]
resolvConf: ""
localStorageCapacityIsolation: false
volumeStatsAggPeriod: -1s
`
	// InstallPlugin is the shell command that gives a node its network plugin.
	InstallPlugin = "cp " + spareCNIConfig + " " + cniConfigFile
)

const (
	spareCNIConfig = "/etc/cni/lab.conflist"
	// systemctl implements the commands that kubeadm uses.
	systemctl = `#!/bin/sh
stop() {
	touch /run/hold-kubelet
	while killall -q kubelet; do sleep 1; done
}
case "$1 $2" in
"stop kubelet") stop ;;
"start kubelet" | "restart kubelet") stop; rm /run/hold-kubelet ;;
*firewalld) echo "Loaded: not-found" ;;
esac
`
	// kubeadmKubelet has the flags of kubeadm's systemd drop-in.
	kubeadmKubelet = `. /var/lib/kubelet/kubeadm-flags.env
exec kubelet --bootstrap-kubeconfig=/etc/kubernetes/bootstrap-kubelet.conf --kubeconfig=/etc/kubernetes/kubelet.conf \
	--config=/var/lib/kubelet/config.yaml --housekeeping-interval=1m $KUBELET_KUBEADM_ARGS`
)

// leaveToKubeadm turns a node's configuration into that of a host with the packages of containerd and kubeadm.
func leaveToKubeadm(boot *node.Boot, files map[string][]byte) {
	maps.DeleteFunc(files, func(path string, _ []byte) bool { return strings.HasPrefix(path, "/etc/kubernetes/") })
	files[spareCNIConfig] = files[cniConfigFile]
	delete(files, cniConfigFile)
	files[rootfs.BinDir+"/systemctl"] = []byte(systemctl)
	boot.Setup = append(boot.Setup,
		[]string{"chmod", "+x", rootfs.BinDir + "/systemctl"},
		[]string{"touch", node.HoldFile("kubelet")},
		// kubeadm advertises the address of the default route.
		[]string{"ip", "route", "replace", "default", "via", routerAddress})
	containerd := boot.Services[0]
	containerd.Nice = 0
	containerd.Then = append(containerd.Then, []string{"touch", ImagesImported})
	boot.Services = []node.Service{containerd, {Name: "kubelet", Args: []string{"sh", "-c", kubeadmKubelet}}}
}

// ImagesImported is a file that exists once a node of a lab with Config.Kubeadm has finished booting.
const ImagesImported = "/run/images-imported"

func (l *Lab) startForKubeadm(ctx context.Context, files guestFiles, phases *phases) error {
	if err := l.launch(l.etcd(files.Kube, Router, KubeadmEtcd)); err != nil {
		return err
	}
	if err := l.startMembers(files, &credentials{}); err != nil {
		return err
	}
	for _, n := range l.config.Nodes() {
		if err := l.awaitNode(ctx, n); err != nil {
			return err
		}
	}
	phases.done("guests booted")
	return nil
}
