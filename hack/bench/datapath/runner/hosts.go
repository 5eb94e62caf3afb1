package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"github.com/vishvananda/netlink"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
)

// trackingRules turn on connection tracking and the NAT hooks, and do nothing else.
const trackingRules = `table inet node {
	chain forward { type filter hook forward priority filter; ct state invalid drop; }
	chain services { type nat hook prerouting priority dstnat; }
}`

// nodes have trackingRules at first, and later the rules of kube-proxy.
var nodes = []network.Host{plan.Keepalived, plan.Director, plan.DirectorWithAgent, plan.Standby, plan.NATDirector, plan.Worker, plan.ProxyWorker}

// addHosts replaces all hosts.
func addHosts(ctx context.Context) error {
	hosts := append([]network.Host{plan.Client, plan.Server, plan.IPVS, plan.SyncingIPVS, plan.NATIPVS, plan.HAProxy, plan.Proxy}, nodes...)
	hosts = slices.AppendSeq(hosts, maps.Values(plan.NATServers))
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
	var toPod, second []string
	served := hostVIPs(1)
	for _, f := range plan.Families() {
		for _, path := range plan.RangePaths() {
			served = append(served, service{vip: netip.AddrPortFrom(plan.VIP(path.VIP, f), plan.Port)})
		}
		second = append(second, fmt.Sprintf("address add %s dev eth0", plan.ServerAddresses(f)[1]))
		for _, pod := range plan.PodAddresses(plan.ProxyWorker, f) {
			toPod = append(toPod, fmt.Sprintf("route add %s via %s", pod, plan.Address(plan.ProxyWorker, f)))
		}
	}
	return errors.Join(
		loadRules(ctx, trackingRules), addPod(ctx, plan.Worker), addPod(ctx, plan.DirectorWithAgent), addPod(ctx, plan.Standby),
		addPod(ctx, plan.Proxy), addPod(ctx, plan.ProxyWorker),
		network.Batch(ctx, "ip", toPod, "-n", plan.Proxy.Name), network.Batch(ctx, "ip", second, "-n", plan.Server.Name),
		addLocalRoutes(ctx, plan.Server, served))
}

func loadRules(ctx context.Context, rules string) error {
	for _, node := range nodes {
		if _, err := network.Run(ctx, node.Name, rules, "nft", "-f", "-"); err != nil {
			return err
		}
	}
	return nil
}

// addPod creates a node's pod behind a veth pair.
func addPod(ctx context.Context, node network.Host) error {
	pod := plan.PodOf(node)
	outside, inside := []string{"link set pod up"}, []string{"link set lo up", "link set eth0 up"}
	for f, gateway := range []string{"10.244.0.1", "fd00:244::1"} {
		outside = append(outside, "address add "+gateway+" dev pod")
		for _, address := range plan.PodAddresses(node, plan.Family(f)) {
			outside, inside = append(outside, "route add "+address+" dev pod"), append(inside, "address add "+address+" dev eth0")
		}
		inside = append(inside, "route add "+gateway+" dev eth0", "route add default via "+gateway)
	}
	return errors.Join(
		network.Batch(ctx, "ip", []string{"netns add " + pod, "link add pod netns " + node.Name + " type veth peer name eth0 netns " + pod}),
		network.Batch(ctx, "ip", outside, "-n", node.Name), network.Batch(ctx, "ip", inside, "-n", pod))
}

// service is a VIP with its real servers.
type service struct {
	vip     netip.AddrPort
	servers []netip.Addr
}

// hostVIPs returns the table of a load balancer that forwards to plan.Server.
func hostVIPs(vips int) (table []service) {
	// A lookup in IPVS passes the services that were added later, so the VIP with traffic is in the middle.
	idle := plan.IdleVIPs(vips)
	for _, number := range slices.Insert(idle, len(idle)/2, plan.HostVIP) {
		for _, f := range plan.Families() {
			table = append(table, service{netip.AddrPortFrom(plan.VIP(number, f), plan.Port), plan.ServerAddresses(f)})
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
func selectPath(path plan.Path, f plan.Family) error { return selectPathFrom(plan.Client, path, f) }

func selectPathFrom(client network.Host, path plan.Path, f plan.Family) error {
	return network.Do(client.Name, func() error {
		return netlink.RouteReplace(&netlink.Route{Dst: netlink.NewIPNet(plan.VIP(path.VIP, f).AsSlice()), Gw: plan.Address(path.Via, f).AsSlice()})
	})
}
