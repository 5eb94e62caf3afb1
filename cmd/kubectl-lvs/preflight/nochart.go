package preflight

import (
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/manual"
)

func (cs *Components) installer() cluster.Installer { return cluster.InstallerOf(cs.DaemonSets.Items) }

// byInstaller chooses between the wording for chart values and that for plain manifests.
func (f *Facts) byInstaller(withChart, withoutChart string) string {
	if f.Components.installer() == cluster.Manifests {
		return withoutChart
	}
	return withChart
}

// adviceWithoutChart replaces the advice of the checklist's items that are only chart values.
var adviceWithoutChart = map[string]string{
	"monitoring.podMonitor": "has no PodMonitor; create one, unless Prometheus finds the pods in another way; " +
		"the series of workloads need the flag --metrics-max-series; see " + manual.Cite("docs/guides/monitoring.md"),
	"monitoring.prometheusRule": "has no PrometheusRule; load alerts.yaml, or nothing reports that all directors are down",
	"services.withoutClass":     "give it the flag --services-without-class, or Services without a loadBalancerClass stay pending",
	"services.internalClients": "give it the flag --internal-clients=Auto, so that pods and nodes use kube-proxy where they can; " +
		"NetworkPolicies that select clients by label need ClusterProxy",
}

// withoutChart returns the advice for an installation that has no values. The item keeps the name that the checklist uses.
func (item checklistItem) withoutChart() string {
	if field, isOfPool := strings.CutPrefix(item.setting, "pool."); isOfPool {
		return "in spec." + field + ": " + item.advice
	}
	if advice, differs := adviceWithoutChart[item.setting]; differs {
		return advice
	}
	return item.advice
}
