//go:build rig

package rig

import (
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// healthySetups include those that break other load balancers.
var healthySetups = []supportCase{
	{name: "local client", works: true, logsText: true},
	{name: "routed client", works: true, routed: true},
	{name: "source ranges admit the client", works: true, configure: func(c *trial) {
		c.service.Spec.LoadBalancerSourceRanges = []string{c.clientIP + "/32"}
	}},
	{name: "range includes the router", works: true, configure: fromRange("192.168.11.1", "192.168.11.2")},
	{name: "range includes a DHCP host", works: true, configure: fromRange(rigtest.RS1IP, "192.168.11.136")},
	{name: "testing with ping", works: true, stage: func(c *trial) { c.sh(c.desk.Name, "busybox ping -c 1 -W 3 $VIP") }},
	{name: "traffic policy Local", works: true, configure: func(c *trial) {
		c.service.Spec.ExternalTrafficPolicy = corev1.ServiceExternalTrafficPolicyLocal
	}},
	{name: "NetworkPolicy admits only the client", works: true, stage: admitOnlyClient, why: untested, whyOnOneNode: noAlarm},
	{name: "nodes have the exclude label", works: true, exclusive: true, configure: excludeNodes},
	{name: "strict rp_filter", works: true, exclusive: true, routed: true, configure: func(c *trial) {
		for _, node := range c.site.nodes {
			c.change(node.Name, "sysctl -w net.ipv4.conf.all.rp_filter=1", "sysctl -w net.ipv4.conf.all.rp_filter=0")
		}
	}},
	{name: "two interfaces on the LAN", works: true, exclusive: true, stage: addSecondInterface},
}

func admitOnlyClient(c *trial) {
	peer := networkingv1.NetworkPolicyPeer{IPBlock: &networkingv1.IPBlock{CIDR: c.clientIP + "/32"}}
	createPolicy(c, networkingv1.NetworkPolicyIngressRule{From: []networkingv1.NetworkPolicyPeer{peer}})
	c.drop(c.node.Name, "forward", "ip daddr $SERVER ip saddr != $CLIENT")
}

func excludeNodes(c *trial) {
	for _, node := range c.site.nodes {
		node.Label(c.t, corev1.LabelNodeExcludeBalancers, "")
		c.onRevert(func() { node.Unlabel(c.t, corev1.LabelNodeExcludeBalancers) })
	}
}

func addSecondInterface(c *trial) {
	const mac = "52:54:00:00:11:1d"
	node := activeNode(c).Name
	c.change("", "ip link add second master lan up type veth peer name eth3 netns "+node, "ip link delete second")
	ipOn(c.t, node, "address add 192.168.11.29/24 dev eth3 metric 200", "link set eth3 address "+mac+" up")
	awaitOutput(c.t, 10*time.Second, node, "cat /proc/sys/net/ipv4/conf/eth3/arp_ignore", "1", true)
}
