package preflight

import (
	"context"
	"encoding/json"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
)

// Installation is what Advise needs beyond the Facts. What could not be read is empty, and has an entry in Gaps.
type Installation struct {
	// Pods are the operator's own.
	Pods                                 corev1.PodList
	VirtualServers                       v1alpha1.VirtualServerList
	NetworkPolicies                      networkingv1.NetworkPolicyList
	LacksPodMonitor, LacksPrometheusRule bool
	Gaps                                 []string
}

// GatherInstallation reads nothing if the facts show no DirectorPool.
func GatherInstallation(ctx context.Context, c *cluster.Client, f *Facts) *Installation {
	in := &Installation{
		Pods: f.Components.Pods.Value,
		Gaps: cluster.MergeGaps(nil, f.HostPorts.Gap, f.Components.Pods.Gap, f.Components.WorkloadsGap),
	}
	note := func(err error, action string) { in.Gaps = cluster.MergeGaps(in.Gaps, cluster.Gap(err, action)) }
	if len(f.Pools.Items) == 0 {
		in.Gaps = cluster.MergeGaps(in.Gaps, f.PoolsGap)
		return in
	}
	note(c.List(ctx, &in.VirtualServers), "list virtualservers.lvs-operator.io in all namespaces")
	note(c.List(ctx, &in.NetworkPolicies), "list networkpolicies in all namespaces")
	lacks := func(resource string) bool {
		none, err := hasNoMonitoringObject(ctx, c, resource)
		note(err, "list "+resource+" in namespace "+c.Operator)
		return none
	}
	in.LacksPodMonitor = lacks("podmonitors")
	in.LacksPrometheusRule = lacks("prometheusrules")
	return in
}

// hasNoMonitoringObject is also true if the Prometheus Operator is not installed. It is false after an error.
func hasNoMonitoringObject(ctx context.Context, c *cluster.Client, resource string) (bool, error) {
	request := c.Core.RESTClient().Get().AbsPath("/apis/monitoring.coreos.com/v1").Namespace(c.Operator).Resource(resource)
	body, err := request.Param("limit", "1").SetHeader("Accept", "application/json").DoRaw(ctx)
	if apierrors.IsNotFound(err) {
		return true, nil
	}
	var list metav1.PartialObjectMetadataList
	if err == nil {
		err = json.Unmarshal(body, &list)
	}
	return err == nil && len(list.Items) == 0, err
}
