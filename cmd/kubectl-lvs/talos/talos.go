// Package talos describes the kernel modules of Talos Linux, which has no shell and loads only the modules
// that its machine configuration names. Start with Runs.
package talos

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/version"
)

// Runs reports whether a node runs Talos.
func Runs(node *corev1.Node) bool { return strings.HasPrefix(node.Status.NodeInfo.OSImage, "Talos") }

// HasIPVSModules reports whether a node runs a Talos after 1.14. Earlier versions have IPVS built in.
func HasIPVSModules(node *corev1.Node) bool {
	text, isTalos := strings.CutPrefix(node.Status.NodeInfo.OSImage, "Talos (")
	v, err := version.ParseGeneric(strings.TrimSuffix(text, ")"))
	return isTalos && err == nil && v.AtLeast(version.MajorMinor(1, 15))
}

// IPVSModules returns the modules that Services and the API server's VIP use.
func IPVSModules() []string { return []string{"ip_vs", "ip_vs_wrr", "ip_vs_mh"} }

// Ships reports whether the image of such a Talos has a module of IPVS.
func Ships(module string) bool {
	return slices.Contains(append(IPVSModules(), "ip_vs_rr", "ip_vs_lc", "ip_vs_sh"), module)
}

// IsCommand reports whether a command configures Talos through its API, and so needs no shell on the node.
func IsCommand(command string) bool { return strings.HasPrefix(command, "talosctl ") }

// LoadCommand returns the command that loads modules now and at each boot. It has the placeholder NODE.
func LoadCommand(modules []string) string {
	command := "talosctl patch machineconfig --nodes NODE --mode=no-reboot"
	for _, module := range modules {
		command += fmt.Sprintf(` --patch '{"apiVersion":"v1alpha1","kind":"KernelModuleConfig","name":%q}'`, module)
	}
	return command
}
