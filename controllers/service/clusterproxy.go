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
	"github.com/lvs-operator/lvs-operator/controllers/service/internalclients"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/ipam"
)

// Nodes can forward connections only to pods whose replies they see. Any other Service is left to
// the cluster's service proxy, as other load balancers do with all Services.

// whyProxied returns why the connections of a Service must be left to the cluster's service proxy,
// whatever the default method is, or "".
func (c *Controller) whyProxied(ctx context.Context, service *corev1.Service) (string, error) {
	if !c.manages(service) {
		return "", nil
	}
	method, _ := methodOf(service)
	if method == v1alpha1.ForwardingMethodClusterProxy {
		return "an annotation of the Service requests it", nil
	}
	if method != "" {
		return "", nil
	}
	settings, err := cilium.Settings(ctx, c.Client)
	if err != nil {
		return "", err
	}
	if problem := cilium.Bypasses(settings); problem != "" {
		return problem, nil
	}
	// Cilium handles either all clients of an address or none. A Local Service would stop working.
	if c.InternalClients == internalclients.ClusterProxy && cilium.ReplacesProxy(settings) && !isLocal(service) {
		return "services.internalClients is ClusterProxy, and Cilium cannot handle only the clients inside the cluster", nil
	}
	var all discoveryv1.EndpointSliceList
	if err := c.Client.List(ctx, &all, client.InNamespace(service.Namespace), client.MatchingFields{serviceIndex: service.Name}); err != nil {
		return "", fmt.Errorf("listing the endpoints of Service %s/%s: %w", service.Namespace, service.Name, err)
	}
	for i := range all.Items {
		if others := nonPodEndpoints(&all.Items[i]); len(others) > 0 {
			return fmt.Sprintf("its endpoint %s is not a pod in its namespace", others[0]), nil
		}
	}
	return "", nil
}

// proxiesByDefault reports whether the manager's default method decides about the Service, because neither an
// annotation nor whyProxied does.
func (view *serviceView) proxiesByDefault() bool {
	method, _ := methodOf(view.service)
	return view.defaultMethod == v1alpha1.ForwardingMethodClusterProxy && method == "" && view.proxyReason == ""
}

// whyDirectors returns why the directors must forward an address although the default method is ClusterProxy, or "".
// Port ranges are no reason, because the manager chose them and can list the ports instead.
func (view *serviceView) whyDirectors(addr netip.Addr) string {
	egress, _ := annotation.Egress(view.service, nil)
	switch {
	case isLocal(view.service):
		return "the Service has externalTrafficPolicy Local"
	case egress != nil:
		return "the Service has the annotation " + v1alpha1.AnnotationEgress
	case balancing.Declares(view.service):
		return "the Service has the annotation " + v1alpha1.AnnotationBalancing
	}
	if stored := view.servers[addr]; stored != nil {
		if setting := internalclients.DirectorSetting(&stored.Spec); setting != "" {
			return fmt.Sprintf("VirtualServer %s sets %s", stored.Name, setting)
		}
	}
	return ""
}

// delegates reports whether all connections to an address are left to the cluster's service proxy.
func (view *serviceView) delegates(addr netip.Addr) bool {
	byDefault := view.proxiesByDefault() && view.whyDirectors(addr) == ""
	return byDefault || view.proxyReason != ""
}

// forwardingNotes explains, for the Service's condition, who forwards the addresses if that is not simply the directors.
func (view *serviceView) forwardingNotes(addrs []netip.Addr) (notes []string) {
	const delegated = "connections are left to the cluster's service proxy, which may hide client addresses, because "
	if view.proxyReason != "" {
		return []string{delegated + view.proxyReason}
	}
	if !view.proxiesByDefault() {
		return nil
	}
	for _, addr := range addrs {
		if why := view.whyDirectors(addr); why != "" {
			notes = append(notes, "the directors forward connections although services.forwardingMethod is ClusterProxy, because "+why)
		} else {
			notes = append(notes, delegated+"services.forwardingMethod is ClusterProxy")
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
	switch {
	case !valid:
		return []ipam.Problem{{Reason: v1alpha1.ReasonInvalid, Message: fmt.Sprintf(
			"the annotation %s is %q, but must be DR, Node or ClusterProxy", v1alpha1.AnnotationForwardingMethod, view.service.Annotations[v1alpha1.AnnotationForwardingMethod])}}
	case view.proxyReason != "" && isLocal(view.service):
		message := "connections are left to the cluster's service proxy because " + view.proxyReason +
			"; with externalTrafficPolicy Local, that works only while the active director's node has an endpoint: use Cluster"
		return []ipam.Problem{{Reason: v1alpha1.ReasonTrafficPolicyLocal, Message: message}}
	default:
		return nil
	}
}
