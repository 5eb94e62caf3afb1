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

	"github.com/lvs-operator/lvs-operator/hack/bench/datapath/plan"
	"github.com/lvs-operator/lvs-operator/hack/bench/programs"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/waiting"
)

// readyTimeout is in the guest's time, which passes several times slower while the guest is busy.
const readyTimeout = 2 * time.Minute

// settleTime lets directors and agents add the rules that only observe traffic.
const settleTime = 8 * time.Second

// up programs the load balancers of the paths. It then stops all their processes except HAProxy,
// because only the kernel forwards.
func up(ctx context.Context, vips int, paths []plan.Path) error {
	if err := addHosts(ctx); err != nil {
		return err
	}
	for _, balancer := range []struct {
		hosts []network.Host
		start func(ctx context.Context, vips int) error
	}{
		{[]network.Host{plan.Director, plan.DirectorWithAgent, plan.Worker}, startOperator},
		{[]network.Host{plan.Proxy}, startKubeProxy},
		{[]network.Host{plan.Keepalived}, startKeepalived},
		{[]network.Host{plan.IPVS, plan.SyncingIPVS}, startIPVS},
		{[]network.Host{plan.HAProxy}, startHAProxy},
	} {
		own := slices.DeleteFunc(slices.Clone(paths), func(p plan.Path) bool {
			return !slices.ContainsFunc(balancer.hosts, func(h network.Host) bool { return h.Name == p.Via.Name })
		})
		if len(own) == 0 {
			continue
		}
		if err := balancer.start(ctx, vips); err != nil {
			return err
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
		if host.Name != plan.HAProxy.Name {
			pids, err := network.Processes(host.Name)
			errs = errors.Join(errs, err, network.Signal(pids, syscall.SIGSTOP))
		}
	}
	return errs
}

// awaitOutput waits until the output of a command contains a text at least count times.
func awaitOutput(ctx context.Context, host network.Host, text string, count int, command ...string) error {
	return programs.Poll(ctx, time.Second, readyTimeout, func(ctx context.Context) error {
		out, err := network.Run(ctx, host.Name, "", command...)
		if found := strings.Count(out, text); err == nil && found < count {
			err = fmt.Errorf("%s on %s shows %q %d times, want %d", command, host.Name, text, found, count)
		}
		return err
	})
}

func awaitRealServers(ctx context.Context, host network.Host, count int) error {
	return awaitOutput(ctx, host, "Route ", count, "cat", "/proc/self/net/ip_vs")
}

func start(host network.Host, command ...string) error {
	_, err := network.Start(host.Name, host.Name, command...)
	return err
}

func startOperator(ctx context.Context, vips int) error {
	directors := []network.Host{plan.Director, plan.DirectorWithAgent}
	err := errors.Join(
		start(plan.Worker, network.AgentCommand(plan.Worker.Name)...), start(plan.DirectorWithAgent, network.AgentCommand(plan.DirectorWithAgent.Name)...))
	for _, host := range directors {
		err = errors.Join(err, start(host, programs.DirectorCommand(host.Name)...))
	}
	// Each family has the idle VIPs, and three VIPs with two protocols.
	services := 2 * (len(plan.IdleVIPs(vips)) + 6)
	for _, host := range directors {
		if err == nil {
			err = errors.Join(awaitRealServers(ctx, host, services), awaitOutput(ctx, host, "sync daemon", 2, "ipvsadm", "-L", "--daemon"))
		}
	}
	return errors.Join(err, waiting.For(ctx, settleTime))
}

func startKubeProxy(context.Context, int) error {
	return start(plan.Proxy, network.BinDir+"/kube-proxy", "--proxy-mode=nftables", "--kubeconfig="+network.Kubeconfig("admin"),
		"--hostname-override="+plan.Proxy.Name, "--cluster-cidr="+plan.Pods4+","+plan.Pods6, "--conntrack-max-per-core=0")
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
			config = append(config, fmt.Sprintf("virtual_server %s %d {\nlb_algo wrr\nlb_kind DR\nprotocol %s\nreal_server %s %[2]d {\n}\n}\n",
				s.vip.Addr(), plan.Port, strings.ToUpper(protocol), s.server.Addr()))
		}
	}
	command, err := programs.KeepalivedCommand(plan.Keepalived.Name, strings.Join(config, ""))
	if err := errors.Join(err, addLocalRoutes(ctx, plan.Keepalived, hostVIPs(vips)), start(plan.Keepalived, command...)); err != nil {
		return err
	}
	return awaitRealServers(ctx, plan.Keepalived, len(config))
}

func startIPVS(ctx context.Context, vips int) error {
	var table strings.Builder
	for _, s := range hostVIPs(vips) {
		for _, protocol := range s.protocols() {
			fmt.Fprintf(&table, "-A --%s-service %s -s wrr\n-a --%[1]s-service %[2]s -r %s -g\n", protocol, s.vip, s.server)
		}
	}
	for _, host := range []network.Host{plan.IPVS, plan.SyncingIPVS} {
		_, err := network.Run(ctx, host.Name, table.String(), "ipvsadm", "-R")
		if err := errors.Join(err, addLocalRoutes(ctx, host, hostVIPs(vips))); err != nil {
			return err
		}
	}
	// The thresholds are those of a director. The port keeps the directors from receiving.
	_, err := network.Run(ctx, plan.SyncingIPVS.Name, "", "ipvsadm", "--start-daemon", "master", "--mcast-interface", "eth0", "--mcast-port", "9999")
	return errors.Join(err, network.Sysctl(plan.SyncingIPVS.Name, "net.ipv4.vs.sync_threshold=0 0", "net.ipv4.vs.sync_refresh_period=10"))
}

func startHAProxy(ctx context.Context, vips int) error {
	var config strings.Builder
	config.WriteString("global\n maxconn 100\ndefaults\n mode tcp\n timeout connect 5s\n timeout client 1m\n timeout server 1m\n")
	for _, f := range plan.Families() {
		server := netip.AddrPortFrom(plan.Address(plan.Server, f), plan.Port)
		fmt.Fprintf(&config, "listen %s\n server rs %s\n", f, server)
		for _, s := range hostVIPs(vips) {
			if s.server == server {
				fmt.Fprintf(&config, " bind %s\n", s.vip)
			}
		}
	}
	file := filepath.Join(network.StateDir(plan.HAProxy.Name), "haproxy.cfg")
	return errors.Join(os.WriteFile(file, []byte(config.String()), 0o600),
		addLocalRoutes(ctx, plan.HAProxy, hostVIPs(vips)), start(plan.HAProxy, programs.HAProxy.Command("-db", "-f", file)...))
}
