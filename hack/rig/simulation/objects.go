package simulation

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/sets"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
)

func numbered(count int, key, value string) map[string]string {
	all := map[string]string{}
	for i := range count {
		all[fmt.Sprint(key, i)] = value
	}
	return all
}

// register creates a Node of 6 KB, most of which are its images and managed fields, and its RealServerNode.
func (c *Cluster) register(ctx context.Context, n *node) error {
	if n.number == 0 {
		return nil
	}
	name := NodeName(n.number)
	object := &corev1.Node{ObjectMeta: metav1.ObjectMeta{
		Name:        name,
		Labels:      numbered(8, "topology.example.org/label-", name),
		Annotations: numbered(6, "network.example.org/annotation-", "some-longer-value"),
	}}
	status := &object.Status
	status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: NodeIP(n.number)}, {Type: corev1.NodeHostName, Address: name}}
	for _, kind := range []corev1.NodeConditionType{"Ready", "NetworkUnavailable", "MemoryPressure", "DiskPressure", "PIDPressure"} {
		status.Conditions = append(status.Conditions, corev1.NodeCondition{
			Type: kind, Status: corev1.ConditionFalse, Reason: "KubeletHasSufficient", Message: "kubelet has sufficient resources available",
			LastHeartbeatTime: metav1.Now(), LastTransitionTime: metav1.Now(),
		})
	}
	status.Conditions[0].Status = corev1.ConditionTrue
	for i := range 30 {
		image := fmt.Sprint("example.org/team/image-", i)
		names := []string{fmt.Sprintf("%s@sha256:%x", image, sha256.Sum256([]byte(image))), image + ":v1.2.3"}
		status.Images = append(status.Images, corev1.ContainerImage{Names: names, SizeBytes: 90 << 20})
	}
	agent := &v1alpha1.RealServerNode{ObjectMeta: metav1.ObjectMeta{Name: name}}
	agent.Spec.NodeName = name
	return errors.Join(c.API.Create(ctx, object), c.API.Create(ctx, agent), c.report(ctx, n))
}

// report writes what the node's agent would.
func (c *Cluster) report(ctx context.Context, n *node) error {
	if n.number == 0 {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	var object v1alpha1.RealServerNode
	if err := c.API.Get(ctx, client.ObjectKey{Name: NodeName(n.number)}, &object); err != nil {
		return err
	}
	status := &object.Status
	status.Addresses = []string{NodeIP(n.number) + "/16", PodIP(n.number, 1) + "/24"}
	status.Capabilities = []v1alpha1.Capability{v1alpha1.CapabilityServiceDNAT, v1alpha1.CapabilityPortRanges, v1alpha1.CapabilityDeliveryProbe}
	meta.SetStatusCondition(&status.Conditions, metav1.Condition{Type: v1alpha1.ConditionReady, Status: metav1.ConditionTrue, Reason: v1alpha1.ReasonReady})
	servers, pods := sets.New[string](), sets.New[string]()
	for _, p := range n.pods {
		if p.app.VIP != "" {
			servers.Insert(p.app.VirtualServer().String())
			pods.Insert(string(p.uid))
		}
	}
	status.VirtualServers, status.HandedOnPods = sets.List(servers), sets.List(pods)
	return c.API.Status().Update(ctx, &object)
}

// expose writes an app's EndpointSlices, and creates its Service if that is missing.
func (c *Cluster) expose(ctx context.Context, app *App) error {
	for i := range app.slices {
		err := c.API.Create(ctx, app.slice(i))
		if apierrors.IsAlreadyExists(err) {
			err = c.API.Update(ctx, app.slice(i))
		}
		if err != nil {
			return err
		}
	}
	service := &corev1.Service{ObjectMeta: metav1.ObjectMeta{Namespace: app.Namespace, Name: app.Name}}
	service.Spec.Selector = map[string]string{"app": app.Name}
	for i := range int32(app.ports) {
		port := corev1.ServicePort{Name: fmt.Sprint("p", i), Port: 80 + i, TargetPort: intstr.FromInt32(8080 + i)}
		service.Spec.Ports = append(service.Spec.Ports, port)
	}
	if app.VIP != "" {
		service.Spec.Type = corev1.ServiceTypeLoadBalancer
		service.Spec.LoadBalancerIP = app.VIP
		service.Spec.AllocateLoadBalancerNodePorts = new(false)
	}
	return client.IgnoreAlreadyExists(c.API.Create(ctx, service))
}

func (a *App) slice(number int) *discoveryv1.EndpointSlice {
	slice := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4, ObjectMeta: metav1.ObjectMeta{
		Namespace: a.Namespace, Name: fmt.Sprint(a.Name, "-", number),
		Labels: map[string]string{discoveryv1.LabelServiceName: a.Name, discoveryv1.LabelManagedBy: "endpointslice-controller.k8s.io"},
	}}
	for i := range int32(a.ports) {
		slice.Ports = append(slice.Ports, discoveryv1.EndpointPort{Name: new(fmt.Sprint("p", i)), Port: new(8080 + i)})
	}
	for _, p := range a.slices[number] {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{p.ip}, NodeName: new(NodeName(p.node.number)),
			Conditions: discoveryv1.EndpointConditions{Ready: new(p.ready && !p.terminating), Serving: new(p.ready), Terminating: new(p.terminating)},
			TargetRef:  &corev1.ObjectReference{Kind: "Pod", Namespace: a.Namespace, Name: p.name, UID: p.uid},
		})
	}
	return slice
}
