//go:build rig

package rig

import (
	"fmt"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// serviceFaults leave a port without servers.
var serviceFaults = []supportCase{
	{
		name: "selector typo", neverReady: true,
		configure: func(c *trial) {
			c.repair = restoring(c)
			c.service.Spec.Selector = map[string]string{"app": "wbe"}
			c.slice.Endpoints = nil
			c.slice.Ports = nil
		},
		why: "NoRealServers", mentions: "selector",
	},
	{
		name: "wrong targetPort name", neverReady: true,
		configure: func(c *trial) {
			c.repair = restoring(c)
			c.service.Spec.Ports[0].TargetPort = intstr.FromString("htpp")
			c.slice.Ports = nil
		},
		why: `\w*Port\w*`, mentions: "htpp",
	},
	{
		name: "nodePort on the VIP",
		stage: func(c *trial) {
			c.port = c.service.Spec.Ports[0].NodePort
			c.subject = fmt.Sprint(c.vip, ":", c.port)
			c.onRevert(func() { c.port = 80 })
		},
		why: "PortNotExposed", mentions: `(?i)use port 80\b`,
	},
}

// podFaults lie between a node and the application.
var podFaults = []supportCase{
	{name: "wrong targetPort", configure: targetClosedPort, why: "PodNotListening", trace: "NotListening", advises: "targetPort"},
	{
		name: "bound to localhost",
		configure: func(c *trial) {
			targetClosedPort(c)
			listener, err := network.Listen(c.t.Context(), c.server, "127.0.0.1:8080")
			rigtest.Must(c.t, err)
			c.onRevert(func() { _ = listener.Close() })
			c.repair = func(c *trial, _ string) {
				c.revert()
				rigtest.Respond(c.t, c.server, ":8080")
			}
		},
		why: "PodNotListening", trace: "NotListening", mentions: "127.0.0.1",
	},
	{
		name: "NetworkPolicy denies all",
		stage: func(c *trial) {
			createPolicy(c)
			blockPod(c)
		},
		why: "DroppedOnNode", whyOnOneNode: "DroppedOnNode|" + noAlarm, trace: "DroppedOnNode", advises: "NetworkPolic",
	},
	{
		name: "forward firewall", stage: blockPod,
		why: "DroppedOnNode", whyOnOneNode: "DroppedOnNode|" + noAlarm, trace: "DroppedOnNode", advises: "firewall",
	},
}

// restoring returns a repair that restores the present selector, target port and endpoints.
func restoring(c *trial) func(*trial, string) {
	slice := c.slice.DeepCopy()
	patch := fmt.Sprintf(`{"spec":{"selector":{"app":%q},"ports":[{"port":80,"protocol":%q}]}}`, c.server, *slice.Ports[0].Protocol)
	return func(c *trial, _ string) {
		c.site.Patch(c.t, c.service, patch)
		rigtest.Must(c.t, c.site.API.Update(c.t.Context(), slice))
	}
}

func targetClosedPort(c *trial) {
	c.repair = restoring(c)
	c.service.Spec.Ports[0].TargetPort = intstr.FromInt32(8080)
	c.slice.Ports[0].Port = new(int32(8080))
}

func blockPod(c *trial) { c.drop(c.node.Name, "forward", "ip daddr $SERVER") }

// createPolicy creates only the object, because the rig has no network plugin to enforce it.
func createPolicy(c *trial, rules ...networkingv1.NetworkPolicyIngressRule) {
	c.site.Create(c.t, &networkingv1.NetworkPolicy{
		Namespace: c.service.Namespace, Name: c.server,
		Spec: networkingv1.NetworkPolicySpec{PodSelector: metav1.LabelSelector{MatchLabels: c.service.Spec.Selector}, Ingress: rules},
	})
}
