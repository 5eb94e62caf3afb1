package preflight

import (
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// podWebhooks finds the webhooks that must answer before the operator's pods can be created. A graceful shutdown
// deletes those pods, and a webhook on a worker cannot start without the VIP.
func (f *Facts) podWebhooks() (Status, string) {
	var hooks []admissionv1.ValidatingWebhook
	for _, configuration := range f.ControlPlane.Validating.Items {
		hooks = append(hooks, configuration.Webhooks...)
	}
	for _, configuration := range f.ControlPlane.Mutating.Items {
		for _, hook := range configuration.Webhooks {
			hooks = append(hooks, admissionv1.ValidatingWebhook{
				Name: hook.Name, ClientConfig: hook.ClientConfig, Rules: hook.Rules, FailurePolicy: hook.FailurePolicy,
				NamespaceSelector: hook.NamespaceSelector, ObjectSelector: hook.ObjectSelector,
			})
		}
	}
	var names []string
	for i := range hooks {
		if f.blocksOperator(&hooks[i]) {
			names = append(names, hooks[i].Name)
		}
	}
	if len(names) > 0 {
		return Warning, "exclude namespace " + f.Operator + " from the webhooks " + strings.Join(names, ", ") + deadlock
	}
	return OK, "no webhook in the cluster must answer before the operator's pods are created"
}

func (f *Facts) blocksOperator(hook *admissionv1.ValidatingWebhook) bool {
	if hook.ClientConfig.Service == nil || hook.FailurePolicy != nil && *hook.FailurePolicy == admissionv1.Ignore {
		return false
	}
	namespace := labels.Merge(f.Namespace.Value.Labels, labels.Set{corev1.LabelMetadataName: f.Operator})
	pod := labels.Set{"app.kubernetes.io/name": "lvs-operator", "app.kubernetes.io/component": "director"}
	return selects(hook.NamespaceSelector, namespace) && selects(hook.ObjectSelector, pod) && slices.ContainsFunc(hook.Rules, coversNewPods)
}

func selects(selector *metav1.LabelSelector, set labels.Set) bool {
	parsed, err := metav1.LabelSelectorAsSelector(selector)
	return selector == nil || err == nil && parsed.Matches(set)
}

func coversNewPods(rule admissionv1.RuleWithOperations) bool {
	return hasAny(rule.Operations, admissionv1.Create, admissionv1.OperationAll) && hasAny(rule.APIGroups, "", "*") &&
		hasAny(rule.Resources, "pods", "pods/*", "*", "*/*")
}

func hasAny[T comparable](list []T, values ...T) bool {
	return slices.ContainsFunc(list, func(item T) bool { return slices.Contains(values, item) })
}
