package main

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/ipvs"

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// readyTimeout is in the guest's time, which passes several times slower while the guest is busy.
const readyTimeout = 2 * time.Minute

// settleTime lets directors and agents add the rules that only observe traffic.
const settleTime = 8 * time.Second

// cacheDelay is how long an agent may take to cache a new VirtualServer without pods.
const cacheDelay = 12 * time.Second

// up programs the load balancers of the paths, except kube-proxy. It then stops all their processes except HAProxy,
// because only the kernel forwards.
func up(ctx context.Context, vips int, paths []plan.Path) error {
	if err := errors.Join(prioritizePackets(), addHosts(ctx)); err != nil {
		return err
	}
	for _, balancer := range []struct {
		hosts []network.Host
		start func(ctx context.Context, vips int) error
	}{
		{append(plan.Directors(), plan.Worker), startOperator},
		{[]network.Host{plan.Keepalived}, startKeepalived},
		{[]network.Host{plan.IPVS, plan.SyncingIPVS}, startIPVS},
		{[]network.Host{plan.NATDirector, plan.NATIPVS}, startNAT},
		{[]network.Host{plan.HAProxy}, startHAProxy},
	} {
		own := slices.DeleteFunc(slices.Clone(paths), func(p plan.Path) bool {
			return !slices.ContainsFunc(balancer.hosts, func(h network.Host) bool { return h.Name == p.Via.Name })
		})
		if len(own) == 0 {
			continue
		}
		if err := errors.Join(startAgents(balancer.hosts, own[0].Cached), balancer.start(ctx, vips)); err != nil {
			return err
		}
		if own[0].Cached {
			time.Sleep(cacheDelay)
			if _, err := network.Run(ctx, own[0].Via.Name, "", "sh", "-c", "tc filter show dev eth0 ingress | grep lvs-operator"); err != nil {
				return fmt.Errorf("the flow cache is not attached: %w", err)
			}
		}
		if err := errors.Join(awaitPaths(ctx, own), stopControlPlane(balancer.hosts)); err != nil {
			return err
		}
	}
	return nil
}

func awaitPaths(ctx context.Context, paths []plan.Path) error {
	return programs.Poll(ctx, 200*time.Millisecond, readyTimeout, func(context.Context) error {
		for _, path := range paths {
			for _, f := range plan.Families() {
				if _, err := sample(path, plan.Connection, f, 1); err != nil {
					return err
				}
			}
		}
		return nil
	})
}

func stopControlPlane(hosts []network.Host) (errs error) {
	for _, host := range hosts {
		pids, err := network.Processes(host.Name)
		if host.Name == plan.HAProxy.Name && len(pids) == 1 {
			return setRealTime(pids[0], 1)
		}
		errs = errors.Join(errs, err, network.Signal(pids, syscall.SIGSTOP))
	}
	return errs
}

// awaitServices waits until a host has at least count IPVS services.
func awaitServices(ctx context.Context, host network.Host, count int) error {
	// ipvsadm loads the module, without which the library could not be used again.
	_, loadErr := network.Run(ctx, host.Name, "", "ipvsadm", "-L", "--timeout")
	table, err := ipvs.New(network.Path(host.Name))
	if err := errors.Join(loadErr, err); err != nil {
		return err
	}
	defer table.Close()
	return programs.Poll(ctx, time.Second, readyTimeout, func(context.Context) error {
		services, err := table.GetServices()
		if err == nil && len(services) < count {
			err = fmt.Errorf("%s has %d services, want %d", host.Name, len(services), count)
		}
		return err
	})
}

func awaitSyncDaemons(ctx context.Context, host network.Host) error {
	return programs.Poll(ctx, time.Second, readyTimeout, func(ctx context.Context) error {
		out, err := network.Run(ctx, host.Name, "", "ipvsadm", "-L", "--daemon")
		if err == nil && strings.Count(out, "sync daemon") < 2 {
			err = fmt.Errorf("%s does not run both sync daemons", host.Name)
		}
		return err
	})
}

func start(host network.Host, command ...string) error {
	_, err := network.Start(host.Name, host.Name, command...)
	return err
}

// startAgents starts the agents of the nodes with pods, and with the flow cache those of all directors too.
func startAgents(hosts []network.Host, cached bool) (err error) {
	needed := map[string]bool{
		plan.Worker.Name: true, plan.DirectorWithAgent.Name: true, plan.Standby.Name: true,
		plan.Director.Name: cached, plan.NATDirector.Name: cached,
	}
	var flags []string
	if cached {
		flags = []string{"--flow-cache"}
	}
	for _, host := range hosts {
		if needed[host.Name] {
			err = errors.Join(err, start(host, network.AgentCommand(host.Name, flags...)...))
		}
	}
	return err
}

func startOperator(ctx context.Context, vips int) error {
	directors := plan.Directors()
	var err error
	for _, host := range directors {
		err = errors.Join(err, start(host, programs.DirectorCommand(host.Name)...))
	}
	// Each family has the idle VIPs, and four VIPs with two protocols.
	services := 2 * (len(plan.IdleVIPs(vips)) + 8)
	for _, host := range directors {
		if err == nil {
			err = errors.Join(awaitServices(ctx, host, services), awaitSyncDaemons(ctx, host))
		}
	}
	return errors.Join(err, waiting.For(ctx, settleTime))
}

