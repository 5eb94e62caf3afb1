//go:build rig

package rig

import (
	"encoding/json"
	"fmt"
	"net"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// nodePortRules has a NodePort as kube-proxy's nftables mode matches it, and a host port as the plugin portmap does.
const nodePortRules = `nft -f - <<END
table inet ports {
	chain ports {
		meta l4proto {tcp, udp} ip daddr %[1]s th dport 30080 dnat ip to %[3]s:80
		meta l4proto {tcp, udp} ip6 daddr %[2]s th dport 30080 dnat ip6 to [%[4]s]:80
		meta l4proto {tcp, udp} fib daddr type local th dport 81 dnat ip to %[3]s:80
		meta l4proto {tcp, udp} fib daddr type local th dport 81 dnat ip6 to [%[4]s]:80
	}
	chain in { type nat hook prerouting priority -100; jump ports; }
	chain out { type nat hook output priority -100; jump ports; }
}
END`

// Whatever answers on a node's address and port must answer on the VIP.
func TestPortsOfNodes(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.NewEmpty(t, func(spec *v1alpha1.DirectorPoolSpec) {
		spec.Allow[0].Nodes = &v1alpha1.NodeGrant{Ports: []v1alpha1.GrantedPort{
			{Port: 81, EndPort: 30080}, {Port: 81, EndPort: 30080, Protocol: v1alpha1.ProtocolUDP},
		}}
	})}
	nodes := []*rigtest.Node{p.AddDirector(t), p.AddDirector(t), p.AddNode(t, network.Worker(1), nil)}
	for i, node := range nodes {
		ip6 := "fd00:11::" + node.IP()[len("192.168.11."):]
		status := fmt.Appendf(nil, `{"status":{"addresses":[{"type":"InternalIP","address":%q},{"type":"InternalIP","address":%q}]}}`,
			node.IP(), ip6)
		object := &corev1.Node{Name: node.Name}
		rigtest.Must(t, p.API.Status().Patch(t.Context(), object, client.RawPatch(types.MergePatchType, status)))
		pod := node.AddDualStackPod(t, fmt.Sprint("pod-", i), nil)
		rigtest.Sh(t, node.Name, fmt.Sprintf(nodePortRules, node.IP(), ip6, pod.Status.PodIP, pod.Status.PodIPs[1].IP))
		awaitOutput(t, time.Minute, node.Name, "ip -6 address show eth0 tentative", ip6, false)
		responder := []string{network.BinDir + "/responder", "--name", node.Name, "--tcp"}
		rigtest.Start(t, node.Name, append(responder, net.JoinHostPort(node.IP(), "8080"), "--udp", ":8080")...)
		rigtest.Start(t, node.Name, append(responder, net.JoinHostPort(ip6, "8080"), "--udp", ":8081")...)
		node.Agent.Start(t)
	}
	// Checksum offload would hide a wrong one after the rewrite.
	rigtest.Sh(t, network.Client, "tc qdisc add dev eth0 clsact && tc filter add dev eth0 egress u32 match u32 0 0 action csum tcp and udp")
	vips := []string{webVIP, "fd00:11::200"}
	vs := rigtest.Web("nodes", webVIP)
	rigtest.Must(t, json.Unmarshal([]byte(`{"realServers":null,"healthChecks":null,"nodeSelector":{},"ports":[
		{"port":80,"targetPort":30080},{"port":81},{"port":82,"targetPort":8080},
		{"port":80,"targetPort":30080,"protocol":"UDP"},{"port":81,"protocol":"UDP"},{"port":82,"targetPort":8080,"protocol":"UDP"}]}`), &vs.Spec))
	vs.Spec.Addresses = append(vs.Spec.Addresses, v1alpha1.IPAddress(vips[1]))
	p.Create(t, vs)
	p.AwaitCandidates(t)
	p.AwaitReady(t, vs.Name)
	for _, vip := range vips {
		p.Holder(t, 0).AwaitRealServers(t, vip, len(nodes))
		for _, port := range []string{"80", "81", "82"} {
			address := net.JoinHostPort(vip, port)
			wantServers(t, network.Client, address, len(nodes))
			for _, node := range nodes {
				wantServers(t, node.Name, address, 1)
			}
		}
	}
	wantSource(t, network.Client, webVIP, "192.168.11.10")
}

// wantServers allows no retransmission, because only the first packet of a connection is rewritten.
func wantServers(t *testing.T, from, address string, want int) {
	t.Helper()
	for _, protocol := range []string{"tcp", "udp"} {
		requester := &load.SerialClient{Address: address, Network: protocol, Dial: network.Dial(from), Timeout: load.Timeout}
		if sum := requester.Send(t.Context(), 2*want); sum.Failed > 0 || len(sum.PerServer) != want {
			t.Errorf("%s from %s to %s: answers from %v and the errors %q, want %d servers", protocol, from, address, sum.PerServer, sum.Errors, want)
		}
	}
}
