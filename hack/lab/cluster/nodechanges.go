package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/node"
)

// This file holds changes that an administrator would make on a node. None survives a reboot.

// Supported kube-proxy modes.
const (
	ProxyIPTables = "iptables"
	ProxyNFTables = "nftables"
	ProxyIPVS     = "ipvs"
)

const (
	kubeProxy = "kube-proxy"
	// proxyModeFile holds the mode in which a node's kube-proxy starts.
	proxyModeFile = "/etc/kubernetes/kube-proxy-mode"
)

// lowPriority is the prefix of a long-running script. At normal priority the script would starve
// the kubelet and kube-proxy, and the node would become NotReady.
const lowPriority = "renice -n 19 -p $$; "

// proxyRules has two commands for each mode: clear deletes its rules, and written fails until they
// exist.
var proxyRules = map[string]struct{ clear, written string }{
	ProxyIPTables: {"iptables -w -t nat -F KUBE-SERVICES", "iptables -w -t nat -S KUBE-SERVICES | grep -q KUBE-SVC"},
	ProxyNFTables: {"nft delete table ip kube-proxy", "nft list table ip kube-proxy"},
	ProxyIPVS:     {"ipvsadm -D -t 10.96.0.1:443", "ipvsadm -Ln | grep -q 10.96.0.1:443"},
}

// RestartProxy restarts a node's kube-proxy in a mode, and returns when it has written its rules.
// In nftables mode kube-proxy deletes all IPVS services of the node at every start. When leaving
// ipvs mode, RestartProxy removes that mode's leftovers.
func (l *Lab) RestartProxy(ctx context.Context, name, mode string) error {
	rules, found := proxyRules[mode]
	if !found {
		return fmt.Errorf("unknown kube-proxy mode %q: use %s, %s or %s", mode, ProxyIPTables, ProxyNFTables, ProxyIPVS)
	}
	script := lowPriority + fmt.Sprintf(`touch %[5]s
		kill $(pidof %[1]s)
		while pidof %[1]s > /dev/null; do sleep 1; done
		%[3]s 2> /dev/null
		if [ %[2]s != ipvs ] && ip link delete kube-ipvs0 2> /dev/null; then
			ipvsadm -Sn | grep -o -e '-[tu] 10[.]96[.][^ ]*' | sort -u | while read kind service; do ipvsadm -D $kind $service; done
			echo 0 > /proc/sys/net/ipv4/vs/conntrack
		fi
		echo %[2]s > %[6]s
		rm %[5]s
		until %[4]s > /dev/null 2>&1; do sleep 3; done`,
		kubeProxy, mode, rules.clear, rules.written, node.HoldFile(kubeProxy), proxyModeFile)
	if _, err := l.Output(ctx, name, "sh", "-c", script); err != nil {
		return fmt.Errorf("restarting kube-proxy: %w", err)
	}
	return nil
}

// CleanUpProxy runs kube-proxy --cleanup on a node, which removes the rules of all modes. The
// running kube-proxy writes its rules again when a Service changes.
func (l *Lab) CleanUpProxy(ctx context.Context, name string) error {
	_, err := l.Output(ctx, name, "sh", "-c", lowPriority+"exec "+kubeProxy+" --cleanup")
	// The cleanup reports this error if a chain was in use by another mode or by the running
	// kube-proxy. It has still run all its steps.
	if err != nil && !strings.Contains(err.Error(), "error while tearing down rules") {
		return fmt.Errorf("cleaning up kube-proxy's rules: %w", err)
	}
	return nil
}

// Move moves a node with routed pods behind the router, or back to the LAN. Behind the router,
// 192.168.11.N becomes 192.168.12.N and fd00:11::N becomes fd00:12::N. The node's InternalIP must not
// change, so the lab needs Config.SeparateManagement.
func (l *Lab) Move(ctx context.Context, name string, behindRouter bool) error {
	n, found := l.config.findNode(name)
	if !found {
		return l.unknownNameError(name, "a node")
	}
	if n.Pods.onLAN() {
		return fmt.Errorf("cannot move %s: its pods have addresses on the LAN", name)
	}
	if !l.config.SeparateManagement {
		return fmt.Errorf("cannot move %s: its InternalIP is on the LAN; start the lab with --separate-management", name)
	}
	const (
		lan4, lan6       = "192.168.11", "fd00:11:"
		remote4, remote6 = "192.168.12", "fd00:12:"
	)
	network, here4, here6, there4, there6 := lanNetwork, lan4, lan6, remote4, remote6
	if behindRouter {
		network, here4, here6, there4, there6 = remoteNetwork, remote4, remote6, lan4, lan6
	}
	if err := l.ip(ctx, Control, []string{"link set " + n.lanTap() + " master " + network}); err != nil {
		return err
	}
	script := fmt.Sprintf(`set -e
		ip address flush dev %[1]s scope global
		ip address add %[2]s.%[6]d/24 dev %[1]s
		ip address add %[3]s:%[6]d/64 dev %[1]s nodad
		ip route replace %[4]s.0/24 via %[2]s.1
		ip route replace %[5]s:/64 via %[3]s:1`, n.lanLink(), here4, here6, there4, there6, n.Number)
	if _, err := l.Output(ctx, name, "sh", "-c", script); err != nil {
		return fmt.Errorf("moving %s: %w", name, err)
	}
	return nil
}
