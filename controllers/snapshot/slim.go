package snapshot

import (
	"slices"
	"strings"
	"unique"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// identity is what is kept of every object's metadata.
func identity(from metav1.ObjectMeta) metav1.ObjectMeta {
	return metav1.ObjectMeta{
		Namespace: from.Namespace, Name: from.Name, UID: from.UID, ResourceVersion: from.ResourceVersion,
		DeletionTimestamp: from.DeletionTimestamp,
	}
}

// maxAnnotation is how many bytes of a pod's annotation are kept. Every valid value is shorter.
const maxAnnotation = 64

// podAnnotations returns the annotations of a pod that plans read; nil if it has none.
func podAnnotations(pod *corev1.Pod) map[string]string {
	var kept metav1.ObjectMeta
	for _, name := range []string{v1alpha1.AnnotationWeight, v1alpha1.AnnotationState} {
		if value, set := pod.Annotations[name]; set {
			metav1.SetMetaDataAnnotation(&kept, name, strings.Clone(value[:min(len(value), maxAnnotation)]))
		}
	}
	return kept.Annotations
}

// slimPod keeps of a pod what plans depend on.
func slimPod(object any) (any, error) {
	pod, ok := object.(*corev1.Pod)
	if !ok {
		return object, nil
	}
	slim := &corev1.Pod{ObjectMeta: identity(pod.ObjectMeta)}
	slim.Labels = pod.Labels
	slim.Annotations = podAnnotations(pod)
	slim.Spec.NodeName, slim.Spec.HostNetwork = pod.Spec.NodeName, pod.Spec.HostNetwork
	slim.Spec.Containers = NamedPorts(pod)
	slim.Status.Phase, slim.Status.PodIPs = pod.Status.Phase, pod.Status.PodIPs
	for _, condition := range pod.Status.Conditions {
		if condition.Type == corev1.PodReady {
			slim.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: condition.Status}}
		}
	}
	return slim, nil
}

// NamedPorts returns the containers of a pod that have ports with names, and of them no more
// than that.
func NamedPorts(pod *corev1.Pod) []corev1.Container {
	var containers []corev1.Container
	for i := range pod.Spec.Containers {
		var ports []corev1.ContainerPort
		for _, port := range pod.Spec.Containers[i].Ports {
			if port.Name != "" {
				ports = append(ports, corev1.ContainerPort{Name: share(port.Name), ContainerPort: port.ContainerPort, Protocol: share(port.Protocol)})
			}
		}
		if len(ports) > 0 {
			containers = append(containers, corev1.Container{Ports: ports})
		}
	}
	return containers
}

// slimSlice keeps of an EndpointSlice what plans depend on.
func slimSlice(object any) (any, error) {
	slice, ok := object.(*discoveryv1.EndpointSlice)
	if !ok {
		return object, nil
	}
	slim := &discoveryv1.EndpointSlice{ObjectMeta: identity(slice.ObjectMeta), AddressType: slice.AddressType}
	if service := slice.Labels[discoveryv1.LabelServiceName]; service != "" {
		slim.Labels = map[string]string{discoveryv1.LabelServiceName: service}
	}
	for _, port := range slice.Ports {
		slim.Ports = append(slim.Ports, discoveryv1.EndpointPort{Name: port.Name, Protocol: port.Protocol, Port: port.Port})
	}
	for _, endpoint := range slice.Endpoints {
		kept := discoveryv1.Endpoint{Addresses: slices.Clone(endpoint.Addresses[:min(1, len(endpoint.Addresses))]), Conditions: endpoint.Conditions}
		if pod := podOf(endpoint); pod.Name != "" {
			kept.TargetRef = &pod
		}
		slim.Endpoints = append(slim.Endpoints, kept)
	}
	return slim, nil
}

// podOf returns the pod that an endpoint says it is, with no name if none.
func podOf(endpoint discoveryv1.Endpoint) corev1.ObjectReference {
	if endpoint.TargetRef == nil || endpoint.TargetRef.Kind != "Pod" {
		return corev1.ObjectReference{}
	}
	return corev1.ObjectReference{Kind: "Pod", Name: endpoint.TargetRef.Name, UID: endpoint.TargetRef.UID}
}

// slimRealServerNode keeps of a RealServerNode its addresses, and which pods have which VIPs.
func slimRealServerNode(object any) (any, error) {
	node, ok := object.(*v1alpha1.RealServerNode)
	if !ok {
		return object, nil
	}
	slim := &v1alpha1.RealServerNode{ObjectMeta: identity(node.ObjectMeta), Spec: node.Spec}
	slim.Status.Addresses, slim.Status.VirtualServers = node.Status.Addresses, node.Status.VirtualServers
	slim.Status.HandedOnPods, slim.Status.HandOnProblem = node.Status.HandedOnPods, node.Status.HandOnProblem
	slim.Status.Capabilities = node.Status.Capabilities
	for _, pod := range node.Status.Pods {
		slim.Status.Pods = append(slim.Status.Pods, v1alpha1.PreparedPod{
			UID: pod.UID, PodAddresses: pod.PodAddresses, Addresses: pod.Addresses, Reason: pod.Reason,
		})
	}
	return slim, nil
}

// slimVirtualServer keeps of a VirtualServer what plans depend on, and the status, which
// is compared with what is to be written. Of the managed fields it keeps whose they are. What
// many have in common, such as the addresses of real servers, is there once.
func slimVirtualServer(object any) (any, error) {
	vs, ok := object.(*v1alpha1.VirtualServer)
	if !ok {
		return object, nil
	}
	slim := &v1alpha1.VirtualServer{ObjectMeta: identity(vs.ObjectMeta), Spec: vs.Spec, Status: vs.Status}
	slim.Namespace, slim.Generation, slim.CreationTimestamp = share(vs.Namespace), vs.Generation, vs.CreationTimestamp
	for _, entry := range vs.ManagedFields {
		if entry.Subresource == "status" {
			slim.ManagedFields = append(slim.ManagedFields, metav1.ManagedFieldsEntry{Manager: share(entry.Manager)})
		}
	}
	if service := vs.Labels[v1alpha1.LabelService]; service != "" {
		slim.Labels = map[string]string{v1alpha1.LabelService: service}
	}
	if drained, set := vs.Annotations[v1alpha1.AnnotationDrainedServers]; set {
		slim.Annotations = map[string]string{v1alpha1.AnnotationDrainedServers: drained}
	}
	// Those that were decoded have room for more.
	slim.Spec.RealServers, slim.Status.RealServers = slices.Clone(vs.Spec.RealServers), slices.Clone(vs.Status.RealServers)
	slim.Spec.DirectorPoolName, slim.Spec.Scheduler = share(vs.Spec.DirectorPoolName), share(vs.Spec.Scheduler)
	for i := range slim.Spec.RealServers {
		server := &slim.Spec.RealServers[i]
		server.Address, server.State = share(server.Address), share(server.State)
	}
	for i := range slim.Status.RealServers {
		server := &slim.Status.RealServers[i]
		server.Address, server.State, server.Reason = share(server.Address), share(server.State), share(server.Reason)
	}
	for i := range slim.Status.Conditions {
		condition := &slim.Status.Conditions[i]
		condition.Type, condition.Status = share(condition.Type), share(condition.Status)
		condition.Reason, condition.Message = share(condition.Reason), share(condition.Message)
	}
	return slim, nil
}

// share returns the text in the memory of an equal one, if there is any.
func share[T ~string](text T) T { return unique.Make(text).Value() }
