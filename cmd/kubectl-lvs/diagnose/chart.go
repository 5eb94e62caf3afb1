package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
)

// An edit of one of the chart's objects makes the next upgrade fail with a conflict, or lasts only until then. Remedies
// for these objects therefore name a chart value.

const (
	chartName  = "lvs-operator"
	chartLabel = "helm.sh/chart"
)

func isFromChart(object metav1.Object) bool {
	return strings.HasPrefix(object.GetLabels()[chartLabel], chartName+"-")
}

// helmUpgrade returns the start of a command that changes some values of the release, and keeps the others.
func helmUpgrade(state *cluster.State) string {
	release := chartName
	for i := range state.Pools {
		if pool := &state.Pools[i]; isFromChart(pool) {
			release = cmp.Or(pool.Labels["app.kubernetes.io/instance"], release)
		}
	}
	return fmt.Sprintf("helm upgrade %s CHART --namespace %s --reset-then-reuse-values", release, state.Operator)
}

// applyValues completes a finding whose remedy changes chart values. arguments are those for helm upgrade.
func applyValues(state *cluster.State, f finding, section, remedy, arguments string) finding {
	if state.Installer == cluster.RenderedChart {
		return f.fix(section, remedy+". The chart is not a Helm release, so render and apply it again, or let your GitOps tool do so. "+
			"This command shows the result", "kubectl -n %s get pods,directorpools.lvs-operator.io", state.Operator)
	}
	return f.fix(section, remedy, "%s %s", helmUpgrade(state), arguments)
}

// setValue completes a finding with one chart value, in the form NAME=VALUE.
func setValue(state *cluster.State, f finding, remedy, value string) finding {
	switch state.Installer {
	case cluster.RenderedChart:
		remedy += " with the value " + value
	case cluster.UnknownInstaller:
		remedy += ". If you installed with Helm, run this command, and add the setting to your values file too"
	default:
		remedy += ". If you keep a values file, add the setting there too"
	}
	return applyValues(state, f, sectionNoAddress, remedy, "--set "+value)
}

// changeValues completes a finding with a change of the values file. With --set, the next upgrade from that file would undo it.
func changeValues(state *cluster.State, f finding, section, remedy string) finding {
	if state.Installer != cluster.RenderedChart {
		f = f.with("a list in the file replaces the whole list, so keep the entries that helm get values shows")
	}
	return applyValues(state, f, section, remedy+" in your values file, and upgrade", "--values FILE")
}

// poolChange is a remedy that changes a DirectorPool.
type poolChange struct {
	section string
	// action is the start of a sentence that continues with the field or the value.
	action string
	// field is a path below spec. value is the chart value, if that is not the same path below pool.
	field, value string
	// patch has the arguments of kubectl patch. Without them, the user edits the pool.
	patch string
}

// changePool completes a finding with a change of the named pool, or of any pool for "".
func changePool(state *cluster.State, f finding, name string, change poolChange) finding {
	pools := slices.DeleteFunc(slices.Clone(state.Pools), func(pool v1alpha1.DirectorPool) bool { return name != "" && pool.Name != name })
	fromChart := len(slices.DeleteFunc(slices.Clone(pools), func(pool v1alpha1.DirectorPool) bool { return !isFromChart(&pool) }))
	value := "the chart value " + cmp.Or(change.value, "pool."+change.field)
	inSpec := change.action + " spec." + change.field
	resource := strings.TrimSpace("directorpools.lvs-operator.io " + name)
	lacksChart := state.Installer == cluster.Manifests && fromChart == 0
	mayBeFromChart := !state.SeesPools || fromChart > 0
	switch {
	case lacksChart && state.SeesPools && len(pools) == 0:
		return f.fix(change.section, "Create a DirectorPool as in "+manual.Cite("docs/guides/install.md#install-with-kustomize"),
			"kubectl apply -f FILE")
	case state.SeesPools && fromChart == len(pools):
		return changeValues(state, f, change.section, change.action+" "+value)
	case !lacksChart && mayBeFromChart:
		return f.fix(change.section, inSpec+". If this command shows a chart for the pool, change "+value+" instead",
			"kubectl get %s --label-columns=%s", resource, chartLabel)
	case change.patch != "":
		return f.fix(change.section, inSpec, "kubectl patch %s %s", resource, change.patch)
	default:
		return f.fix(change.section, inSpec, "kubectl edit %s", resource)
	}
}

func (e *evidence) enableGuard(f finding, section string) finding {
	return changePool(e.state, f, e.vs.Spec.DirectorPoolName, poolChange{
		section: section, action: "Set the guard to Enabled with", field: "guard", patch: `--type=merge -p '{"spec":{"guard":"Enabled"}}'`,
	})
}

// withoutEditOfChart replaces the advice to edit the chart's VirtualServer, which serves the API server's VIP.
func withoutEditOfChart(state *cluster.State, vs *v1alpha1.VirtualServer, f finding) finding {
	if f.problem == nil || vs.Namespace != state.Operator || !isFromChart(vs) {
		return f
	}
	edits := func(verb string) bool { return strings.HasPrefix(f.problem.Command, kubectlFor(vs, verb)) }
	switch {
	case !edits("edit") && !edits("patch"):
	case f.problem.Cause == CausePortNotExposed:
		return changeValues(state, f, sectionToDirector, "If the port uses TCP, add it to the chart value controlPlane.extraPorts")
	default:
		f.problem.Remedy += ". The chart manages this VirtualServer, so change it only through the values below controlPlane"
		f.problem.Command = kubectlFor(vs, "describe")
	}
	return f
}
