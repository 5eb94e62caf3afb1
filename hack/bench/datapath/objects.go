package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/harness"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
)

// clusterService is kube-proxy's Service with a pod on another node. It also has the idle VIPs.
const clusterService = "cluster"

func named(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: metav1.NamespaceDefault, Name: name}
}

func podLabels(node network.Host) map[string]string { return map[string]string{"app": node.Name} }

func podOn(node network.Host, i int) *corev1.Pod {
	pod := objects.Pod(metav1.NamespaceDefault, fmt.Sprint(plan.PodOf(node), "-", i), node, plan.PodAddresses(node, plan.IPv4)[i])
	pod.Labels = podLabels(node)
	pod.Status.PodIPs = []corev1.PodIP{{IP: pod.Status.PodIP}, {IP: plan.PodAddresses(node, plan.IPv6)[i]}}
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
	return pod
}

// createObjects creates the objects of the VIPs that get traffic.
func createObjects(ctx context.Context, api objects.Client) error {
	return errors.Join(
		api.AddNode(ctx, plan.Worker, nil), api.AddNode(ctx, plan.Proxy, nil),
		api.AddPod(ctx, podOn(plan.Worker, 0)), api.AddPod(ctx, podOn(plan.Worker, 1)),
		api.AddPod(ctx, podOn(plan.DirectorWithAgent, 0)), api.AddPod(ctx, podOn(plan.DirectorWithAgent, 1)),
		api.AddPod(ctx, podOn(plan.Standby, 0)), api.AddPod(ctx, podOn(plan.Standby, 1)),
		createVirtualServers(ctx, api, plan.HostVIP, plan.PodVIP, plan.OwnPodVIP, plan.StandbyPodVIP, plan.NATVIP), createNATPool(ctx, api),
		createService(ctx, api, clusterService, corev1.ServiceExternalTrafficPolicyCluster, plan.ProxyWorker),
		createService(ctx, api, "local", corev1.ServiceExternalTrafficPolicyLocal, plan.Proxy), setIngress(ctx, api, "local", plan.LocalVIP))
}

const natPool = "nat"

func createNATPool(ctx context.Context, api objects.Client) error {
	labels := map[string]string{"pool": natPool}
	pool := &v1alpha1.DirectorPool{Name: natPool, Spec: v1alpha1.DirectorPoolSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: labels}, Interface: &v1alpha1.Interface{Name: "eth0"},
		Gateways: []v1alpha1.Gateway{{Address: "10.70.0.1"}, {Address: "fd00:70::1"}}, ConnectionSync: v1alpha1.ConnectionSync{Port: 9000},
		Allow: []v1alpha1.AllowRule{{Addresses: []v1alpha1.AddressRange{plan.VIPs4, plan.VIPs6}, RealServers: []v1alpha1.AddressRange{"10.70.0.0/24", "fd00:70::/64"}}},
	}}
	return errors.Join(api.Create(ctx, pool), api.AddNode(ctx, plan.NATDirector, labels))
}

// createIdleVIPs fills the tables of the directors and of kube-proxy.
func createIdleVIPs(ctx context.Context, api objects.Client, vips int) error {
	idle := plan.IdleVIPs(vips)
	return errors.Join(createVirtualServers(ctx, api, idle...), setIngress(ctx, api, clusterService, append(idle, plan.ClusterVIP)...))
}

func createVirtualServers(ctx context.Context, api objects.Client, numbers ...int) error {
	return harness.WriteEach(ctx, 2*len(numbers), func(ctx context.Context, i int) error {
		return client.IgnoreAlreadyExists(api.Create(ctx, virtualServer(numbers[i/2], plan.Family(i%2))))
	})
}

// virtualServer returns the object of a VIP. One in ten idle VIPs selects a pod.
func virtualServer(number int, f plan.Family) *v1alpha1.VirtualServer {
	vs := harness.VirtualServer(fmt.Sprintf("vs-%d-%d", number, f), plan.VIP(number, f), plan.ServerAddresses(f))
	if number == plan.NATVIP {
		vs = harness.VirtualServer(vs.Name, plan.VIP(number, f), plan.NATAddresses(plan.NATDirector, f))
		vs.Spec.DirectorPoolName, vs.Spec.ForwardingMethod = natPool, v1alpha1.ForwardingMethodNAT
	}
	if number <= plan.NATVIP {
		vs.Spec.Ports = append(vs.Spec.Ports, v1alpha1.Port{Name: "udp", Port: plan.Port, Protocol: v1alpha1.ProtocolUDP})
	}
	nodes := map[int]network.Host{plan.PodVIP: plan.Worker, plan.OwnPodVIP: plan.DirectorWithAgent, plan.StandbyPodVIP: plan.Standby}
	if node, selects := nodes[number%(10*len(nodes))]; selects {
		vs.Spec.RealServers, vs.Spec.ForwardingMethod = nil, v1alpha1.ForwardingMethodNode
		vs.Spec.PodSelector = &metav1.LabelSelector{MatchLabels: podLabels(node)}
	}
	return vs
}

// createService creates a Service for kube-proxy, with the pods of one node as its endpoints.
func createService(ctx context.Context, api objects.Client, name string, policy corev1.ServiceExternalTrafficPolicy, node network.Host) error {
	service := &corev1.Service{ObjectMeta: named(name), Spec: corev1.ServiceSpec{
		Type: corev1.ServiceTypeLoadBalancer, ExternalTrafficPolicy: policy, IPFamilyPolicy: new(corev1.IPFamilyPolicyRequireDualStack),
	}}
	var ports []discoveryv1.EndpointPort
	for portName, protocol := range map[string]corev1.Protocol{"tcp": corev1.ProtocolTCP, "udp": corev1.ProtocolUDP} {
		service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: portName, Protocol: protocol, Port: plan.Port})
		ports = append(ports, discoveryv1.EndpointPort{Name: &portName, Protocol: &protocol, Port: new(int32(plan.Port))})
	}
	err := api.Create(ctx, service)
	for _, f := range plan.Families() {
		slice := &discoveryv1.EndpointSlice{
			ObjectMeta: named(name + "-" + strings.ToLower(f.String())), AddressType: discoveryv1.AddressType(f.String()), Ports: ports,
		}
		for _, pod := range plan.PodAddresses(node, f) {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{Addresses: []string{pod}, NodeName: &node.Name})
		}
		slice.Labels = map[string]string{discoveryv1.LabelServiceName: name}
		err = errors.Join(err, api.Create(ctx, slice))
	}
	return err
}

// setIngress publishes a Service's addresses, as MetalLB would.
func setIngress(ctx context.Context, api objects.Client, name string, numbers ...int) error {
	service := &corev1.Service{ObjectMeta: named(name)}
	patch := client.MergeFrom(service.DeepCopy())
	for _, number := range numbers {
		for _, f := range plan.Families() {
			service.Status.LoadBalancer.Ingress = append(service.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: plan.VIP(number, f).String()})
		}
	}
	return api.Status().Patch(ctx, service, patch)
}
