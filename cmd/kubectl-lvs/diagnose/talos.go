package diagnose

import (
	"context"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/talos"
)

// moduleCauses have remedies that load kernel modules.
var moduleCauses = []string{
	v1alpha1.ReasonIPVSUnavailable, v1alpha1.ReasonSchedulerUnavailable, v1alpha1.ReasonModuleMissing, v1alpha1.ReasonSourceRangesNotEnforced,
}

// needsNodeShell reports whether a remedy is carried out in a shell on a node, as opposed to an external host.
func needsNodeShell(p *Problem) bool {
	changesKernel := slices.Contains(moduleCauses, p.Cause) || p.Cause == CauseForwardingDisabled || p.Cause == v1alpha1.ReasonTrackingTableFull
	return changesKernel || strings.HasPrefix(p.Command, "nft ") || strings.HasPrefix(p.Command, "ip link ")
}

// talosNode returns the Node of a director that runs Talos. It returns nil if the user can read no such Node.
func talosNode(ctx context.Context, api client.Reader, pool []v1alpha1.Director) *corev1.Node {
	var found *corev1.Node
	for i := range pool {
		node := &corev1.Node{}
		if api.Get(ctx, client.ObjectKey{Name: pool[i].Name}, node) != nil || !talos.Runs(node) {
			continue
		}
		// During an upgrade of Talos, the newer nodes lack the modules.
		if found == nil || talos.HasIPVSModules(node) {
			found = node
		}
	}
	return found
}

// missingIPVSModule returns the module of IPVS whose absence has a cause, or "".
func missingIPVSModule(cause string, scheduler v1alpha1.Scheduler) string {
	switch {
	case cause == v1alpha1.ReasonIPVSUnavailable:
		return "ip_vs"
	case cause != v1alpha1.ReasonSchedulerUnavailable:
		return ""
	case scheduler == v1alpha1.SchedulerWeightedLeastConnection:
		return "ip_vs_wrr" // Directors use it in place of a missing wlc.
	default:
		return "ip_vs_" + string(scheduler)
	}
}

// adaptToTalos rewrites a remedy for which needsNodeShell is true.
func (e *evidence) adaptToTalos(node *corev1.Node, p *Problem) {
	switch module := missingIPVSModule(p.Cause, e.vs.Spec.Scheduler); {
	case talos.HasIPVSModules(node) && talos.Ships(module):
		modules := talos.IPVSModules()
		if !slices.Contains(modules, module) {
			modules = append(modules, module)
		}
		p.Remedy = "Add the modules to the machine configuration of each director's node"
		p.Command = talos.LoadCommand(modules)
	case p.Cause == v1alpha1.ReasonSchedulerUnavailable:
		p.Remedy = "Talos lacks this scheduler, so use another"
	case slices.Contains(moduleCauses, p.Cause):
		p.Remedy = "Talos cannot load modules that its image lacks. Avoid the features that need these, or use other nodes as directors"
		p.Command = listMissingModules
	default:
		p.Remedy += ". Talos has no shell, so use a debug pod (" + Troubleshooting + "#inspect-a-node)"
	}
}
