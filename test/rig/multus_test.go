//go:build rig

package rig

import (
	"fmt"
	"net"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// multusService is a dual-stack Service whose only pod gets a macvlan interface on the LAN.
type multusService struct {
	node    *rigtest.Node
	pod     *corev1.Pod
	service *corev1.Service
	// vips and secondary have an address of each family.
	vips, secondary []string
}

func newMultusService(t *testing.T, r *rigtest.Rig, node *rigtest.Node, n int, method v1alpha1.ForwardingMethod) multusService {
	t.Helper()
	name := fmt.Sprint("home-", n)
	onLAN := func(n int) []string { return []string{fmt.Sprint("192.168.11.", n), fmt.Sprint("fd00:11::", n)} }
	s := multusService{node: node, pod: node.AddDualStackPod(t, name, map[string]string{"app": name}), vips: onLAN(200 + n), secondary: onLAN(70 + n)}
	s.service = &corev1.Service{
		Namespace: "default", Name: name, Annotations: map[string]string{v1alpha1.AnnotationAddresses: strings.Join(s.vips, ",")},
		Spec: corev1.ServiceSpec{
			Type: corev1.ServiceTypeLoadBalancer, Selector: s.pod.Labels, Ports: []corev1.ServicePort{{Port: 80}},
			IPFamilyPolicy: new(corev1.IPFamilyPolicyRequireDualStack),
		},
	}
	if method != "" {
		s.service.Annotations[v1alpha1.AnnotationForwardingMethod] = string(method)
	}
	for i, family := range []discoveryv1.AddressType{discoveryv1.AddressTypeIPv4, discoveryv1.AddressTypeIPv6} {
		r.Create(t, &discoveryv1.EndpointSlice{
			Namespace: "default", Name: fmt.Sprint(name, "-", i), Labels: map[string]string{discoveryv1.LabelServiceName: name},
			AddressType: family, Ports: []discoveryv1.EndpointPort{{Port: new(int32(80))}},
			Endpoints: []discoveryv1.Endpoint{{
				Addresses: []string{s.pod.Status.PodIPs[i].IP}, NodeName: &node.Name,
				TargetRef: &corev1.ObjectReference{Kind: "Pod", Namespace: "default", Name: name, UID: s.pod.UID},
			}},
		})
	}
	r.Create(t, s.service)
	return s
}

// attach adds the interface, and then the annotation.
func (s multusService) attach(t *testing.T, r *rigtest.Rig) {
	t.Helper()
	rigtest.Sh(t, s.node.Name, "ip link add net1 link eth0 netns "+s.pod.Name+" type macvlan mode bridge")
	rigtest.Sh(t, s.pod.Name, fmt.Sprintf("ip link set net1 up && ip address add %s/24 dev net1 && ip address add %s/64 dev net1 nodad",
		s.secondary[0], s.secondary[1]))
	status := fmt.Sprintf(`[{"ips": [%q], "default": true}, {"interface": "net1", "ips": [%q, %q]}]`, s.pod.Status.PodIP, s.secondary[0], s.secondary[1])
	r.Patch(t, s.pod, fmt.Sprintf(`{"metadata": {"annotations": {"k8s.v1.cni.cncf.io/network-status": %q}}}`, status))
}

// await waits until a host is served in both families. If seenAs has addresses, the pod must see those.
func (s multusService) await(t *testing.T, host string, seenAs ...string) {
	t.Helper()
	for i, vip := range s.vips {
		rigtest.Eventually(t, rigtest.SlowResponse, func() error {
			got, err := network.Run(t.Context(), host, "", "curl", "-sSf", "--max-time", "2", "http://"+net.JoinHostPort(vip, "80")+"/client")
			if err == nil && len(seenAs) > 0 && strings.TrimSpace(got) != seenAs[i] {
				err = fmt.Errorf("the pod sees %q, want %s", got, seenAs[i])
			}
			if err != nil {
				return fmt.Errorf("from %s to %s: %w", host, vip, err)
			}
			return nil
		})
	}
}

func TestPodsWithASecondInterfaceOnTheLAN(t *testing.T) {
	rigtest.Long(t)
	r := rigtest.New(t, allowServices)
	director, worker := r.AddDirector(t), r.AddNode(t, network.Worker(1), nil)
	director.Agent.Start(t)
	worker.Agent.Start(t)
	worker.Manager.Start(t)
	onLAN, far := []string{"192.168.11.10", "fd00:11::10"}, []string{"192.168.12.10", "fd00:12::10"}
	services := []multusService{newMultusService(t, r, director, 1, ""), newMultusService(t, r, worker, 2, v1alpha1.ForwardingMethodNode)}
	for _, s := range services {
		s.await(t, network.Client, onLAN...)
		s.attach(t, r)
		for _, host := range []string{network.Client, director.Name, worker.Name} {
			s.await(t, host)
		}
		s.await(t, network.Far, far...)
	}

	// With the policy Local, a pod routes its replies itself.
	s := services[1]
	rigtest.Sh(t, s.pod.Name, "ip route del 192.168.11.0/24 dev net1 && ip route del fd00:11::/64 dev net1")
	r.Patch(t, s.service, `{"spec": {"externalTrafficPolicy": "Local"}}`)
	s.await(t, network.Client, onLAN...)
}
