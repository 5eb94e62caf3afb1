package preflight

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/talos"
)

// openShiftLabel is on each node of OpenShift and OKD.
const openShiftLabel = "node.openshift.io/os_id"

// distributions only warns, because the API does not show whether an administrator has removed an obstacle.
func (f *Facts) distributions() (results []Result) {
	nodes := f.Nodes.Value.Items
	if slices.ContainsFunc(nodes, func(node corev1.Node) bool { return talos.Runs(&node) }) {
		// Without the pools, the directors were not read either.
		if f.PoolsGap == "" {
			results = append(results, f.talosModules())
		}
		results = append(results, Result{
			Name: "Talos firewall", Status: OK,
			Message: "if its ingress firewall blocks by default, add a NetworkRuleConfig for each port of a VIP, " +
				"and for 7956 (TCP and UDP) and 8848 (UDP) between directors; see " + manual.Cite("docs/troubleshooting.md#talos"),
		})
	}
	if slices.ContainsFunc(nodes, func(node corev1.Node) bool { return node.Labels[openShiftLabel] != "" }) {
		results = append(results, Result{
			Name: "OpenShift", Status: Warning,
			Message: "it is not supported; the operator has no SecurityContextConstraints, so no pod starts unless you run: " +
				"oc adm policy add-scc-to-group privileged system:serviceaccounts:" + f.Operator,
		})
	}
	if slices.ContainsFunc(f.DaemonSets.Value.Items, func(set appsv1.DaemonSet) bool { return set.Name == "ovnkube-node" }) {
		results = append(results, Result{
			Name: "OVN-Kubernetes", Status: Warning,
			Message: "it is not supported; in its default gateway mode, it takes a Service's packets before IPVS, " +
				"so pods do not see clients' addresses, and connections do not survive a takeover",
		})
	}
	return results
}

// talosModules names the nodes that may lack IPVS: any node before the installation, and afterward the directors that report it.
func (f *Facts) talosModules() Result {
	const name = "Talos modules"
	var lacking []string
	hasModules := false
	for i := range f.Nodes.Value.Items {
		node := &f.Nodes.Value.Items[i]
		if !talos.HasIPVSModules(node) {
			continue
		}
		hasModules = true
		reportsIt := slices.ContainsFunc(f.Directors, func(d v1alpha1.Director) bool { return d.Name == node.Name && lacksIPVSModule(&d) })
		lacking = append(lacking, when(len(f.Directors) == 0 || reportsIt, node.Name)...)
	}
	command := talos.LoadCommand(talos.IPVSModules())
	switch {
	case len(lacking) > 0:
		return Result{name, Warning, summarize(lacking) + ": Talos after 1.14 loads IPVS only on request; " +
			"for each node that can become a director, run: " + command}
	case hasModules:
		return Result{name, OK, "no director reports a missing module of IPVS"}
	default:
		return Result{name, OK, "IPVS is built in; an upgrade beyond Talos 1.14 stops all VIPs unless you add the modules; " +
			"see " + manual.Cite("docs/troubleshooting.md#talos")}
	}
}

func lacksIPVSModule(d *v1alpha1.Director) bool {
	return slices.ContainsFunc(d.Status.MissingModules, func(m v1alpha1.MissingModule) bool {
		return slices.Contains(talos.IPVSModules(), m.Name)
	})
}
