package service

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// Nodes hand connections on to pods whose answers they see. What else a Service has is left to the cluster's
// own proxy, as other load balancers do with all Services.

// reasonLocalOnly: only directors on some nodes would answer for the Service.
const reasonLocalOnly = "TrafficPolicyLocal"

// whyProxied says why directors leave the connections of a Service to the cluster's own proxy; empty if they
// do not.
func (c *Controller) whyProxied(ctx context.Context, service *corev1.Service) (string, error) {
	if !c.isOurs(service) {
		return "", nil
	}
	method, _ := methodOf(service)
	if method == v1alpha1.ForwardingMethodClusterProxy {
		return "an annotation of the Service asks for it", nil
	}
	if method != "" {
		return "", nil
	}
	settings, err := c.ciliumSettings(ctx)
	if err != nil {
		return "", err
	}
	if problem := cilium.Bypasses(settings); problem != "" {
		return problem, nil
	}
	var all discoveryv1.EndpointSliceList
	if err := c.Client.List(ctx, &all, client.InNamespace(service.Namespace), client.MatchingFields{serviceIndex: service.Name}); err != nil {
		return "", fmt.Errorf("listing the endpoints of Service %s/%s: %w", service.Namespace, service.Name, err)
	}
	for i := range all.Items {
		if others := withoutPods(&all.Items[i]); len(others) > 0 {
			return fmt.Sprintf("its endpoint %s is no pod of its namespace", others[0]), nil
		}
	}
	return "", nil
}

// ciliumSettings returns how Cilium is set up; nothing in a cluster without it.
func (c *Controller) ciliumSettings(ctx context.Context) (map[string]string, error) {
	return cilium.Settings(ctx, c.Client)
}

// withoutPods lists, in order, the endpoints of a slice that directors cannot match to a pod. They
// find a pod by its UID, and only in the Service's namespace.
func withoutPods(slice *discoveryv1.EndpointSlice) []netip.Addr {
	var addrs []netip.Addr
	if slice == nil {
		return nil
	}
	for _, endpoint := range slice.Endpoints {
		pod := endpoint.TargetRef
		if pod == nil || pod.Kind != "Pod" || pod.Name == "" || pod.UID == "" || pod.Namespace != "" && pod.Namespace != slice.Namespace {
			for _, text := range endpoint.Addresses {
				addrs = append(addrs, parseList(text)...)
			}
		}
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return addrs
}

// endpointsChanged names the Service of an EndpointSlice if other endpoints than pods have come or gone.
func endpointsChanged(before, after *discoveryv1.EndpointSlice) []types.NamespacedName {
	if slices.Equal(withoutPods(before), withoutPods(after)) {
		return nil
	}
	var names []types.NamespacedName
	for _, slice := range []*discoveryv1.EndpointSlice{before, after} {
		if slice != nil {
			names = append(names, types.NamespacedName{Namespace: slice.Namespace, Name: slice.Labels[discoveryv1.LabelServiceName]})
		}
	}
	return names
}

// methodOf reads the forwarding method that a Service asks for, empty if it asks for none, and says whether
// there is such a one.
func methodOf(service *corev1.Service) (method v1alpha1.ForwardingMethod, is bool) {
	text := strings.TrimSpace(service.Annotations[v1alpha1.AnnotationForwardingMethod])
	for _, method := range methods {
		if strings.EqualFold(text, string(method)) {
			return method, true
		}
	}
	return "", text == ""
}

var methods = []v1alpha1.ForwardingMethod{v1alpha1.ForwardingMethodDR, v1alpha1.ForwardingMethodNode, v1alpha1.ForwardingMethodClusterProxy}

// misdelivery says what of a Service keeps connections from some of its endpoints.
func (of *objects) misdelivery() []ipam.Problem {
	_, is := methodOf(of.service)
	switch {
	case !is:
		return []ipam.Problem{{Reason: v1alpha1.ReasonInvalid, Message: fmt.Sprintf(
			"the annotation %s is %q, and can be DR, Node or ClusterProxy", v1alpha1.AnnotationForwardingMethod, of.service.Annotations[v1alpha1.AnnotationForwardingMethod])}}
	case of.proxied != "" && of.service.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal:
		return []ipam.Problem{{Reason: reasonLocalOnly, Message: "connections are left to the cluster's own proxy, since " + of.proxied +
			"; with externalTrafficPolicy Local it answers only where an endpoint is on the director's node: set Cluster"}}
	default:
		return nil
	}
}
