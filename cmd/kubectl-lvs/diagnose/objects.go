package diagnose

import (
	"context"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// readObjects adds the objects that make a probe's result differ from a client's. If the user may not
// read them, the probes alone decide.
func (e *evidence) readObjects(ctx context.Context, api client.Reader) {
	if name := e.vs.Spec.ServiceName; e.port.Proxied && name != "" {
		var service corev1.Service
		if api.Get(ctx, client.ObjectKey{Namespace: e.vs.Namespace, Name: name}, &service) == nil {
			e.addressReady = conditionOf(service.Status.Conditions, v1alpha1.ConditionAddressReady)
		}
	}
	if !slices.ContainsFunc(e.hops(), func(h hop) bool { return h.dropped() }) {
		return
	}
	var policies networkingv1.NetworkPolicyList
	var pods corev1.PodList
	namespace := client.InNamespace(e.vs.Namespace)
	if api.List(ctx, &policies, namespace) == nil && len(policies.Items) > 0 && api.List(ctx, &pods, namespace) == nil {
		e.policies = ingressPolicies(policies.Items, pods.Items)
	}
}

// ingressPolicies maps the name of each pod to a policy that admits clients by their address. Other
// policies treat a director's probe like any external client.
func ingressPolicies(policies []networkingv1.NetworkPolicy, pods []corev1.Pod) map[string]string {
	byPod := map[string]string{}
	for _, policy := range policies {
		selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
		hasIPBlock := slices.ContainsFunc(policy.Spec.Ingress, func(rule networkingv1.NetworkPolicyIngressRule) bool {
			return slices.ContainsFunc(rule.From, func(peer networkingv1.NetworkPolicyPeer) bool { return peer.IPBlock != nil })
		})
		if err != nil || !hasIPBlock {
			continue
		}
		for i := range pods {
			if selector.Matches(labels.Set(pods[i].Labels)) {
				byPod[pods[i].Name] = policy.Name
			}
		}
	}
	return byPod
}
