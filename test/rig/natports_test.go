//go:build rig

package rig

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// withAllPorts forwards all TCP and UDP ports to back1, for clients on the LAN.
func withAllPorts(f natFamily, spec *v1alpha1.VirtualServerSpec) {
	spec.Ports = []v1alpha1.Port{{Port: 1, EndPort: 65535}, {Port: 1, EndPort: 65535, Protocol: v1alpha1.ProtocolUDP}}
	spec.RealServers = []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(f.back + "11")}}
	spec.SourceRanges = []v1alpha1.AddressRange{"192.168.11.0/24", "fd00:11::/64"}
}

func wantReplier(t *testing.T, host, protocol, address, want string) {
	t.Helper()
	if got := replier(t, network.Dial(host), protocol, address); got != want {
		t.Errorf("%s from %s to %s was answered by %q, want %q", protocol, host, address, got, want)
	}
}

func forwardsAllPorts(t *testing.T, p pool) {
	const vip = "204"
	active, _ := p.roles(t)
	rigtest.Respond(t, back1, ":65535", "--name", "last")
	rigtest.Respond(t, active.Name, ":10250")
	p.serveNAT(t, vip, withAllPorts)
	for _, f := range natFamilies {
		for _, protocol := range []string{"tcp", "udp"} {
			wantReplier(t, network.Client, protocol, f.at(vip, "8080"), back1)
			wantReplier(t, network.Client, protocol, f.at(vip, "65535"), "last")
		}
		wantReplier(t, active.Name, "tcp", f.at(vip, "8080"), back1)
		wantReplier(t, network.Far, "tcp", f.at(vip, "8080"), "")
		if got := replier(t, network.DialFrom(network.Client, func() int { return 20 }), "tcp", f.at(vip, "10250")); got != "" {
			t.Errorf("a connection from port 20 reached %s", got)
		}
	}
	overlapping := natFamilies[0].natServer(vip)
	overlapping.Name = "overlapping"
	p.Create(t, overlapping)
	p.AwaitCondition(t, overlapping.Name, v1alpha1.ConditionAccepted, v1alpha1.ReasonConflict)
	rigtest.Must(t, p.API.Delete(t.Context(), overlapping))
	awaitLVS(t, "why 192.168.11.204:8080/TCP", 0, "204:1-65535/TCP")
	awaitOutput(t, 0, active.Name, "nft list ruleset", "192.168.11.204 . tcp . 1-65535", true)
}

// persistsAcrossPorts uses direct routing, for signaling by TCP and media in a UDP range.
func persistsAcrossPorts(t *testing.T, p pool) {
	const vip = "205"
	for _, server := range []string{network.RS1, network.RS2} {
		rigtest.Respond(t, server, ":5004")
	}
	for _, f := range natFamilies {
		p.Serve(t, rigtest.Web("sip-"+f.name, f.lan+vip, func(spec *v1alpha1.VirtualServerSpec) {
			spec.Ports = append(spec.Ports, v1alpha1.Port{Port: 5000, EndPort: 5100, Protocol: v1alpha1.ProtocolUDP})
			spec.Scheduler, spec.HealthChecks[0].Port = v1alpha1.SchedulerRoundRobin, 80
			spec.Persistence = &v1alpha1.Persistence{Scope: v1alpha1.PersistenceScopeVirtualServer}
		}))
		used := map[string]bool{}
		for _, client := range []string{network.Client, network.Router} {
			server := replier(t, network.Dial(client), "tcp", f.at(vip, "80"))
			used[server] = true
			for range 3 {
				wantReplier(t, client, "udp", f.at(vip, "5004"), server)
			}
		}
		if used[""] {
			t.Errorf("a client got no answer from %s", f.lan+vip)
		}
		wantReplier(t, network.Client, "tcp", f.at(vip, "5004"), "")
	}
}

