package manifest

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/importer/source"
)

var (
	// otherPools define addresses or routes of load balancers that the import does not read.
	otherPools = []string{
		"cilium.io/CiliumLoadBalancerIPPool", "purelb.io/ServiceGroup", "network.kubesphere.io/Eip", "frrk8s.metallb.io/FRRConfiguration",
	}
	// generators produce objects that are not in the input.
	generators = []string{"HelmRelease", "HelmChart", "HelmChartConfig", "Application", "ApplicationSet", "Kustomization"}

	kubeVIP = regexp.MustCompile(`(?i)kube-?vip`)
	metalLB = regexp.MustCompile(`(?i)metallb`)
	// embedded matches a configuration in a string, as in Cluster API's files or a ConfigMap.
	embedded = regexp.MustCompile(`(?m)^\s*(-\s+)?(image:.*kube-vip|kind:\s*IPAddressPool|vrrp_instance\s|virtual_server\s)`)
)

// ReportOther reports an object that no format has read. That is only a note, unless it may hold addresses.
func ReportOther(o Object, report source.Report) {
	severity, reason := source.Error, ""
	switch generator := slices.Contains(generators, o.Kind); {
	case o.Kind == "" || o.APIVersion == "":
		reason = "it lacks apiVersion or kind; instead of Helm values or a patch, import the output of helm get manifest or kubectl get"
	case slices.Contains(otherPools, o.Type()):
		reason = "add its addresses or routes to the chart's values yourself"
	case o.Contains(embedded):
		reason = "it embeds a load balancer's configuration; import that file itself"
	case generator && o.Contains(kubeVIP):
		reason = "it installs kube-vip; import the resulting objects, as printed by kubectl get"
	case generator && o.Contains(metalLB):
		severity, reason = source.Warning, "if it defines pools or a loadBalancerClass, import the resulting objects, as printed by kubectl get"
	default:
		severity, reason = source.Note, "only the settings of MetalLB and kube-vip are read"
	}
	report.Addf(o.Pos, severity, "%.40s %.60q is not imported: %s", cmp.Or(o.Kind, "object"), o.Metadata.Name, reason)
}

// ReportAnnotations explains an object's annotations that have a prefix.
func (o Object) ReportAnnotations(prefix string, known source.Explanations, report source.Report) {
	for key, value := range o.Metadata.Annotations {
		if name, found := strings.CutPrefix(key, prefix); found {
			severity, reason := known.Explain(name, value == "false")
			report.Omitf(o.Pos, severity, name, "%.80s of %.40s %.60q is not imported: %s", key, o.Kind, o.Metadata.Name, reason)
		}
	}
}
