//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// TestService runs all three programs: the manager gives a Service an address, the director
// forwards it to the nodes, and their agents deliver it to the pods.
func TestService(t *testing.T) {
	const vip = "192.168.11.200"
	r := rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{vip}}}
	})
	director, worker := r.AddDirector(t), r.AddNode(t, network.Worker(1), nil)
	worker.Manager.Start(t)
	serveService(t, r, "web", vip, map[string]*rigtest.Node{"web-a": director, "web-b": worker})
	wantAnswers(t, vip+":8000", map[string]int{"web-a": 5, "web-b": 5})
	if got := rigtest.Get(t, network.Far, "http://"+vip+":8000/client"); got != "192.168.12.10" {
		t.Errorf("the pod sees the client %s, want its own address 192.168.12.10", got)
	}
}

// TestServiceWithSourceBasedRoutes has the nodes of "Nodes with two networks" in the manual.
func TestServiceWithSourceBasedRoutes(t *testing.T) {
	const vip = "192.168.11.200"
	r := rigtest.New(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow = []v1alpha1.AllowRule{{Name: "services", Services: v1alpha1.ServicesAutomatic, Addresses: []v1alpha1.AddressRange{vip}}}
	})
	r.SeparateManagement = true
	pods := map[string]*rigtest.Node{"web-a": r.AddDirector(t), "web-b": r.AddDirector(t), "web-c": r.AddNode(t, network.Worker(1), nil)}
	for _, node := range pods {
		ipOn(t, node.Name, "route add 192.168.11.0/24 dev eth0 table 100", "route add default via 192.168.11.1 table 100",
			"rule add pref 100 from "+node.IP()+" table 100", "route delete 192.168.12.0/24")
	}
	pods["web-c"].Manager.Start(t)
	serveService(t, r, "web", vip, pods)
	time.Sleep(10 * time.Second) // Each node gets further probes.
	sum := rigtest.Requests(t, vip+":8000", 30)
	wantNoFailures(t, sum)
	if len(sum.PerServer) != len(pods) {
		t.Errorf("the answers are %v, want some from each pod", sum.PerServer)
	}
	routed := map[string]bool{}
	for range 2 * len(pods) {
		name, _, _ := strings.Cut(rigtest.Get(t, network.Far, "http://"+vip+":8000"), " ")
		routed[name] = true
	}
	if len(routed) != len(pods) {
		t.Errorf("a client behind the router reaches %v, want each pod", routed)
	}
}

// serveService starts pods and the agents of their nodes, creates a Service with port 8000, and waits
// until it is Ready on the VIP.
func serveService(t *testing.T, r *rigtest.Rig, name, vip string, pods map[string]*rigtest.Node) {
	t.Helper()
	labels := map[string]string{"app": name}
	service := &corev1.Service{
		Namespace: "default", Name: name,
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: labels, Ports: []corev1.ServicePort{{Port: 8000, TargetPort: intstr.FromInt32(80)}},
		},
	}
	slice := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: name, Labels: map[string]string{discoveryv1.LabelServiceName: service.Name},
		AddressType: discoveryv1.AddressTypeIPv4, Ports: []discoveryv1.EndpointPort{{Port: new(int32(80))}},
	}
	for podName, node := range pods {
		node.Agent.Start(t)
		pod := node.AddPod(t, podName, map[string]string{"app": name, "name": podName})
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses: []string{pod.Status.PodIP}, NodeName: &node.Name, Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
			TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		})
	}
	r.Create(t, service)
	r.Create(t, slice)

	rigtest.Eventually(t, 2*time.Minute, func() error {
		rigtest.Must(t, r.API.Get(t.Context(), client.ObjectKeyFromObject(service), service))
		if ingress := service.Status.LoadBalancer.Ingress; len(ingress) != 1 || ingress[0].IP != vip {
			return fmt.Errorf("the Service's status is %+v, want the address %s", service.Status, vip)
		}
		return nil
	})
	var servers v1alpha1.VirtualServerList
	rigtest.Must(t, r.API.List(t.Context(), &servers, client.MatchingLabels{v1alpha1.LabelService: name}))
	r.AwaitReady(t, servers.Items[0].Name)
}