// joinCluster runs kube-proxy until it has written its rules, and copies them to the other nodes.
func joinCluster(ctx context.Context) error {
	err := start(plan.Proxy, network.BinDir+"/kube-proxy", "--proxy-mode=nftables", "--kubeconfig="+network.Kubeconfig("admin"),
		"--hostname-override="+plan.Proxy.Name, "--cluster-cidr="+plan.Pods4+","+plan.Pods6, "--conntrack-max-per-core=0")
	if err != nil {
		return err
	}
	own := slices.DeleteFunc(plan.Paths(), func(p plan.Path) bool { return p.Via.Name != plan.Proxy.Name })
	if err := errors.Join(awaitPaths(ctx, own), stopControlPlane([]network.Host{plan.Proxy})); err != nil {
		return err
	}
	rules, err := network.Run(ctx, plan.Proxy.Name, "", "nft", "list", "ruleset")
	return errors.Join(err, loadRules(ctx, "delete table inet node\n"+rules))
}

// protocols returns the protocols of a service. Idle VIPs have only TCP.
func (s service) protocols() []string {
	if s.vip.Addr() == plan.VIP(plan.HostVIP, plan.IPv4) || s.vip.Addr() == plan.VIP(plan.HostVIP, plan.IPv6) {
		return []string{"tcp", "udp"}
	}
	return []string{"tcp"}
}

func startKeepalived(ctx context.Context, vips int) error {
	var config []string
	for _, s := range hostVIPs(vips) {
		for _, protocol := range s.protocols() {
			config = append(config, fmt.Sprintf("virtual_server %s %d {\nlb_algo wrr\nlb_kind DR\nprotocol %s\nreal_server %s %[2]d {\n}\nreal_server %[5]s %[2]d {\n}\n}\n",
				s.vip.Addr(), plan.Port, strings.ToUpper(protocol), s.servers[0], s.servers[1]))
		}
	}
	command, err := programs.KeepalivedCommand(plan.Keepalived.Name, strings.Join(config, ""))
	if err := errors.Join(err, addLocalRoutes(ctx, plan.Keepalived, hostVIPs(vips)), start(plan.Keepalived, command...)); err != nil {
		return err
	}
	return awaitServices(ctx, plan.Keepalived, len(config))
}

func startIPVS(ctx context.Context, vips int) error {
	var table strings.Builder
	for _, s := range hostVIPs(vips) {
		for _, protocol := range s.protocols() {
			fmt.Fprintf(&table, "-A --%s-service %s -s wrr\n", protocol, s.vip)
			for _, server := range s.servers {
				fmt.Fprintf(&table, "-a --%s-service %s -r %s -g\n", protocol, s.vip, netip.AddrPortFrom(server, plan.Port))
			}
		}
	}
	for _, host := range []network.Host{plan.IPVS, plan.SyncingIPVS} {
		_, err := network.Run(ctx, host.Name, table.String(), "ipvsadm", "-R")
		if err := errors.Join(err, addLocalRoutes(ctx, host, hostVIPs(vips))); err != nil {
			return err
		}
	}
	// The port keeps the directors from receiving.
	_, err := network.Run(ctx, plan.SyncingIPVS.Name, "", "ipvsadm", "--start-daemon", "master", "--mcast-interface", "eth0", "--mcast-port", "9999")
	return errors.Join(err, programs.SetSyncThresholds(plan.SyncingIPVS.Name))
}

func startNAT(ctx context.Context, _ int) error {
	var table strings.Builder
	var vips []service
	for _, f := range plan.Families() {
		vip := netip.AddrPortFrom(plan.VIP(plan.NATVIP, f), plan.Port)
		vips = append(vips, service{vip: vip})
		fmt.Fprintf(&table, "-A -t %s -s wrr\n-A -u %[1]s -s wrr\n", vip)
		for _, server := range plan.NATAddresses(plan.NATIPVS, f) {
			fmt.Fprintf(&table, "-a -t %s -r %s -m\n-a -u %[1]s -r %[2]s -m\n", vip, netip.AddrPortFrom(server, plan.Port))
		}
	}
	_, err := network.Run(ctx, plan.NATIPVS.Name, table.String(), "ipvsadm", "-R")
	return errors.Join(err, addLocalRoutes(ctx, plan.NATIPVS, vips), start(plan.NATDirector, programs.DirectorCommand(plan.NATDirector.Name)...),
		awaitServices(ctx, plan.NATDirector, 2*len(vips)), waiting.For(ctx, settleTime))
}

func startHAProxy(ctx context.Context, vips int) error {
	var config strings.Builder
	config.WriteString("global\n maxconn 100\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n")
	config.WriteString(" option splice-auto\n")
	for _, f := range plan.Families() {
		fmt.Fprintf(&config, "listen %s\n", f)
		for i, server := range plan.ServerAddresses(f) {
			fmt.Fprintf(&config, " server rs%d %s\n", i, netip.AddrPortFrom(server, plan.Port))
		}
		for _, s := range hostVIPs(vips) {
			if s.vip.Addr().Is4() == (f == plan.IPv4) {
				fmt.Fprintf(&config, " bind %s\n", s.vip)
			}
		}
	}
	file := filepath.Join(network.StateDir(plan.HAProxy.Name), "haproxy.cfg")
	return errors.Join(os.WriteFile(file, []byte(config.String()), 0o600),
		addLocalRoutes(ctx, plan.HAProxy, hostVIPs(vips)), start(plan.HAProxy, programs.HAProxy.Command("-db", "-f", file)...))
}
