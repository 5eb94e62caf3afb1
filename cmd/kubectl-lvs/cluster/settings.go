package cluster

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// Installer is how the operator was installed, which determines where a user changes its settings.
type Installer int

// The installers.
const (
	// UnknownInstaller means that the operator is not installed, or that the user may not list its DaemonSets.
	UnknownInstaller Installer = iota
	// Helm manages a release, perhaps for Flux or K3s.
	Helm
	// RenderedChart has the chart's values but no release, as with helm template and Argo CD.
	RenderedChart
	// Manifests are the kustomizations or a release's install.yaml, which have no values.
	Manifests
)

// InstallerOf recognizes the installer by the operator's own DaemonSets.
func InstallerOf(sets []appsv1.DaemonSet) Installer {
	switch {
	case len(sets) == 0:
		return UnknownInstaller
	case sets[0].Labels["helm.sh/chart"] == "":
		return Manifests
	case sets[0].Annotations["meta.helm.sh/release-name"] == "":
		return RenderedChart
	default:
		return Helm
	}
}

func (c *Client) installer(ctx context.Context) Installer {
	var sets appsv1.DaemonSetList
	if c.List(ctx, &sets, client.InNamespace(c.Operator), ownObjects) != nil {
		return UnknownInstaller // This is no gap, because it affects only the wording of remedies.
	}
	return InstallerOf(sets.Items)
}

// Setting is a setting of the manager, in the form of a chart value and of a flag.
type Setting struct{ Value, Flag string }

// ProxyAllServices lets kube-proxy forward the Services that need no feature of the directors.
var ProxyAllServices = Setting{"services.forwardingMethod: ClusterProxy", "--services-forwarding-method=ClusterProxy"}

// Advice returns the instruction that applies the setting. It starts in lower case.
func (s Setting) Advice(installer Installer) string {
	if installer == Manifests {
		return "give the manager the flag " + s.Flag
	}
	return "set the chart value " + s.Value
}

// IsIn reports whether a pod has the flag. It also finds --flag=value if the value is an argument of its own.
func (s Setting) IsIn(pod *corev1.PodSpec) bool {
	return slices.ContainsFunc(pod.Containers, func(container corev1.Container) bool {
		previous := ""
		for _, arg := range container.Args {
			if arg == s.Flag || arg == s.Flag+"=true" || previous+"="+arg == s.Flag {
				return true
			}
			previous = arg
		}
		return false
	})
}
