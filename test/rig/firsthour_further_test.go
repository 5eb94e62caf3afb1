//go:build rig

package rig

import (
	"fmt"

	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// furtherFaults come from support threads of other projects.
var furtherFaults = []supportCase{
	{
		// https://github.com/passteque/gluetun/issues/2171
		name: "VPN sidecar takes the replies", routed: true,
		stage: func(c *trial) { routeIntoVPN(c, c.server, "192.168.12.0/24") },
		why:   noAlarm, trace: "ServerSilent", advises: "rout",
	},
	{
		// https://github.com/tailscale/tailscale/issues/15055
		name:  "VPN on the client takes the requests",
		stage: func(c *trial) { routeIntoVPN(c, c.desk.Name, "192.168.11.0/24") },
		why:   noAlarm, trace: "NothingArrived", mentions: "VPN|vpn0",
	},
	{
		// https://github.com/rcbops/chef-cookbooks/issues/659
		name: "router keeps a stale ARP entry", routed: true,
		stage: func(c *trial) {
			c.change(network.Router, "ip neigh replace $VIP dev eth0 lladdr 52:54:00:11:00:fe", "ip neigh delete $VIP dev eth0")
		},
		why: noAlarm, trace: "NothingArrived|NotResolved", advises: "ARP",
	},
	{
		// https://github.com/metallb/metallb/issues/1684
		name: "VIP is the broadcast address", neverReady: true, configure: fromRange("192.168.11.255"),
		why: "RangeExhausted|AddressReserved|AddressNotAllowed", mentions: "broadcast", repair: requestFreeAddress,
	},
	{
		// https://github.com/kubernetes/kubernetes/issues/72522
		name: "hostPort with the same number", exclusive: true, stage: addHostPort, works: true,
	},
	{
		// https://github.com/tailscale/tailscale/issues/1164
		name:  "VPN on the node takes the replies",
		stage: func(c *trial) { routeIntoVPN(c, c.node.Name, "$CLIENT") },
		why:   "HandshakesStall|" + noAlarm, trace: "AsymmetricRoute", mentions: "vpn0",
	},
}

// routeIntoVPN adds a routing table that precedes the main one, as Tailscale and wg-quick do.
func routeIntoVPN(c *trial, host, destination string) {
	address := fmt.Sprint("100.64.0.", c.index)
	c.change(host,
		"ip link add vpn0 up type dummy && ip address add "+address+" dev vpn0 && "+
			"ip route add "+destination+" dev vpn0 table 52 && ip rule add pref 5270 table 52",
		"ip rule delete pref 5270 && ip link delete vpn0")
}

// addHostPort adds the rule of the CNI plugin portmap for an ingress controller on the active director.
func addHostPort(c *trial) {
	node := activeNode(c)
	pod := c.site.addPod(c.t, node, "ingress", false)
	c.addChain(node.Name, "ip", "type nat hook prerouting priority dstnat; fib daddr type local tcp dport 80 dnat to "+pod.Status.PodIP)
}
