package service

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/controllers/service/balancing"
	"github.com/lvs-operator/lvs-operator/controllers/service/forwarding"
	"github.com/lvs-operator/lvs-operator/controllers/snapshot"
	"github.com/lvs-operator/lvs-operator/internal/cilium"
	"github.com/lvs-operator/lvs-operator/internal/platform/abbreviate"
	"github.com/lvs-operator/lvs-operator/internal/platform/ctrlmanager"
	"github.com/lvs-operator/lvs-operator/internal/platform/paging"
)

const (
	// pageSize keeps a page of a list small even if each object has the API server's maximum of 1.5 MiB.
	pageSize paging.Size = 16
	// maxNameBytes exceeds every valid name and UID. The API server does not limit them in references.
	maxNameBytes = 256
	// stubMarker is the annotation that explains why the cache holds only a stub of a Service. The
	// API server accepts no annotation of this name.
	stubMarker = "(oversized)"
)

// CacheOptions returns the options of the manager's cache. Tenants decide the size of their
// objects, so the cache keeps only the parts that the manager reads. A cached object must never be
// sent in an update.
func CacheOptions() cache.Options {
	byObject := cilium.CacheOptions()
	byObject[&corev1.Service{}] = cache.ByObject{Transform: inPlace(trimService)}
	byObject[&v1alpha1.VirtualServer{}] = cache.ByObject{Transform: inPlace(trimServer)}
	byObject[&discoveryv1.EndpointSlice{}] = cache.ByObject{Transform: inPlace(trimSlice)}
	byObject[&corev1.Namespace{}] = cache.ByObject{Transform: ctrlmanager.Transform(snapshot.SlimNamespace)}
	byObject[&corev1.Node{}] = cache.ByObject{Transform: ctrlmanager.Transform(snapshot.SlimNode)}
	byObject[&v1alpha1.RealServerNode{}] = cache.ByObject{Transform: inPlace(trimAgent)}
	return cache.Options{DefaultTransform: cache.TransformStripManagedFields(), ByObject: byObject, NewInformer: pageSize.NewInformer}
}

// inPlace adapts a function that trims an object in place. The function must be idempotent.
func inPlace[T any](trim func(*T)) toolscache.TransformFunc {
	return ctrlmanager.Transform(func(object *T) *T {
		trim(object)
		return object
	})
}

// identity returns the metadata of bounded size.
func identity(from *metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: from.Namespace, Name: from.Name, UID: from.UID, ResourceVersion: from.ResourceVersion, Generation: from.Generation,
		CreationTimestamp: from.CreationTimestamp, DeletionTimestamp: from.DeletionTimestamp,
	}
}

// pick returns the named entries of a map, truncated.
func pick(from map[string]string, names ...string) map[string]string {
	kept := map[string]string{}
	for _, name := range names {
		if value, found := from[name]; found {
			kept[name] = abbreviate.Text(value, maxNameBytes)
		}
	}
	return kept
}

// isStub reports whether the cache has reduced an oversized Service to the fields needed to reject
// it.
func isStub(service *corev1.Service) bool { return service.Annotations[stubMarker] != "" }

func trimService(service *corev1.Service) {
	kept, spec := identity(&service.ObjectMeta), &service.Spec
	if slices.Contains(service.Finalizers, cleanupFinalizer) {
		kept.Finalizers = []string{cleanupFinalizer}
	}
	external := firstExternalIPs(service)
	if spec.Type != corev1.ServiceTypeLoadBalancer {
		*spec = corev1.ServiceSpec{Type: spec.Type}
	} else if excess := oversize(service); excess != "" {
		kept.Annotations = pick(service.Annotations, v1alpha1.AnnotationAssignedAddresses, kubeVIPIgnore)
		kept.Annotations[stubMarker] = excess
		*spec = corev1.ServiceSpec{Type: spec.Type, LoadBalancerClass: spec.LoadBalancerClass, IPFamilies: spec.IPFamilies}
	} else {
		// A map does not shrink, so the annotations get a new one.
		kept.Labels, kept.Annotations = service.Labels, map[string]string{}
		for name, value := range service.Annotations {
			if balancing.IsAnnotation(name) {
				kept.Annotations[name] = balancing.Clip(value)
			} else if isRelevant(name) {
				kept.Annotations[name] = value
			}
		}
		spec.ExternalName = ""
		for i := range spec.Ports {
			spec.Ports[i].AppProtocol = nil
		}
	}
	service.ObjectMeta, spec.ExternalIPs = kept, external
}

func trimServer(vs *v1alpha1.VirtualServer) {
	kept := identity(&vs.ObjectMeta)
	kept.Labels = pick(vs.Labels, v1alpha1.LabelService)
	annotations := pick(vs.Annotations,
		annotationScheduler, v1alpha1.AnnotationDeclaredFields, forwarding.Annotation, v1alpha1.AnnotationTrafficPolicy)
	if len(annotations) > 0 {
		kept.Annotations = annotations
	}
	if owner := metav1.GetControllerOf(vs); owner != nil && owner.Kind == "Service" && len(owner.APIVersion)+len(owner.Name)+len(owner.UID) <= maxNameBytes {
		kept.OwnerReferences = []metav1.OwnerReference{*owner}
	}
	vs.ObjectMeta = kept
	// Package forwarding needs to know only whether these fields are set.
	if len(vs.Spec.HealthChecks) > 0 {
		vs.Spec.HealthChecks = []v1alpha1.HealthCheck{{}}
	}
	if len(vs.Spec.RealServers) > 0 {
		vs.Spec.RealServers = []v1alpha1.RealServer{{}}
	}
	if vs.Spec.PodSelector != nil {
		vs.Spec.PodSelector = &metav1.LabelSelector{}
	}
	if len(kept.Labels) == 0 && len(kept.OwnerReferences) == 0 {
		vs.Spec = v1alpha1.VirtualServerSpec{DirectorPoolName: vs.Spec.DirectorPoolName, Addresses: vs.Spec.Addresses}
		vs.Status = v1alpha1.VirtualServerStatus{Conditions: vs.Status.Conditions}
	}
}

func trimSlice(slice *discoveryv1.EndpointSlice) {
	labels := pick(slice.Labels, discoveryv1.LabelServiceName, discoveryv1.LabelManagedBy)
	slice.ObjectMeta = identity(&slice.ObjectMeta)
	slice.Labels = labels
	for i := range slice.Ports {
		slice.Ports[i].AppProtocol = nil
	}
	for i, endpoint := range slice.Endpoints {
		// Kubernetes gives no meaning to further addresses of an endpoint.
		kept := discoveryv1.Endpoint{Addresses: slices.Clone(endpoint.Addresses[:min(1, len(endpoint.Addresses))]), Conditions: endpoint.Conditions, NodeName: endpoint.NodeName}
		if pod := endpoint.TargetRef; pod != nil && pod.Kind == "Pod" {
			kept.TargetRef = &corev1.ObjectReference{
				Kind: "Pod", Namespace: abbreviate.Text(pod.Namespace, 64), Name: abbreviate.Text(pod.Name, maxNameBytes),
				UID: types.UID(abbreviate.Text(string(pod.UID), 64)),
			}
		}
		slice.Endpoints[i] = kept
	}
}

func trimAgent(node *v1alpha1.RealServerNode) {
	node.ObjectMeta = identity(&node.ObjectMeta)
	node.Status.Pods = nil
	node.Status.Egress = nil
	node.Status.HandedOnPods = nil
}
