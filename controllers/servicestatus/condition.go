package servicestatus

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
)

const (
	// maxMessageBytes is the API server's limit for the note of an event.
	maxMessageBytes = 1024
	// maxNamedNodes is how many nodes a message lists.
	maxNamedNodes = 5
)

// observation holds the objects that a Service's condition depends on.
type observation struct {
	service *corev1.Service
	// servers are the VirtualServers that the Service owns, sorted by name.
	servers []v1alpha1.VirtualServer
	slices  []discoveryv1.EndpointSlice
	// lossyNodes report AnswersLost and forward for one of the servers. They are sorted by name.
	lossyNodes []v1alpha1.RealServerNode
}

// addressCondition returns the allocator's condition, or nil for an unmanaged Service. The
// allocator sets it on exactly the Services that it manages, so the rules for classes and
// annotations exist in one place.
func addressCondition(service *corev1.Service) *metav1.Condition {
	if service.Spec.Type != corev1.ServiceTypeLoadBalancer {
		return nil
	}
	return meta.FindStatusCondition(service.Status.Conditions, v1alpha1.ConditionAddressReady)
}

// readyCondition returns the Service's condition without its transition time, or nil for an
// unmanaged Service. The first failure wins, then the first pending result.
func readyCondition(o observation) *metav1.Condition {
	address := addressCondition(o.service)
	if address == nil {
		return nil
	}
	var results []metav1.Condition
	for i := range o.servers {
		results = append(results, serverResult(&o.servers[i]), proxyResult(&o.servers[i], o.slices))
	}
	results = append(results, nodesResult(o), addressResult(address))
	if len(o.servers) == 0 {
		results = append(results, pending("the Service has no VirtualServer yet"))
	}
	worst := slices.MaxFunc(results, func(a, b metav1.Condition) int { return cmp.Compare(severity(a), severity(b)) })
	worst.Type = v1alpha1.ConditionServiceReady
	worst.ObservedGeneration = o.service.Generation
	if worst.Reason == v1alpha1.ReasonServicePortMismatch {
		worst.Message = unresolvedTargetPort(o) + worst.Message
	}
	worst.Message = abbreviate.Text(worst.Message, maxMessageBytes)
	return &worst
}

func severity(result metav1.Condition) int {
	switch {
	case result.Status == metav1.ConditionFalse:
		return 3
	case result.Status != metav1.ConditionTrue:
		return 2
	case result.Reason != v1alpha1.ReasonReady:
		return 1
	default:
		return 0
	}
}

// ready has a constant message, so that scaling a workload causes no write to its Service.
func ready() metav1.Condition {
	return metav1.Condition{
		Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonReady, Message: "every port has an endpoint that receives connections",
	}
}

func pending(message string) metav1.Condition {
	return metav1.Condition{Status: metav1.ConditionUnknown, Reason: v1alpha1.ReasonPending, Message: message}
}

func failed(reason, message string) metav1.Condition {
	return metav1.Condition{Status: metav1.ConditionFalse, Reason: reason, Message: message}
}

func addressResult(address *metav1.Condition) metav1.Condition {
	switch {
	case address.Status == metav1.ConditionTrue:
		return ready()
	case address.Reason == v1alpha1.ReasonNotAnnounced:
		return pending(address.Message)
	default:
		return failed(address.Reason, address.Message)
	}
}

// serverResult reports a VirtualServer's Ready condition. It replaces NotAccepted and NotProgrammed with the
// underlying reason.
func serverResult(vs *v1alpha1.VirtualServer) metav1.Condition {
	reported := meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionReady)
	// After an edit, the status describes the previous spec until a director writes it again. Passing it on would call
	// the Service ready before the edit has taken effect.
	if reported == nil || reported.ObservedGeneration != vs.Generation {
		return pending(fmt.Sprintf("no director has reported on the current spec of VirtualServer %s", vs.Name))
	}
	result := metav1.Condition{Status: reported.Status, Reason: reported.Reason, Message: "VirtualServer " + vs.Name + ": " + reported.Message}
	switch reported.Reason {
	case v1alpha1.ReasonReady:
		return ready()
	case v1alpha1.ReasonNotAccepted:
		result.Reason = cmp.Or(meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionAccepted), reported).Reason
	case v1alpha1.ReasonNotProgrammed:
		result.Reason = cmp.Or(meta.FindStatusCondition(vs.Status.Conditions, v1alpha1.ConditionProgrammed), reported).Reason
	}
	return result
}

