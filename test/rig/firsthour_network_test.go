//go:build rig

package rig

import (
	"cmp"
	"fmt"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// lanFaults keep clients from resolving the VIP to the active director.
var lanFaults = []supportCase{
	{
		name: "another host takes the VIP", stage: addRival,
		why: "AddressConflict", trace: "AnsweredByOtherHost",
		repair: func(c *trial, command string) {
			applyFix(c, command)
			c.sh(c.desk.Name, "ip neigh delete $VIP dev eth0")
		},
	},
	{
		name: "ARP inspection", exclusive: true,
		stage: func(c *trial) { c.dropInSwitch("iifname " + activeNode(c).SwitchPort() + " arp saddr ip $VIP") },
		why:   "NotResolved", whyOnOneNode: noAlarm, trace: "NotResolved",
	},
	{
		name: "Wi-Fi drops ARP requests", exclusive: true,
		stage: func(c *trial) {
			port := activeNode(c).SwitchPort()
			c.dropInSwitch("oifname " + port + " arp daddr ip $VIP")
			// The fault shows only after the first announcements.
			c.dropInSwitch("iifname " + port + " ether daddr ff:ff:ff:ff:ff:ff arp saddr ip $VIP")
		},
		why: "NotResolved", whyOnOneNode: noAlarm, trace: "NotResolved|NothingArrived", advises: "Wi-Fi",
	},
}

// routerFaults affect only clients behind a router.
var routerFaults = []supportCase{
	{
		name: "router blocks", routed: true,
		stage: func(c *trial) { c.drop(network.Router, "forward", "ip daddr $VIP") },
		why:   noAlarm, trace: "NothingArrived",
	},
	{
		name: "asymmetric route", routed: true,
		stage: func(c *trial) {
			c.change(c.node.Name, "ip route add $CLIENT via "+network.GuestIP+" metric 100", "ip route flush $CLIENT")
		},
		why: "NoReturnRoute|" + noAlarm, trace: "AsymmetricRoute", mentions: "eth1",
	},
	{
		name: "MTU black hole", routed: true, traffic: largeDownload, stage: dropLargeReplies,
		why: noAlarm, trace: "PacketsTooLarge", advises: "MTU",
	},
}

// filterFaults treat nodes differently from clients. The last case leaves kube-proxy's rules behind.
var filterFaults = []supportCase{
	{
		name: "input firewall trusts only nodes", exclusive: true,
		stage: func(c *trial) {
			for _, node := range c.site.Directors {
				c.addChain(node.Name, "inet", "type filter hook input priority 0; policy drop; ct state established,related accept; "+
					`iifname != "eth0" accept; meta l4proto ipv6-icmp accept; ip saddr { 192.168.11.1, 192.168.11.16/28 } accept`)
			}
		},
		// Without a client's address, why cannot know whether the firewall is intended.
		why: "DroppedBeforeIPVS|" + noAlarm, trace: "DroppedOnDirector|DroppedBeforeIPVS", advises: "nft insert rule",
	},
	{
		name: "anti-spoofing filter", skip: []siteKind{oneNode}, logsText: true,
		stage: func(c *trial) { filterSources(c, "ip daddr $VIP") },
		why:   "DroppedByNetwork", trace: "DroppedByNetwork", repair: revertFault,
	},
	{
		name: "anti-spoofing filter and ClusterProxy", skip: []siteKind{oneNode}, exclusive: true, configure: startKubeProxies,
		stage: func(c *trial) { filterSources(c, "") },
		why:   "DroppedByNetwork", trace: "DroppedByNetwork", mentions: "ClusterProxy", repair: delegateToKubeProxy,
	},
}

var bgpCases = []supportCase{
	{name: "healthy", works: true},
	{name: "range on the LAN", works: true, configure: requesting("192.168.11.200")},
	{
		name: "import policy rejects the route", configure: requesting("203.0.113.200"),
		why: noAlarm, trace: "NothingArrived", advises: "import policy", repair: requestFreeAddress,
	},
	{
		name: "wrong ASN", exclusive: true,
		stage: func(c *trial) {
			c.site.PatchPool(c.t, `{"spec":{"bgp":{"localASN":64999}}}`)
			c.onRevert(func() { c.site.PatchPool(c.t, `{"spec":{"bgp":{"localASN":64513}}}`) })
			for _, node := range c.site.Directors {
				awaitPeer(c.t, node, "router", "(?i)bad peer as")
			}
		},
		why: "NoBGPSession", mentions: "(?i)bad peer as",
	},
}

// addRival gives the VIP to another host. A static entry makes that host win the client's ARP requests.
func addRival(c *trial) {
	rival := c.spareHost("rival")
	rigtest.Must(c.t, network.Add(c.t.Context(), rival))
	c.change(rival.Name, "ip address add $VIP/24 dev eth0", "ip address flush to $VIP")
	c.sh(c.desk.Name, "ip neigh replace $VIP dev eth0 lladdr "+rival.MAC)
	c.mentions = rival.MAC
}

func dropLargeReplies(c *trial) {
	c.drop(network.Router, "forward", "ip saddr $VIP meta length > 1400")
}

// filterSources lets each node send the matching packets only from its own address, its pods and the VIP.
func filterSources(c *trial, match string) {
	for _, node := range c.site.nodes {
		c.dropInSwitch(fmt.Sprintf("iifname %s %s ip saddr != { %s, 10.244.%s.0/24, $VIP }", node.SwitchPort(), match, node.IP(), hostPart(node)))
	}
}

func startKubeProxies(c *trial) {
	for _, node := range c.site.Directors {
		c.sh(node.Name, "ip route add $SERVER via "+c.node.IP()+" && nft delete table inet kube-proxy")
		rigtest.Start(c.t, node.Name, network.BinDir+"/kube-proxy", "--kubeconfig", network.Kubeconfig("admin"), "--hostname-override", node.Name,
			"--proxy-mode=iptables", "--cluster-cidr=10.244.0.0/16", "--conntrack-max-per-core=0")
	}
	for _, node := range c.site.Directors {
		awaitOutput(c.t, time.Minute, node.Name, "iptables -t nat -S", "KUBE-SERVICES", true)
	}
}

// delegateToKubeProxy leaves the filter in place. The delegated Service must raise no alarm.
func delegateToKubeProxy(c *trial, command string) {
	applyFix(c, cmp.Or(command, "kubectl annotate service "+c.server+" "+v1alpha1.AnnotationForwardingMethod+"=ClusterProxy"))
	awaitClient(c)
	c.supportCase = supportCase{works: true}
	wantTrace(c)
}
