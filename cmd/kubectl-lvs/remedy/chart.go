package remedy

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

const (
	chartName  = "lvs-operator"
	chartLabel = "helm.sh/chart"
)

// IsFromChart reports whether an edit of an object would make the next upgrade fail with a conflict, or last only until then.
func IsFromChart(object metav1.Object) bool {
	return strings.HasPrefix(object.GetLabels()[chartLabel], chartName+"-")
}

// SetPoolField changes the VirtualServer's DirectorPool, or any pool for a Service without a VirtualServer.
// The Remedy's text must end with a preposition, because the name of the field or the chart value follows.
type SetPoolField struct {
	// Field is a path below spec. Value is the chart value, if that is not the same path below pool.
	Field, Value string
	// Patch has the arguments of kubectl patch. Without them, the user edits the pool.
	Patch string
}

func (f SetPoolField) render(s *Site, text string) (sentence, command string) {
	state, name := s.State, s.VirtualServer.Spec.DirectorPoolName
	pools := slices.DeleteFunc(slices.Clone(state.Pools), func(pool v1alpha1.DirectorPool) bool { return name != "" && pool.Name != name })
	fromChart := len(slices.DeleteFunc(slices.Clone(pools), func(pool v1alpha1.DirectorPool) bool { return !IsFromChart(&pool) }))
	value := "the chart value " + cmp.Or(f.Value, "pool."+f.Field)
	inSpec := text + " spec." + f.Field
	resource := strings.TrimSpace("directorpools.lvs-operator.io " + name)
	lacksChart := state.Installer == cluster.Manifests && fromChart == 0
	mayBeFromChart := !state.SeesPools || fromChart > 0
	switch {
	case lacksChart && state.SeesPools && len(pools) == 0:
		return "Create a DirectorPool as in " + manual.Cite("docs/guides/install.md#install-with-kustomize"), "kubectl apply -f FILE"
	case state.SeesPools && fromChart == len(pools):
		return s.changeValues(text + " " + value)
	case !lacksChart && mayBeFromChart:
		return inSpec + ". If this command shows a chart for the pool, change " + value + " instead",
			"kubectl get " + resource + " --label-columns=" + chartLabel
	case f.Patch != "":
		return inSpec, "kubectl patch " + resource + " " + f.Patch
	default:
		return inSpec, "kubectl edit " + resource
	}
}

// SetManagerOption changes a setting of the manager. Value has the form NAME=VALUE, quoted for a shell.
// Without a Flag, the value installs the manager.
type SetManagerOption cluster.Setting

func (o SetManagerOption) render(s *Site, text string) (sentence, command string) {
	switch installer := s.State.Installer; {
	case installer == cluster.Manifests && o.Flag == "":
		return text + ": add config/manager to your kustomization, and apply that", "kubectl apply -k DIRECTORY"
	case installer == cluster.Manifests:
		return text + ": add the flag " + o.Flag + " to the manager in your manifests, and apply them. This is its Deployment",
			"kubectl -n " + s.State.Operator + " get deployments -l app.kubernetes.io/component=manager"
	case installer == cluster.RenderedChart:
		text += " with the value " + o.Value
	case installer == cluster.UnknownInstaller:
		if o.Flag != "" {
			text += ", which is its flag " + o.Flag
		}
		text += ". If you installed with Helm, run this command, and add the setting to your values file too"
	default:
		text += ". If you keep a values file, add the setting there too"
	}
	return s.upgrade(text, "--set "+o.Value)
}

// changeValues changes the values file. With --set, the next upgrade from that file would undo the change.
func (s *Site) changeValues(text string) (sentence, command string) {
	if s.State.Installer != cluster.RenderedChart {
		text = "A list in a values file replaces the whole list, so keep the entries that helm get values shows. " + text
	}
	return s.upgrade(text+" in your values file, and upgrade", "--values FILE")
}

// upgrade changes some values of the release, and keeps the others. arguments are those for helm upgrade.
func (s *Site) upgrade(text, arguments string) (sentence, command string) {
	if s.State.Installer == cluster.RenderedChart {
		return text + ". The chart is not a Helm release, so render and apply it again, or let your GitOps tool do so. This command shows the result",
			"kubectl -n " + s.State.Operator + " get pods,directorpools.lvs-operator.io"
	}
	release := chartName
	for i := range s.State.Pools {
		if pool := &s.State.Pools[i]; IsFromChart(pool) {
			release = cmp.Or(pool.Labels["app.kubernetes.io/instance"], release)
		}
	}
	return text, fmt.Sprintf("helm upgrade %s CHART --namespace %s --reset-then-reuse-values %s", release, s.State.Operator, arguments)
}
