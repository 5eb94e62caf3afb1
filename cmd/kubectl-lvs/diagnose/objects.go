package diagnose

import (
	"context"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/cluster"
	"github.com/lvs-operator/lvs-operator/cmd/kubectl-lvs/hostport"
	"github.com/lvs-operator/lvs-operator/internal/telemetry"
)

// objects holds the API objects that make a probe's result differ from a client's.
type objects struct {
	// policies is the result of ingressPolicies.
	policies map[string]string
	// addressReady and balancing are conditions of the Service, if it is delegated or owns the VirtualServer.
	addressReady, balancing metav1.Condition
	// ports are those of the Service, if it owns the VirtualServer.
	ports []corev1.ServicePort
	// annotatesRanges means that a new entry of that Service's loadBalancerSourceRanges would not just admit a client.
	annotatesRanges bool
	// enable is the result of enableCommand, if no server is in service.
	enable string
	// clientNode is the result of filteredClientNode.
	clientNode string
	// hostPorts can take connections to the port.
	hostPorts []hostport.Conflict
}

// readObjects reads only the objects that can change the diagnosis. If the user may not read them,
// the probes alone decide.
func readObjects(ctx context.Context, api client.Reader, vs *v1alpha1.VirtualServer, proxied bool, hops []hop) (o objects) {
	generated := vs.Labels[v1alpha1.LabelService] != ""
	if (proxied || generated) && vs.Spec.ServiceName != "" {
		var service corev1.Service
		if api.Get(ctx, client.ObjectKey{Namespace: vs.Namespace, Name: vs.Spec.ServiceName}, &service) == nil {
			o.addressReady = conditionOf(service.Status.Conditions, v1alpha1.ConditionAddressReady)
		}
		if generated {
			o.ports = service.Spec.Ports
			o.annotatesRanges = annotatesRanges(&service)
			o.balancing = conditionOf(service.Status.Conditions, v1alpha1.ConditionBalancingApplied)
		}
	}
	if !slices.ContainsFunc(hops, func(h hop) bool { return h.mayBeFiltered() }) {
		return o
	}
	var policies networkingv1.NetworkPolicyList
	if err := api.List(ctx, &policies, client.InNamespace(vs.Namespace)); err != nil || len(policies.Items) == 0 {
		return o
	}
	var pods corev1.PodList
	if api.List(ctx, &pods, client.InNamespace(vs.Namespace)) == nil {
		o.policies = ingressPolicies(policies.Items, pods.Items)
	}
	return o
}

func annotatesRanges(service *corev1.Service) bool {
	onlyAnnotated := len(service.Spec.LoadBalancerSourceRanges) == 0 && service.Annotations[corev1.AnnotationLoadBalancerSourceRangesKey] != ""
	return onlyAnnotated || strings.EqualFold(service.Annotations["service.cilium.io/src-ranges-policy"], "deny")
}

// servicesOn returns the readable Services of the VirtualServers that a query selects.
func servicesOn(ctx context.Context, api client.Reader, state *cluster.State, q Query) (services []corev1.Service) {
	for i := range state.VirtualServers {
		vs := &state.VirtualServers[i]
		if !q.Selects(vs) || vs.Labels[v1alpha1.LabelService] == "" {
			continue
		}
		var service corev1.Service
		if api.Get(ctx, client.ObjectKey{Namespace: vs.Namespace, Name: vs.Spec.ServiceName}, &service) == nil {
			services = append(services, service)
		}
	}
	return services
}

// policyOf returns a NetworkPolicy that may admit clients to a node's pods, but not the director, or "".
func (o objects) policyOf(h *hop) string {
	for i := range h.pods {
		if policy := o.policies[h.pods[i].Pod]; policy != "" {
			return policy
		}
	}
	return ""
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

// enableCommand returns the command that undoes the annotation which drains or disables the first
// real server, or "" if the user can read no such annotation.
func enableCommand(ctx context.Context, api client.Reader, vs *v1alpha1.VirtualServer, servers []telemetry.Server) string {
	i := slices.IndexFunc(servers, func(s telemetry.Server) bool { return s.Kind == telemetry.RealServer })
	if i < 0 {
		return ""
	}
	server := &servers[i]
	enable := "kubectl lvs enable -n " + vs.Namespace
	for text := range strings.SplitSeq(vs.Annotations[v1alpha1.AnnotationDrainedServers], ",") {
		if addr, _ := netip.ParseAddr(strings.TrimSpace(text)); addr == server.Address.Addr() {
			return enable + " --virtualserver " + vs.Name + " " + addr.String()
		}
	}
	nodeName := cluster.SelectedNode(server)
	if nodeName == "" {
		var pod corev1.Pod
		if server.Pod == "" || api.Get(ctx, client.ObjectKey{Namespace: vs.Namespace, Name: server.Pod}, &pod) != nil {
			return ""
		}
		if isDrained(&pod) {
			return enable + " pod/" + pod.Name
		}
		nodeName = pod.Spec.NodeName
	}
	var node corev1.Node
	if api.Get(ctx, client.ObjectKey{Name: nodeName}, &node) == nil && isDrained(&node) {
		return enable + " node/" + node.Name
	}
	return ""
}

func isDrained(object client.Object) bool {
	state := v1alpha1.RealServerState(object.GetAnnotations()[v1alpha1.AnnotationState])
	return state == v1alpha1.RealServerDrained || state == v1alpha1.RealServerDisabled
}
