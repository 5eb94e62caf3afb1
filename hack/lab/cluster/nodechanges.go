package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/lvs-operator/lvs-operator/hack/lab/node"
)

// What scenarios change on a node as its administrator would. A node that boots again
// has none of it.

// The modes of kube-proxy that a node can have.
const (
	ProxyIPTables = "iptables"
	ProxyNFTables = "nftables"
	ProxyIPVS     = "ipvs"
)

const (
	kubeProxy = "kube-proxy"
	// proxyModeFile says in which mode a node's kube-proxy starts.
	proxyModeFile = "/etc/kubernetes/kube-proxy-mode"
)

// meekly begins a script that takes long. With the usual niceness it would leave the kubelet and
// kube-proxy no processor, and the node would not be Ready.
const meekly = "renice -n 19 -p $$; "

// proxyRules are the commands that tell of each mode's rules: one deletes them, and one
// fails until they are there.
var proxyRules = map[string]struct{ clear, written string }{
	ProxyIPTables: {"iptables -w -t nat -F KUBE-SERVICES", "iptables -w -t nat -S KUBE-SERVICES | grep -q KUBE-SVC"},
	ProxyNFTables: {"nft delete table ip kube-proxy", "nft list table ip kube-proxy"},
	ProxyIPVS:     {"ipvsadm -D -t 10.96.0.1:443", "ipvsadm -Ln | grep -q 10.96.0.1:443"},
}

// RestartProxy ends a node's kube-proxy, starts it again in a mode, and returns when it
// has written its rules. In nftables mode kube-proxy deletes all IPVS services of the
// node each time that it starts. In the other modes what ipvs mode left behind goes.
func (l *Lab) RestartProxy(ctx context.Context, name, mode string) error {
	rules, known := proxyRules[mode]
	if !known {
		return fmt.Errorf("%q is no mode of kube-proxy here: use %s, %s or %s", mode, ProxyIPTables, ProxyNFTables, ProxyIPVS)
	}
	script := meekly + fmt.Sprintf(`touch %[5]s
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

// CleanUpProxy has a node's kube-proxy take away what it made, in whatever mode. It runs on, and
// writes its rules again when a Service changes.
func (l *Lab) CleanUpProxy(ctx context.Context, name string) error {
	_, err := l.Output(ctx, name, "sh", "-c", meekly+"exec "+kubeProxy+" --cleanup")
	// It says so at its end if a chain was in use, by another mode or by the kube-proxy that runs.
	// It has taken all of its steps then.
	if err != nil && !strings.Contains(err.Error(), "error while tearing down rules") {
		return fmt.Errorf("cleaning up kube-proxy's rules: %w", err)
	}
	return nil
}

// Move puts a node with routed pods behind the router, or back on the segment. There it has the
// address 192.168.12.N for 192.168.11.N, and fd00:12::N. Kubernetes knows it by the same address
// as before, which is on the management network.
func (l *Lab) Move(ctx context.Context, name string, behindRouter bool) error {
	n, found := l.config.findNode(name)
	if !found {
		return l.unknown(name, "a node")
	}
	if n.Pods.onSegment() {
		return fmt.Errorf("moving %s: its pods have addresses on the segment", name)
	}
	const (
		segment4, segment6 = "192.168.11", "fd00:11:"
		remote4, remote6   = "192.168.12", "fd00:12:"
	)
	network, here4, here6, there4, there6 := segmentNetwork, segment4, segment6, remote4, remote6
	if behindRouter {
		network, here4, here6, there4, there6 = remoteNetwork, remote4, remote6, segment4, segment6
	}
	if err := l.ip(ctx, Control, []string{"link set " + n.segmentTap() + " master " + network}); err != nil {
		return err
	}
	script := fmt.Sprintf(`set -e
		ip address flush dev %[1]s scope global
		ip address add %[2]s.%[6]d/24 dev %[1]s
		ip address add %[3]s:%[6]d/64 dev %[1]s nodad
		ip route replace %[4]s.0/24 via %[2]s.1
		ip route replace %[5]s:/64 via %[3]s:1`, n.segmentLink(), here4, here6, there4, there6, n.Number)
	if _, err := l.Output(ctx, name, "sh", "-c", script); err != nil {
		return fmt.Errorf("moving %s: %w", name, err)
	}
	return nil
}
