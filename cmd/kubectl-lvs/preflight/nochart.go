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
	"director.connectionTableBits": "the IPVS table is so small that many connections slow all traffic of the node; " +
		"set conn_tab_bits=20 as in " + sizingGuide + ", and reboot",
	"monitoring.podMonitor": "has no PodMonitor; create one, unless Prometheus finds the pods in another way; see " +
		manual.Cite("docs/guides/monitoring.md"),
	"monitoring.prometheusRule": "has no PrometheusRule; load alerts.yaml, or nothing reports that all directors are down",
	"services.excludedStandby": "give it the flag --excluded-standby, so that a node that is excluded from load balancers " +
		"can be the standby of a lone director; open the firewalls of those nodes first",
	"services.withoutClass": "give it the flag --services-without-class, or Services without a loadBalancerClass stay pending",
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
