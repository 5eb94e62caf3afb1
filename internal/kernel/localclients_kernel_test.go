//go:build kernel

package kernel_test

import (
	"fmt"
	"maps"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest"
	"github.com/lvs-operator/lvs-operator/internal/kernel/kerneltest/netlab"
	"github.com/lvs-operator/lvs-operator/internal/netstate"
)

// routePods gives each node routes to the pods of the others, as a network plugin does.
func (c *cluster) routePods() {
	for from, node := range c.nodes {
		for to := range c.nodes {
			if to == from {
				continue
			}
			for family, pods := range []string{fmt.Sprintf("10.244.%d.0/24", to+1), fmt.Sprintf("fd00:10:244::%d:0/112", to+1)} {
				dst, err := netlink.ParseIPNet(pods)
				if err == nil {
					err = node.Links().RouteAdd(&netlink.Route{Dst: dst, Gw: netip.MustParseAddr(nodeAddresses[to][family]).AsSlice()})
				}
				if err != nil {
					c.t.Fatal(err)
				}
			}
		}
	}
}

// sendOnlyTo gives all nodes but one the weight 0 on both directors.
func (c *cluster) sendOnlyTo(node int) {
	for director, k := range c.kernels {
		state := kerneltest.Parse(c.t, c.services(director))
		for key, destination := range state.Destinations {
			family := map[bool]int{true: 0, false: 1}[key.Addr.Is4()]
			if key.Addr != netstate.DeliveryAddress(netip.MustParseAddr(nodeAddresses[node][family])) {
				destination.Weight = 0
				state.Destinations[key] = destination
			}
		}
		reconcile(c.t, k, state)
	}
}

// change applies a node's default last hop after editing each service.
func (c *cluster) change(node int, pods map[string]int, change func(netstate.ServiceKey, *netstate.Backends)) {
	c.t.Helper()
	hop := lastHop(node, pods)
	for service, backends := range hop.Services {
		change(service, &backends)
		hop.Services[service] = backends
	}
	if err := c.hops[node].Set(c.t.Context(), hop); err != nil {
		c.t.Fatal(err)
	}
	awaitCleanup(c.hops[node])
}

// wantPodOfNode fails unless a client is answered in both families by pods of one node.
func wantPodOfNode(t *testing.T, who string, client *netlab.NS, node int) {
	t.Helper()
	for family, address := range families {
		answer, err := client.Request("tcp", "", address)
		pod, _, _ := strings.Cut(answer, " ")
		if _, desired := podsOf[node][pod]; err != nil || !desired {
			t.Errorf("%s gets %q (%v) over %s, want a pod of node %d", who, answer, err, family, node+1)
		}
	}
}

// The test diverts the clients of the active director, the standby and the worker in turn.
func TestANodesOwnClientsAvoidItsUnreadyPods(t *testing.T) {
	c := newCluster(t)
	c.routePods()
	for i, node := range c.nodes {
		ip4, ip6 := podAddresses(i, 9)
		clients := map[string]*netlab.NS{"a process": node, "a pod": routedPod(t, node, "veth-client", ip4, ip6)}
		open := clients["a pod"].Connect("tcp", vip4+":7")
		open.Echo("hello")
		next, last := (i+1)%len(c.nodes), (i+2)%len(c.nodes)

		// The directors have not seen the change yet.
		c.sendOnlyTo(i)
		c.change(i, podsOf[i], func(service netstate.ServiceKey, b *netstate.Backends) {
			b.Diverted, b.Remote = true, lastHop(next, podsOf[next]).Services[service].Pods
		})
		wantPodOfNode(t, "a client outside", c.client, i)
		for name, client := range clients {
			wantPodOfNode(t, fmt.Sprintf("%s of node %d, with remote pods,", name, i+1), client, next)
		}

		c.sendOnlyTo(last)
		c.change(i, podsOf[i], func(_ netstate.ServiceKey, b *netstate.Backends) { b.Diverted = true })
		for name, client := range clients {
			wantPodOfNode(t, fmt.Sprintf("%s of node %d, without remote pods,", name, i+1), client, last)
		}
		if _, err := open.Try("still there"); err != nil {
			t.Errorf("the open connection of a pod of node %d ended: %v", i+1, err)
		}

		c.deliver(i, podsOf[i])
		for name, client := range clients {
			wantPodOfNode(t, fmt.Sprintf("%s of node %d, once its pods are ready,", name, i+1), client, i)
		}
	}
}

