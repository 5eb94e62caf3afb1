//go:build rig

package rig

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// natVIP is the end of the VIPs that all scenarios of TestNAT can use.
const natVIP = "200"

func TestNAT(t *testing.T) {
	p := newNATPair(t)
	p.serveNAT(t, natVIP, nil)
	p.AwaitCandidates(t)
	for _, scenario := range []struct {
		name string
		run  func(*testing.T, pool)
	}{
		{"the client's address is preserved", preservesClients},
		{"one interface", translatesOnOneInterface},
		{"masqueraded", masqueradesClients},
		{"all ports", forwardsAllPorts},
		{"persistence across ports", long(persistsAcrossPorts)},
		{"handovers", long(handsNATOver)},
		{"a dead server is ejected", long(ejectsNATServer)},
		{"faults have reasons", long(explainsNATFaults)},
		{"a power cut", survivesNATPowerCut},
	} {
		t.Run(scenario.name, func(t *testing.T) { scenario.run(t, p) })
	}
}

func preservesClients(t *testing.T, p pool) {
	active, _ := p.roles(t)
	for _, f := range natFamilies {
		wantAnswers(t, f.at(natVIP, "80"), map[string]int{back1: 4, back2: 8})
		wantSource(t, network.Far, f.at(natVIP, "80"), f.remote+"10")
		wantSource(t, network.Client, f.at(natVIP, "80"), f.lan+"10")
		for _, client := range []string{f.remote + "10 ", f.lan + "10 "} {
			awaitOutput(t, 0, active.Name, "conntrack -L", client, false)
		}
		wantSource(t, back1, f.at(natVIP, "80"), f.back+hostPart(active))
	}
	awaitLVS(t, "why 192.168.11.200:80", 0, "2 of 2 servers accept")
	awaitLVS(t, "status 192.168.11.200", 0, `10.70.0.11:8080 .* NAT `)
}

func translatesOnOneInterface(t *testing.T, p pool) {
	rigtest.Sh(t, network.RS1, "ip route replace 192.168.12.0/24 via 192.168.11.250 && ip route replace fd00:12::/64 via fd00:11::250")
	forbidPackets(t, network.RS1, "prerouting", "icmp type redirect", "icmpv6 type nd-redirect")
	p.serveNAT(t, "201", func(f natFamily, spec *v1alpha1.VirtualServerSpec) {
		spec.RealServers = []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(f.lan + "135")}}
	})
	active, _ := p.roles(t)
	for _, f := range natFamilies {
		wantSource(t, network.Far, f.at("201", "80"), f.remote+"10")
		wantSource(t, network.Client, f.at("201", "80"), f.lan+hostPart(active))
		wantSource(t, network.RS1, f.at("201", "80"), f.lan+hostPart(active))
		for _, node := range p.Directors {
			node.AwaitRealServers(t, f.lan+"201", 1)
			wantSource(t, node.Name, f.at("201", "80"), f.lan+hostPart(node))
		}
	}
	for _, node := range p.Directors {
		wantSource(t, node.AddPod(t, "on-"+node.Name, nil).Name, "192.168.11.201:80", node.IP())
	}
}

func masqueradesClients(t *testing.T, p pool) {
	const vip = "202"
	rigtest.Respond(t, network.Far, ":8080")
	p.serveNAT(t, vip, func(f natFamily, spec *v1alpha1.VirtualServerSpec) {
		spec.NAT = &v1alpha1.NAT{ClientAddress: v1alpha1.ClientAddressMasqueraded}
		spec.RealServers = []v1alpha1.RealServer{{Address: v1alpha1.IPAddress(f.remote + "10"), Port: 8080}}
	})
	active, _ := p.roles(t)
	var open []*load.Held
	for _, conntrack := range []int{1, 0} {
		rigtest.Must(t, network.Sysctl(active.Name, fmt.Sprint("net.ipv4.vs.conntrack=", conntrack)))
		for i, f := range natFamilies {
			wantSource(t, network.Client, f.at(vip, "80"), f.lan+hostPart(active))
			for _, client := range []string{network.Client, network.RS2} {
				held, err := load.Hold(t.Context(), load.Options{Address: f.at(vip, "80"), Dial: network.DialFrom(client, func() int { return 1500 + 2*i + conntrack })}, 1)
				rigtest.Must(t, err)
				t.Cleanup(func() { _ = held.Close() })
				open = append(open, held)
			}
		}
	}
	for _, held := range open {
		rigtest.Must(t, errors.Join(held.Probe(rigtest.SlowResponse)...))
	}
	t.Run("a narrow link", func(t *testing.T) { passesNarrowLink(t, p) })
	t.Run("a handover resets connections", func(t *testing.T) {
		rigtest.Long(t)
		p.awaitSynced(t)
		time.Sleep(syncDelay)
		p.moveVIPs(t)
		for _, held := range open {
			if err := errors.Join(held.Probe(5 * time.Second)...); !errors.Is(err, syscall.ECONNRESET) {
				t.Errorf("a masqueraded connection ended with %v, want a reset", err)
			}
		}
	})
}

// passesNarrowLink needs the router's ICMP errors to reach the real servers.
func passesNarrowLink(t *testing.T, p pool) {
	rigtest.Long(t)
	p.serveNAT(t, "203", func(_ natFamily, spec *v1alpha1.VirtualServerSpec) {
		spec.NAT = &v1alpha1.NAT{ClientAddress: v1alpha1.ClientAddressMasqueraded}
	})
	rigtest.Sh(t, network.Router, "ip link set eth1 mtu 1280")
	defer rigtest.Sh(t, network.Router, "ip link set eth1 mtu 1500")
	for _, f := range natFamilies {
		for _, vip := range []string{natVIP, "203"} {
			if page := rigtest.Get(t, network.Far, "http://"+f.at(vip, "80")+"/page"); len(page) != 1<<20 {
				t.Errorf("the page from %s has %d bytes", f.lan+vip, len(page))
			}
		}
	}
}

