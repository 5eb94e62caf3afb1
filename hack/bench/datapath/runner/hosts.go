package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// trackingRules turn on connection tracking and the NAT hooks, as kube-proxy does on every node.
const trackingRules = `table inet node {
	chain forward { type filter hook forward priority filter; ct state invalid drop; }
	chain services { type nat hook prerouting priority dstnat; }
}`

// addHosts replaces all hosts.
func addHosts(ctx context.Context) error {
	nodes := []network.Host{plan.Keepalived, plan.Director, plan.DirectorWithAgent, plan.Worker, plan.ProxyWorker}
	hosts := append([]network.Host{plan.Client, plan.Server, plan.IPVS, plan.SyncingIPVS, plan.HAProxy, plan.Proxy}, nodes...)
	for i := range hosts {
		hosts[i].Sysctls = []string{
			"net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1", "net.ipv6.ip_nonlocal_bind=1",
			"net.ipv4.conf.all.send_redirects=0", "net.ipv4.conf.eth0.send_redirects=0",
			"net.ipv4.conf.all.arp_ignore=1", "net.ipv4.conf.all.arp_announce=2",
		}
	}
	if err := errors.Join(network.Reset(ctx), network.Add(ctx, hosts...)); err != nil {
		return err
	}
	for _, node := range nodes {
		if _, err := network.Run(ctx, node.Name, trackingRules, "nft", "-f", "-"); err != nil {
			return err
		}
	}
	var toPod []string
	for _, f := range plan.Families() {
		toPod = append(toPod, fmt.Sprintf("route add %s via %s", plan.PodAddress(plan.ProxyWorker, f), plan.Address(plan.ProxyWorker, f)))
	}
	return errors.Join(
		addPod(ctx, plan.Worker), addPod(ctx, plan.DirectorWithAgent), addPod(ctx, plan.Proxy), addPod(ctx, plan.ProxyWorker),
		network.Batch(ctx, "ip", toPod, "-n", plan.Proxy.Name), addLocalRoutes(ctx, plan.Server, hostVIPs(1)))
}

// addPod creates a node's pod behind a veth pair.
func addPod(ctx context.Context, node network.Host) error {
	pod := plan.PodOf(node)
	outside, inside := []string{"link set pod up"}, []string{"link set lo up", "link set eth0 up"}
	for f, gateway := range []string{"10.244.0.1", "fd00:244::1"} {
		address := plan.PodAddress(node, plan.Family(f))
		outside = append(outside, "address add "+gateway+" dev pod", "route add "+address+" dev pod")
		inside = append(inside, "address add "+address+" dev eth0", "route add "+gateway+" dev eth0", "route add default via "+gateway)
	}
	return errors.Join(
		network.Batch(ctx, "ip", []string{"netns add " + pod, "link add pod netns " + node.Name + " type veth peer name eth0 netns " + pod}),
		network.Batch(ctx, "ip", outside, "-n", node.Name), network.Batch(ctx, "ip", inside, "-n", pod))
}

// service is a VIP and the real server of the same family.
type service struct{ vip, server netip.AddrPort }

// hostVIPs returns the table of a load balancer that forwards to plan.Server.
func hostVIPs(vips int) (table []service) {
	// A lookup in IPVS passes the services that were added later, so the VIP with traffic is in the middle.
	idle := plan.IdleVIPs(vips)
	for _, number := range slices.Insert(idle, len(idle)/2, plan.HostVIP) {
		for _, f := range plan.Families() {
			table = append(table, service{netip.AddrPortFrom(plan.VIP(number, f), plan.Port), netip.AddrPortFrom(plan.Address(plan.Server, f), plan.Port)})
		}
	}
	return table
}

// addLocalRoutes makes VIPs local addresses of a host, which does not announce them.
func addLocalRoutes(ctx context.Context, host network.Host, table []service) error {
	commands := make([]string, len(table))
	for i, s := range table {
		commands[i] = fmt.Sprintf("route add local %s dev lo", s.vip.Addr())
	}
	return network.Batch(ctx, "ip", commands, "-n", host.Name)
}

// selectPath routes the client's packets for the path's VIP through its load balancer.
func selectPath(path plan.Path, f plan.Family) error {
	return network.Do(plan.Client.Name, func() error {
		return netlink.RouteReplace(&netlink.Route{Dst: netlink.NewIPNet(plan.VIP(path.VIP, f).AsSlice()), Gw: plan.Address(path.Via, f).AsSlice()})
	})
}