// The servers are bound to their nodes' addresses on the directors' network.
func TestPodsInTheHostNetworkAnswerOnTheirOwnAddressAndPort(t *testing.T) {
	c := newCluster(t)
	clients := map[string]*netlab.NS{"a client outside": c.client}
	maps.Copy(clients, c.pods)
	for i, node := range c.nodes {
		clients[fmt.Sprintf("a process of node %d", i+1)] = node
	}
	for i, node := range c.nodes {
		own := func(service netstate.ServiceKey) netip.Addr {
			return netip.MustParseAddr(nodeAddresses[i][map[bool]int{true: 0, false: 1}[service.Key.Addr.Is4()]])
		}
		for _, addr := range nodeAddresses[i] {
			node.ServeClientAddr(netip.AddrPortFrom(netip.MustParseAddr(addr), 8082).String(), "hosted")
		}
		for _, hop := range c.hops {
			if err := hop.Remove(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		c.change(i, podsOf[i], func(service netstate.ServiceKey, b *netstate.Backends) {
			b.Pods = []netstate.Backend{{Addr: own(service), Port: 8082, Weight: 1}}
		})
		c.sendOnlyTo(i)
		for name, client := range clients {
			for family, address := range families {
				source := ""
				if client == node && family == "IPv6" {
					source = nodeAddresses[i][1] // A director's process must bind an address, see docs/reference/limits.md.
				}
				if answer, err := client.Request("tcp", source, address); err != nil || !strings.HasPrefix(answer, "hosted ") {
					t.Errorf("%s gets %q (%v) over %s from node %d", name, answer, err, family, i+1)
				}
			}
		}
		wantCounts(t, count(t, c.client, "tcp", vip4+":80", 1), map[string]int{"hosted " + client4: 1})
	}
}

// A host on the network simulates a macvlan pod.
func TestAPodWhoseRepliesBypassItsNodeIsMasqueraded(t *testing.T) {
	c := newCluster(t)
	const worker = 2
	c.network.Host("192.0.2.140/24", "2001:db8::140/64").ServeClientAddr("[::]:8080", "macvlan")
	c.sendOnlyTo(worker)
	c.change(worker, podsOf[worker], func(service netstate.ServiceKey, b *netstate.Backends) {
		pod := netip.MustParseAddr(map[bool]string{true: "192.0.2.140", false: "2001:db8::140"}[service.Key.Addr.Is4()])
		b.Pods, b.Masqueraded = []netstate.Backend{{Addr: pod, Port: 8080, Weight: 1}}, []netip.Addr{pod}
	})
	for family, vip := range []string{vip4, vip6} {
		address := netip.AddrPortFrom(netip.MustParseAddr(vip), 80).String()
		wantCounts(t, count(t, c.client, "tcp", address, 2), map[string]int{"macvlan " + nodeAddresses[worker][family]: 2})
	}
}

// The pod keeps running, as after a selector change. A director's guard must keep tracking its
// connections.
func TestOpenConnectionsDrainAfterANodesLastPodLeftTheService(t *testing.T) {
	c := newCluster(t)
	for i := range c.nodes {
		c.sendOnlyTo(i)
		open := c.client.Connect("tcp", vip4+":7")
		open.Echo("hello")
		c.deliver(i, nil)
		if _, err := open.Try("still there"); err != nil {
			t.Errorf("the connection to a pod of node %d ended: %v", i+1, err)
		}
	}
}
