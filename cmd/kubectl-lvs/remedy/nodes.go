package remedy

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/talos"
)

const listMissingModules = "kubectl get directors.lvs-operator.io " +
	"-o 'custom-columns=NODE:.metadata.name,MISSING:.status.missingModules[*].name'"

// FindTalos sets Talos, if the user can read the Node of such a director.
func (s *Site) FindTalos(ctx context.Context, api client.Reader) {
	pool := s.State.Pool(s.VirtualServer.Spec.DirectorPoolName)
	for i := range pool {
		node := &corev1.Node{}
		if api.Get(ctx, client.ObjectKey{Name: pool[i].Name}, node) != nil || !talos.Runs(node) {
			continue
		}
		// During an upgrade of Talos, the newer nodes lack the modules.
		if s.Talos == nil || talos.HasIPVSModules(node) {
			s.Talos = node
		}
	}
}

// RunOnNode is a command for a shell on a node, as opposed to an external host.
type RunOnNode string

// ListRules shows a node's firewall.
const ListRules RunOnNode = "nft list ruleset"

func (r RunOnNode) render(s *Site, text string) (sentence, command string) {
	if s.Talos != nil {
		text += ". Talos has no shell, so use a debug pod (" + inspectNode.Link() + ")"
	}
	return text, string(r)
}

// loadModule loads a kernel module on the directors' nodes. It is "" for those that the Directors' status lists.
type loadModule string

func (m loadModule) render(s *Site, text string) (sentence, command string) {
	switch {
	case s.canLoadOnTalos(string(m)):
		modules := talos.IPVSModules()
		if !slices.Contains(modules, string(m)) {
			modules = append(modules, string(m))
		}
		return "Add the modules to the machine configuration of each director's node", talos.LoadCommand(modules)
	case s.Talos != nil:
		return "Talos cannot load modules that its image lacks. Avoid the features that need these, or use other nodes as directors", listMissingModules
	case m == "":
		return text, listMissingModules
	default:
		return text, "modprobe " + string(m)
	}
}

func (s *Site) canLoadOnTalos(module string) bool {
	return s.Talos != nil && talos.HasIPVSModules(s.Talos) && talos.Ships(module)
}

func (s *Site) missingScheduler() Remedy {
	scheduler := s.VirtualServer.Spec.Scheduler
	module, other := "ip_vs_"+string(scheduler), SetField{Field: Scheduler, Value: `"wrr"`}
	text := "Load the module " + module + " on each director's node, or use another scheduler"
	if scheduler == v1alpha1.SchedulerWeightedLeastConnection {
		module = "ip_vs_wrr" // Directors use it in place of a missing wlc.
	}
	switch {
	case s.canLoadOnTalos(module):
		return Remedy{NotReady, text, loadModule(module)}
	case s.Talos != nil:
		return Remedy{NotReady, "Talos lacks this scheduler, so use another", other}
	default:
		return Remedy{NotReady, text, other}
	}
}