// proxyResult checks the endpoints of a VirtualServer that is left to the cluster's service proxy.
// Unless its route depends on them, the VirtualServer is Ready without any.
func proxyResult(vs *v1alpha1.VirtualServer, endpoints []discoveryv1.EndpointSlice) metav1.Condition {
	if vs.Spec.ForwardingMethod != v1alpha1.ForwardingMethodClusterProxy || len(vs.Spec.Addresses) == 0 {
		return ready()
	}
	family := discoveryv1.AddressTypeIPv4
	if strings.Contains(string(vs.Spec.Addresses[0]), ":") {
		family = discoveryv1.AddressTypeIPv6
	}
	answered := map[string]bool{}
	for i := range endpoints {
		if slice := &endpoints[i]; slice.AddressType == family && slices.ContainsFunc(slice.Endpoints, acceptsConnections) {
			for _, port := range slice.Ports {
				if port.Port != nil {
					answered[valueOr(port.Name, "")] = true
				}
			}
		}
	}
	for _, port := range vs.Spec.Ports {
		if !answered[port.Name] {
			return failed(v1alpha1.ReasonNoReadyEndpoints, fmt.Sprintf(
				"the Service is left to the cluster's service proxy, and port %d has no ready %s endpoint", port.Port, family))
		}
	}
	return ready()
}

// acceptsConnections follows kube-proxy, which falls back to terminating endpoints that are still serving.
func acceptsConnections(endpoint discoveryv1.Endpoint) bool {
	state := endpoint.Conditions
	return valueOr(state.Ready, true) || valueOr(state.Serving, true) && valueOr(state.Terminating, false)
}

// nodesResult reports the nodes that lose replies. It ignores nodes without an endpoint of the
// Service, because the last report of a failed node stays after its pods have moved.
func nodesResult(o observation) metav1.Condition {
	if len(o.lossyNodes) == 0 {
		return ready()
	}
	hosts := map[string]bool{}
	for i := range o.slices {
		for _, endpoint := range o.slices[i].Endpoints {
			if acceptsConnections(endpoint) {
				hosts[valueOr(endpoint.NodeName, "")] = true
			}
		}
	}
	var names []string
	var cause string
	for i := range o.lossyNodes {
		// An endpoint without a node name may be on any node.
		if node := &o.lossyNodes[i]; hosts[node.Name] || hosts[""] {
			names, cause = append(names, node.Name), cmp.Or(cause, answersLost(node).Message)
		}
	}
	if len(names) == 0 {
		return ready()
	}
	if len(names) > maxNamedNodes {
		names = append(names[:maxNamedNodes], "and others")
	}
	return failed(v1alpha1.ReasonAnswersLost, fmt.Sprintf("RealServerNode %s: %s", strings.Join(names, ", "), cause))
}

// answersLost returns the condition with which a node reports lost replies, or nil.
func answersLost(node *v1alpha1.RealServerNode) *metav1.Condition {
	tracked := meta.FindStatusCondition(node.Status.Conditions, v1alpha1.ConditionConnectionsTracked)
	if tracked == nil || tracked.Status != metav1.ConditionFalse || tracked.Reason != v1alpha1.ReasonAnswersLost {
		return nil
	}
	return tracked
}

func valueOr[T any](pointer *T, fallback T) T {
	if pointer == nil {
		return fallback
	}
	return *pointer
}

// unresolvedTargetPort returns the start of a message about the first named targetPort that no pod has, or "".
// Directors cannot report the name, because EndpointSlices omit such a port.
func unresolvedTargetPort(o observation) string {
	resolved := map[string]bool{}
	for i := range o.slices {
		for _, port := range o.slices[i].Ports {
			resolved[valueOr(port.Name, "")] = true
		}
	}
	for _, port := range o.service.Spec.Ports {
		if name := port.TargetPort.StrVal; name != "" && !resolved[port.Name] {
			return fmt.Sprintf("no pod has a port named %q, which is the targetPort of port %d; ", name, port.Port)
		}
	}
	return ""
}
