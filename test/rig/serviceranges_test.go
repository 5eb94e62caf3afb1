//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

var rtpLabels = map[string]string{"app": "rtp"}

func allowServices(spec *v1alpha1.DirectorPoolSpec) {
	spec.Allow[0].Name, spec.Allow[0].Services = "services", v1alpha1.ServicesAutomatic
}

// createRangeService creates a Service with the TCP and UDP ports 61 to 80, on the address 201 of each family.
func createRangeService(t *testing.T, r *rigtest.Rig, pods ...*corev1.Pod) *corev1.Service {
	t.Helper()
	service := &corev1.Service{
		Namespace: "default", Name: "rtp", Annotations: map[string]string{v1alpha1.AnnotationAddresses: "192.168.11.201,fd00:11::201"},
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeLoadBalancer, Selector: rtpLabels, IPFamilyPolicy: new(corev1.IPFamilyPolicyRequireDualStack)},
	}
	var ports []discoveryv1.EndpointPort
	for port := int32(61); port <= 80; port++ {
		for _, protocol := range []corev1.Protocol{corev1.ProtocolTCP, corev1.ProtocolUDP} {
			name := strings.ToLower(fmt.Sprint(protocol, port))
			service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: name, Protocol: protocol, Port: port})
			ports = append(ports, discoveryv1.EndpointPort{Name: &name, Protocol: &protocol, Port: new(port)})
		}
	}
	for i, family := range []discoveryv1.AddressType{discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6} {
		slice := &discoveryv1.EndpointSlice{
			Namespace: "default", Name: fmt.Sprint("rtp-", i), Labels: map[string]string{discoveryv1.LabelServiceName: service.Name},
			AddressType: family, Ports: ports,
		}
		for _, pod := range pods {
			slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
				Addresses: []string{pod.Status.PodIPs[i].IP}, NodeName: &pod.Spec.NodeName,
				TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
			})
		}
		r.Create(t, slice)
	}
	r.Create(t, service)
	return service
}

// The pod is on the director, so its packets pass both the guard and the agent's table.
func TestServiceWithConsecutivePorts(t *testing.T) {
	r := rigtest.New(t, allowServices)
	node := r.AddDirector(t)
	node.Agent.Start(t)
	node.Manager.Start(t)
	pod := node.AddDualStackPod(t, "rtp", rtpLabels)
	rigtest.Respond(t, pod.Name, ":81", "--name", "added")
	awaitReleasedCapabilities(t, r, node)
	service := createRangeService(t, r, pod)
	await := func(host, protocol, port, want string) {
		t.Helper()
		for _, f := range natFamilies {
			rigtest.Eventually(t, rigtest.SlowResponse, func() error {
				if got := replier(t, network.Dial(host), protocol, f.at("201", port)); got != want {
					return fmt.Errorf("%s to %s %s: got %q, want %s", host, protocol, f.at("201", port), got, want)
				}
				return nil
			})
		}
	}
	for _, host := range []string{network.Far, node.Name, pod.Name} {
		await(host, "tcp", "80", pod.Name)
		await(host, "udp", "80", pod.Name)
	}

	open := r.Hold(t, "192.168.11.201:80", 2)
	before := service.DeepCopy()
	service.Spec.Ports = append(service.Spec.Ports, corev1.ServicePort{Name: "added", Port: 81})
	rigtest.Must(t, r.API.Patch(t.Context(), service, client.MergeFrom(before)))
	await(network.Far, "tcp", "81", "added")
	wantAlive(t, "192.168.11.201", open)
	if table := rigtest.Sh(t, node.Name, "ipvsadm -Sn"); strings.Count(table, "-A ") != 4 {
		t.Errorf("want one IPVS service for each family and protocol, got:\n%s", table)
	}
	awaitOutput(t, 0, node.Name, "nft list ruleset", "61-81 : goto", true)
	counted := 0
	for series, value := range node.Agent.Metrics(t) {
		if strings.Contains(series, "connections_total") && strings.Contains(series, `port="61"`) && strings.Contains(series, "UDP") && value >= 3 {
			counted++
		}
	}
	if counted != len(natFamilies) {
		t.Errorf("the agent did not count the UDP flows of each family: %v", node.Agent.Metrics(t))
	}
}
