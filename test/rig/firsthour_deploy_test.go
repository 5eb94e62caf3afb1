//go:build rig

package rig

import (
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// prepareService starts the pod. The Service has an unnamed port, as after kubectl expose.
func prepareService(c *trial) {
	c.node = c.site.worker
	if c.podOn != nil {
		c.node = c.podOn(c)
	}
	pod := c.site.addPod(c.t, c.node, c.server, c.ipv6)
	c.subject = "svc/" + c.server
	c.serverIP = pod.Status.PodIP
	family := corev1.IPv4Protocol
	if c.ipv6 {
		family = corev1.IPv6Protocol
		c.serverIP = pod.Status.PodIPs[1].IP
	}
	protocol := corev1.ProtocolTCP
	if c.traffic == udpFlow {
		protocol = corev1.ProtocolUDP
	}
	c.service = &corev1.Service{
		Namespace: pod.Namespace, Name: c.server, Annotations: map[string]string{v1alpha1.AnnotationAddresses: c.vip},
		Spec: corev1.ServiceSpec{
			Type:       corev1.ServiceTypeLoadBalancer,
			Selector:   pod.Labels,
			IPFamilies: []corev1.IPFamily{family},
			Ports:      []corev1.ServicePort{{Port: 80, Protocol: protocol}},
		},
	}
	c.slice = &discoveryv1.EndpointSlice{
		Namespace: pod.Namespace, Name: c.server, Labels: map[string]string{discoveryv1.LabelServiceName: c.server},
		AddressType: discoveryv1.AddressType(family),
		Ports:       []discoveryv1.EndpointPort{{Port: new(int32(80)), Protocol: &protocol}},
		Endpoints: []discoveryv1.Endpoint{{
			Addresses:  []string{c.serverIP},
			NodeName:   &c.node.Name,
			Conditions: discoveryv1.EndpointConditions{Ready: new(true)},
			TargetRef:  &corev1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
		}},
	}
}

// deploy creates the case's API objects, and waits until the operator has handled them.
func deploy(c *trial) {
	if c.external != "" {
		deployHost(c)
		return
	}
	c.site.Create(c.t, c.slice)
	c.site.Create(c.t, c.service)
	if c.neverReady {
		time.Sleep(5 * time.Second) // A user takes at least as long to type the next command.
		return
	}
	awaitServiceCondition(c, "lvs-operator.io/Ready", metav1.ConditionTrue)
	// Ready does not imply that the router has installed the route.
	if c.site.kind == withBGP && c.service.Annotations[v1alpha1.AnnotationAddresses] == c.vip {
		awaitNextHops(c.t, c.vip, c.site.Directors...)
	}
	if c.works {
		awaitClient(c)
	}
}

func currentService(c *trial) *corev1.Service {
	var service corev1.Service
	rigtest.Must(c.t, c.site.API.Get(c.t.Context(), client.ObjectKeyFromObject(c.service), &service))
	return &service
}

func awaitServiceCondition(c *trial, kind string, status metav1.ConditionStatus) {
	rigtest.Eventually(c.t, time.Minute, func() error {
		if conditions := currentService(c).Status.Conditions; !meta.IsStatusConditionPresentAndEqual(conditions, kind, status) {
			return fmt.Errorf("the Service has the conditions %+v, want %s to be %s", conditions, kind, status)
		}
		return nil
	})
}

func deployHost(c *trial) {
	host := c.spareHost(c.server)
	setup := network.BinDir + "/realserver --state-dir " + network.StateDir(c.server) + " run --once --vip $VIP"
	if c.external == v1alpha1.ForwardingMethodTUN {
		host = host.BehindRouter()
		setup += " --tunnel --tunnel-from 192.168.11.16/29"
	}
	if c.external == v1alpha1.ForwardingMethodNAT {
		host.Setup = nil
		setup = "ip route add default via " + supportGateway
	}
	rigtest.Must(c.t, network.Add(c.t.Context(), host))
	c.subject = "vs/" + c.server
	c.serverIP = host.IP()
	c.sh(c.server, setup)
	rigtest.Respond(c.t, c.server, ":80")
	c.site.Create(c.t, rigtest.Web(c.server, c.vip, func(spec *spec) {
		spec.ForwardingMethod = c.external
		spec.HealthChecks = nil
		spec.RealServers = []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(c.serverIP)}}
	}))
	c.site.AwaitReady(c.t, c.server)
	if c.works {
		awaitClient(c)
	}
}
