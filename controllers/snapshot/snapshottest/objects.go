// Package snapshottest provides API objects and fake API servers for tests of planning. Start with
// Cluster and Server.
package snapshottest

import (
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

// Cluster returns the objects needed to accept VirtualServers in the namespace shop, followed by
// more.
func Cluster(more ...client.Object) []client.Object {
	return append([]client.Object{
		&corev1.Namespace{Name: "shop"},
		&v1alpha1.DirectorPool{
			Name: "default",
			Spec: v1alpha1.DirectorPoolSpec{Allow: []v1alpha1.AllowRule{{
				Addresses: []v1alpha1.AddressRange{"192.168.11.0/24"}, RealServers: []v1alpha1.AddressRange{"192.168.11.0/24"},
			}}},
		},
		&corev1.Node{
			Name:   "web-3",
			Status: corev1.NodeStatus{Addresses: []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "192.168.11.3"}}},
		},
	}, more...)
}

// Server returns a VirtualServer in the namespace shop with one real server.
func Server(name string, vips ...v1alpha1.IPAddress) *v1alpha1.VirtualServer {
	return &v1alpha1.VirtualServer{
		Namespace: "shop", Name: name, UID: types.UID(name),
		Spec: v1alpha1.VirtualServerSpec{
			DirectorPoolName: "default", Addresses: vips, Scheduler: "wrr",
			Ports:       []v1alpha1.Port{{Port: 80, Protocol: "TCP"}},
			RealServers: []v1alpha1.RealServer{{Address: "192.168.11.135"}},
		},
	}
}

// WithSelector returns a VirtualServer that selects pods by the label app.
func WithSelector(name, app string, vips ...v1alpha1.IPAddress) *v1alpha1.VirtualServer {
	vs := Server(name, vips...)
	vs.Spec.RealServers = nil
	vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": app}}
	return vs
}

// WithService returns a VirtualServer that refers to a Service.
func WithService(name, service string, vips ...v1alpha1.IPAddress) *v1alpha1.VirtualServer {
	vs := Server(name, vips...)
	vs.Spec.RealServers = nil
	vs.Spec.ServiceName = service
	return vs
}

// Pod returns a running, ready pod with the label app.
func Pod(name, app, node, ip string) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "shop", Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{"app": app},
		Annotations: map[string]string{v1alpha1.AnnotationWeight: "5", "elsewhere.example/checksum": "0123"},
		Spec:        corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "web", Image: "web"}}},
		Status: corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: ip, PodIPs: []corev1.PodIP{{IP: ip}},
			Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionTrue}, {Type: corev1.PodReady, Status: corev1.ConditionTrue}},
		},
	}
}

// Slice returns an EndpointSlice of a Service.
func Slice(name, service string, endpoints ...discoveryv1.Endpoint) *discoveryv1.EndpointSlice {
	return &discoveryv1.EndpointSlice{
		Namespace: "shop", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: service, "endpointslice.kubernetes.io/managed-by": "me"},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(80))}},
		Endpoints:   endpoints,
	}
}

// EndpointOf returns an endpoint that refers to a pod.
func EndpointOf(pod *corev1.Pod) discoveryv1.Endpoint {
	return discoveryv1.Endpoint{
		Addresses: []string{pod.Status.PodIP}, NodeName: &pod.Spec.NodeName, Zone: new("a"),
		TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
	}
}

// Agent returns the RealServerNode of a node.
func Agent(node string, pods ...v1alpha1.PreparedPod) *v1alpha1.RealServerNode {
	return &v1alpha1.RealServerNode{
		Name: node, Spec: v1alpha1.RealServerNodeSpec{NodeName: node},
		Status: v1alpha1.RealServerNodeStatus{Pods: pods, Conditions: []metav1.Condition{{Type: "Ready"}}},
	}
}

// PreparedWith returns an agent's report that a pod has the VIPs.
func PreparedWith(pod *corev1.Pod, vips ...string) v1alpha1.PreparedPod {
	return v1alpha1.PreparedPod{UID: string(pod.UID), Name: pod.Name, Sandbox: "s1", PodAddresses: []string{pod.Status.PodIP}, Addresses: vips}
}

// Director returns a Director whose Ready condition has the given status, or is absent if that is
// empty.
func Director(name, pool, address, address6 string, ready metav1.ConditionStatus) *v1alpha1.Director {
	d := &v1alpha1.Director{Name: name, Spec: v1alpha1.DirectorSpec{DirectorPoolName: pool}}
	d.Status.Address, d.Status.IPv6Address = address, address6
	if ready != "" {
		d.Status.Conditions = []metav1.Condition{{Type: v1alpha1.ConditionReady, Status: ready, Reason: "KernelError"}}
	}
	return d
}
