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
	"github.com/lvs-operator/lvs-operator/controllers/service/annotation"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// readForwarding adds the inputs of forwarding.Decide that all addresses of the view's Service share.
func (c *Controller) readForwarding(ctx context.Context, view *serviceView, directors []v1alpha1.Director) error {
	service := view.service
	settings, err := cilium.Settings(ctx, c.Client)
	if err != nil {
		return err
	}
	var endpoints discoveryv1.EndpointSliceList
	ofService := client.MatchingFields{serviceIndex: service.Name}
	if err := c.Client.List(ctx, &endpoints, client.InNamespace(service.Namespace), ofService, client.UnsafeDisableDeepCopy); err != nil {
		return fmt.Errorf("listing the endpoints of Service %s: %w", view.name, err)
	}
	view.facts = endpointFacts(service, endpoints.Items, c.Nodes)
	view.inputs = forwarding.Inputs{
		DefaultMethod: c.DefaultMethod, Mode: c.InternalClients, NonPod: view.facts.NonPod,
		CiliumProblem: cilium.Bypasses(settings), CiliumReplacesProxy: cilium.ReplacesProxy(settings), ProxyUsesRules: kubeProxyUsesRules(directors),
	}
	return nil
}

// decide returns who forwards an address in a pool. stored is nil for a new VirtualServer.
func (view *serviceView) decide(pool string, stored *v1alpha1.VirtualServer) forwarding.Decision {
	in, service := view.inputs, view.service
	networks, _ := listedNetworks(service)
	egress, _ := annotation.Egress(service, nil)
	unguarded, exists := view.unguardedPools[pool]
	in.Method, _ = methodOf(service)
	in.Local, in.SourceRanges, in.Egress, in.Balancing = isLocal(service), len(networks) > 0, egress != nil, balancing.Declares(service)
	in.Guarded, in.Stored = exists && !unguarded, stored
	return forwarding.Decide(in)
}

// forwardingNotes explains, for the Service's condition, who forwards the addresses if that is not simply the directors.
func (view *serviceView) forwardingNotes(addrs []netip.Addr) (notes []string) {
	for _, addr := range addrs {
		// The pool affects only the internal clients.
		switch d := view.decide("", view.servers[addr]); {
		case d.Method == v1alpha1.ForwardingMethodClusterProxy:
			notes = append(notes, "connections are left to the cluster's service proxy, which may hide client addresses, because "+d.Reason)
		case d.Reason != "":
			notes = append(notes, "the directors forward connections although services.forwardingMethod is ClusterProxy, because "+d.Reason)
		}
	}
	return slices.Compact(notes)
}

// nonPodEndpoints returns the sorted addresses of the endpoints that directors cannot match to a
// pod. They find a pod by its UID, and only in the Service's namespace.
func nonPodEndpoints(slice *discoveryv1.EndpointSlice) []netip.Addr {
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

// endpointsChanged returns the Service of an EndpointSlice if its non-pod endpoints have changed.
func endpointsChanged(before, after *discoveryv1.EndpointSlice) []types.NamespacedName {
	return servicesOf(before, after, nonPodEndpoints(before), nonPodEndpoints(after))
}

// servicesOf returns the old and the new Service of an EndpointSlice if a selection of its endpoints has
// changed, or has moved to another Service.
func servicesOf(before, after *discoveryv1.EndpointSlice, had, has []netip.Addr) (names []types.NamespacedName) {
	if slices.Equal(had, has) && (len(has) == 0 || before.Labels[discoveryv1.LabelServiceName] == after.Labels[discoveryv1.LabelServiceName]) {
		return nil
	}
	for _, slice := range []*discoveryv1.EndpointSlice{before, after} {
		if slice != nil {
			names = append(names, types.NamespacedName{Namespace: slice.Namespace, Name: slice.Labels[discoveryv1.LabelServiceName]})
		}
	}
	return names
}

// methodOf returns the forwarding method that a Service requests, or "", and whether the annotation
// is valid or absent.
func methodOf(service *corev1.Service) (method v1alpha1.ForwardingMethod, valid bool) {
	text := strings.TrimSpace(service.Annotations[v1alpha1.AnnotationForwardingMethod])
	for _, method := range methods {
		if strings.EqualFold(text, string(method)) {
			return method, true
		}
	}
	return "", text == ""
}

var methods = []v1alpha1.ForwardingMethod{v1alpha1.ForwardingMethodDR, v1alpha1.ForwardingMethodNode, v1alpha1.ForwardingMethodClusterProxy}

// forwardingProblems returns the problems with the forwarding method of a Service.
func (view *serviceView) forwardingProblems() []ipam.Problem {
	_, valid := methodOf(view.service)
	switch d := view.decide("", nil); {
	case !valid:
		return []ipam.Problem{{Reason: v1alpha1.ReasonInvalid, Message: fmt.Sprintf(
			"the annotation %s is %q, but must be DR, Node or ClusterProxy", v1alpha1.AnnotationForwardingMethod, view.service.Annotations[v1alpha1.AnnotationForwardingMethod])}}
	case d.Method == v1alpha1.ForwardingMethodClusterProxy && isLocal(view.service):
		message := "connections are left to the cluster's service proxy because " + d.Reason +
			"; with externalTrafficPolicy Local, that works only while the active director's node has an endpoint: use Cluster"
		return []ipam.Problem{{Reason: v1alpha1.ReasonTrafficPolicyLocal, Message: message}}
	default:
		return nil
	}
}
