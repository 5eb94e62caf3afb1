//go:build rig

package rig

import (
	"context"
	"errors"
	"net/netip"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// pathCases trace each way of forwarding, once healthy and once with a fault.
var pathCases = []supportCase{
	{name: "IPv6", ipv6: true, works: true},
	{
		name: "IPv6 and filtered NDP", ipv6: true,
		stage: func(c *trial) {
			c.drop(c.desk.Name, "input", "icmpv6 type { nd-neighbor-advert, nd-neighbor-solicit }")
			c.sh(c.desk.Name, "ip -6 neigh flush dev eth0")
		},
		why: noAlarm, trace: "NotResolved",
	},
	{name: "UDP", traffic: udpFlow, works: true},
	{name: "UDP and a wrong targetPort", traffic: udpFlow, configure: targetClosedPort, why: noAlarm, trace: "NotListening"},
	{name: "routed node", podOn: routedNode, works: true},
	{
		name: "routed node and blocked IPIP", podOn: routedNode, exclusive: true,
		stage: func(c *trial) { c.drop(network.Router, "forward", "ip protocol 4") },
		why:   "TunnelBroken|DroppedByNetwork|" + noAlarm, trace: "DroppedByNetwork", advises: "IPIP|tunnel",
	},
	{name: "DR host", external: v1alpha1.ForwardingMethodDR, works: true},
	{
		name: "DR host without the VIP", external: v1alpha1.ForwardingMethodDR,
		stage: func(c *trial) { c.change(c.server, "ip address flush to $VIP", "ip address replace $VIP dev lo") },
		why:   "VIPMissing", trace: "VIPMissing|ServerSilent",
	},
	{name: "NAT host", external: v1alpha1.ForwardingMethodNAT, routed: true, works: true},
	{
		name: "NAT host with the wrong gateway", external: v1alpha1.ForwardingMethodNAT, routed: true,
		stage: func(c *trial) {
			c.change(c.server, "ip route replace default via 192.168.11.1", "ip route replace default via "+supportGateway)
		},
		why: "NoReply|" + noAlarm, trace: "NoReply|ServerSilent", advises: "gateway",
	},
	{name: "TUN host", external: v1alpha1.ForwardingMethodTUN, works: true},
	{
		name: "TUN host and blocked IPIP", external: v1alpha1.ForwardingMethodTUN,
		stage: func(c *trial) { c.drop(network.Router, "forward", "ip daddr $SERVER ip protocol 4") },
		why:   "TunnelBroken", trace: "TunnelBroken|ServerSilent", advises: "IPIP", repair: revertFault,
	},
	{name: "pod on the active director", podOn: activeNode, works: true},
	{name: "pod on the active director and a firewall", podOn: activeNode, stage: blockPod, why: "DroppedOnNode|" + noAlarm, trace: "DroppedOnNode"},
	{name: "pod on the standby", podOn: standbyNode, works: true},
	{name: "pod on the standby and a firewall", podOn: standbyNode, stage: blockPod, why: "DroppedOnNode", trace: "DroppedOnNode"},
	{name: "masqueraded client", routed: true, configure: masqueradeClient, works: true, mentions: `192\.168\.11\.1\b`},
	{
		name: "masqueraded client and lost replies", routed: true, configure: masqueradeClient,
		stage: func(c *trial) { c.drop(network.Router, "forward", "ip saddr $VIP") },
		why:   "HandshakesStall|" + noAlarm, trace: "AnswersLost",
	},
	{name: "flood", exclusive: true, routed: true, works: true, stage: traceDuringFlood},
}

var flowCacheCases = []supportCase{
	{name: "download", traffic: largeDownload, works: true, stage: awaitCacheHits},
	{name: "UDP", traffic: udpFlow, works: true, stage: awaitCacheHits},
	{
		name: "MTU black hole", routed: true, traffic: largeDownload,
		stage: func(c *trial) {
			awaitCacheHits(c)
			dropLargeReplies(c)
		},
		why: noAlarm, trace: "PacketsTooLarge",
	},
	{name: "UDP and a firewall", traffic: udpFlow, stage: blockPod, why: noAlarm, trace: "DroppedOnNode", inconclusive: true},
}

// masqueradeClient also changes the client's ports, as pfSense does. It outlasts a revert.
func masqueradeClient(c *trial) {
	addTable(c.t, network.Router, c.server, c.expand("type nat hook postrouting priority srcnat; ip saddr $CLIENT masquerade random"))
}

func awaitCacheHits(c *trial) {
	rigtest.Eventually(c.t, time.Minute, func() error {
		err := tryClient(c)
		for series, hits := range activeNode(c).Director.Metrics(c.t) {
			if strings.HasPrefix(series, "lvs_virtualserver_cached_packets_total") && strings.Contains(series, c.server) && hits > 0 {
				return err
			}
		}
		return errors.Join(err, errors.New("the flow cache has no hits"))
	})
}

// traceDuringFlood sends SYNs from many addresses, all of which pass the filter of a trace without --from.
func traceDuringFlood(c *trial) {
	const burst, interval = 500, 50 * time.Millisecond
	c.change(c.node.Name, "ip route add blackhole 198.18.0.0/16", "ip route delete 198.18.0.0/16")
	c.site.wantStableRoles(c.t, func() {
		ctx, cancel := context.WithCancel(c.t.Context())
		var sender sync.WaitGroup
		defer sender.Wait()
		defer cancel()
		sender.Go(func() {
			began := time.Now()
			sent := 0
			for ; ctx.Err() == nil; sent += burst {
				flood(c.t, unix.IPPROTO_TCP, netip.MustParseAddrPort(rigtest.HTTP(c.vip)), burst)
				time.Sleep(interval)
			}
			c.t.Logf("sent %d SYNs in %s", sent, time.Since(began))
		})
		// Together, the traces outlast the timeout of the heartbeats.
		for range 3 {
			wantTrace(c)
		}
	})
}