// keepsNATConnections runs an event while idle connections and a download are open in each family.
func (p pool) keepsNATConnections(t *testing.T, event func()) {
	t.Helper()
	p.awaitSynced(t)
	for _, f := range natFamilies {
		defer startDownload(t, f.at(natVIP, "80"))()
	}
	wantAllAlive := p.holdSynced(t, natFamilies[0].lan+natVIP, natFamilies[1].lan+natVIP)
	event()
	wantAllAlive()
}

func handsNATOver(t *testing.T, p pool) {
	handOver := func(t *testing.T) {
		forbidPackets(t, network.Client, "prerouting", "ip saddr 10.70.0.0/24", "ip6 saddr fd00:70::/64")
		p.keepsNATConnections(t, func() {
			for _, f := range natFamilies {
				stop := rigtest.Traffic(t, network.Client, load.Options{Address: f.at(natVIP, "80"), Rate: 10})
				defer func() { wantNoFailures(t, stop()) }()
			}
			for range 5 {
				p.moveVIPs(t)
			}
		})
	}
	t.Run("servers follow the gateway", handOver)
	t.Run("a server keeps the old MAC address", func(t *testing.T) {
		active, _ := p.roles(t)
		for _, f := range natFamilies {
			rigtest.Sh(t, back2, "ip neighbor replace "+f.back+"1 dev eth2 nud permanent lladdr "+active.BackMAC())
			defer rigtest.Sh(t, back2, "ip neighbor delete "+f.back+"1 dev eth2")
		}
		handOver(t)
	})
}

func survivesNATPowerCut(t *testing.T, p pool) {
	active, standby := p.roles(t)
	p.keepsNATConnections(t, func() {
		active.PowerOff(t)
		p.AwaitHolder(t, standby)
	})
	for _, f := range natFamilies {
		wantAnswers(t, f.at(natVIP, "80"), map[string]int{back1: 2, back2: 4})
	}
	// A host drops a default route from a router advertisement if its next hop stops being a router.
	awaitOutput(t, 0, back1, "ip neighbor show fd00:70::1", standby.BackMAC()+" router", true)
}

func ejectsNATServer(t *testing.T, p pool) {
	f := natFamilies[0]
	rigtest.Traffic(t, network.Client, load.Options{Address: f.at(natVIP, "80"), Rate: 20})
	time.Sleep(3 * time.Second)
	t.Run("refusing", func(t *testing.T) {
		addTable(t, back1, "dead", "type filter hook input priority 0\ntcp dport 8080 reject with tcp reset")
		wantReason(t, awaitServerState(t, p.Rig, "ip-"+natVIP, f.back+"11", v1alpha1.ObservedDown), "ejected")
	})
	p.AwaitReady(t, "ip-"+natVIP)
}

func explainsNATFaults(t *testing.T, p pool) {
	active, standby := p.roles(t)
	for _, f := range natFamilies {
		rigtest.Traffic(t, network.Far, load.Options{Address: f.at(natVIP, "80"), Rate: 6})
	}
	wantReady := func(t *testing.T, reason, text string) {
		for _, f := range natFamilies {
			wantMentions(t, p.AwaitCondition(t, f.name+"-"+natVIP, v1alpha1.ConditionReady, reason), strings.ReplaceAll(text, "BACK", f.back))
		}
	}
	t.Run("a wrong gateway", func(t *testing.T) {
		rigtest.Sh(t, back1, "ip route add 192.168.12.10 via 10.70.0.12 && ip route add fd00:12::10 via fd00:70::12")
		defer rigtest.Sh(t, back1, "ip route delete 192.168.12.10 && ip route delete fd00:12::10")
		wantReady(t, v1alpha1.ReasonNoReply, "BACK11 receives connections, but no reply passes through the director; its gateway to the clients must be BACK1")
		awaitLVS(t, "why 192.168.11.200:80", 1, "NoReply")
	})
	wantReady(t, v1alpha1.ReasonReady, "2 of 2")
	t.Run("a forward chain", func(t *testing.T) {
		addTable(t, active.Name, "docker", "type filter hook forward priority 0; policy drop\nct state established accept")
		wantReady(t, v1alpha1.ReasonRepliesDropped, "chain test of table inet docker")
		awaitLVS(t, "why 192.168.11.200:80", 1, "RepliesDropped", "nft insert rule inet docker test iifname eth2 ip saddr 10.70.0.11 accept")
	})
	wantReady(t, v1alpha1.ReasonReady, "2 of 2")
	t.Run("outbound connections", func(t *testing.T) {
		addTable(t, active.Name, "outbound", "type nat hook postrouting priority srcnat\niifname eth2 masquerade")
		for _, f := range natFamilies {
			wantSource(t, back1, f.at("138", "80"), f.lan+hostPart(active))
			wantSource(t, network.Far, f.at(natVIP, "80"), f.remote+"10")
		}
	})
	rigtest.Must(t, network.Sysctl(standby.Name, "net.ipv4.conf.eth2.forwarding=0"))
	wantMentions(t, standby.AwaitCondition(t, v1alpha1.ConditionFullyProgrammed, v1alpha1.ReasonForwardingDisabled), "eth2/forwarding=1")
	rigtest.Must(t, network.Sysctl(standby.Name, "net.ipv4.conf.eth2.forwarding=1"))
	standby.AwaitCondition(t, v1alpha1.ConditionFullyProgrammed, v1alpha1.ReasonProgrammed)
}