// TestNATLifecycle changes the node of a director that has NAT and port ranges.
func TestNATLifecycle(t *testing.T) {
	rigtest.Long(t)
	const ranged = "204"
	p := newNATPair(t)
	p.serveNAT(t, natVIP, nil)
	p.serveNAT(t, ranged, withAllPorts)
	p.AwaitCandidates(t)
	awaitServing := func(t *testing.T) {
		t.Helper()
		for _, f := range natFamilies {
			for _, address := range []string{f.at(natVIP, "80"), f.at(ranged, "8080")} {
				rigtest.Eventually(t, 20*time.Second, func() error {
					if replier(t, network.Dial(network.Client), "tcp", address) == "" {
						return fmt.Errorf("%s does not answer", address)
					}
					return nil
				})
			}
		}
		wantReplier(t, network.Far, "tcp", natFamilies[0].at(ranged, "8080"), "")
	}
	t.Run("nftables is flushed", func(t *testing.T) {
		active, _ := p.roles(t)
		rigtest.Sh(t, active.Name, "nft 'flush ruleset; table inet kube-proxy { chain c { type filter hook forward priority 0; ct state invalid drop; }; }'")
		awaitServing(t)
	})
	t.Run("IPVS is flushed while the directors restart without the API server", func(t *testing.T) {
		p.StopAPI(t)
		for _, node := range p.Directors {
			rigtest.Respond(t, node.Name, ":10250")
			node.Director.Kill(t)
			rigtest.Sh(t, node.Name, "ipvsadm -C")
		}
		for _, f := range natFamilies {
			rigtest.Sh(t, network.Router, "ip route add "+f.lan+ranged+" via "+f.lan+"21")
			wantReplier(t, network.Router, "tcp", f.at(ranged, "10250"), "")
			rigtest.Sh(t, network.Router, "ip route delete "+f.lan+ranged)
		}
		for _, node := range p.Directors {
			node.Director.Start(t)
		}
		awaitServing(t)
	})
	t.Run("kube-proxy runs in ipvs mode", func(t *testing.T) { translatesMarkedServices(t, p) })
	t.Run("uninstalling", func(t *testing.T) {
		const state = "ip -o address; ip route show table all; ip rule; nft list tables; ipvsadm -Sn; grep -H . /proc/sys/net/ipv4/conf/eth?/a[rc][pc]*_[ila]*"
		for _, node := range p.Directors {
			node.Director.Stop(t)
			rigtest.Sh(t, node.Name, strings.Join(network.DirectorCommand(node.Name, "cleanup"), " "))
			out := rigtest.Sh(t, node.Name, state)
			for _, leftover := range []string{"lvs", "10.70.0.1/", "fd00:70::1/", "11.20", "11::20", "-A ", "arp_ignore:1", "arp_announce:2", "accept_local:1"} {
				if strings.Contains(out, leftover) {
					t.Errorf("%s still has %q:\n%s", node, leftover, out)
				}
			}
		}
	})
}

func translatesMarkedServices(t *testing.T, p pool) {
	for _, node := range p.Directors {
		rigtest.Sh(t, node.Name, "ip link add kube-ipvs0 type dummy")
		rigtest.Must(t, network.Sysctl(node.Name, "net.ipv4.vs.conntrack=1"))
		forbidPackets(t, node.Name, "postrouting", "meta mark & 0xff000000 == 0x4c000000")
	}
	persistent := natFamilies[0].natServer("206")
	persistent.Spec.Persistence = &v1alpha1.Persistence{}
	p.Create(t, persistent)
	p.AwaitCondition(t, persistent.Name, v1alpha1.ConditionReady, v1alpha1.ReasonPortNotTranslatable)
	p.serveNAT(t, "207", nil)
	p.serveNAT(t, "208", func(f natFamily, spec *v1alpha1.VirtualServerSpec) {
		spec.ForwardingMethod, spec.RealServers = v1alpha1.ForwardingMethodTUN, []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(f.lan + "138")}}
	})
	addTable(t, network.RS2, "tunnels", "type filter hook input priority 0\nmeta l4proto 4 counter drop\nmeta l4proto 41 counter drop")
	for _, f := range natFamilies {
		wantAnswers(t, f.at("207", "80"), map[string]int{back1: 2, back2: 4})
		wantReplier(t, network.Client, "tcp", f.at("208", "80"), "")
	}
	awaitOutput(t, 0, network.RS2, "nft list table inet tunnels", "packets 0 ", false)
	wantLVS(t, "why 192.168.11.208:80", 2, "tested the tunnels")
	rigtest.Traffic(t, network.Far, load.Options{Address: "192.168.11.208:80", Rate: 5})
	awaitLVS(t, "why 192.168.11.208:80", 1, "TunnelBroken")
}
