//go:build rig

package rig

import (
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// guideValues cover the VIPs of "mail" and "hosts", but not closedVIPs.
const guideValues = `INTERFACE=eth0 VIPS="192.168.11.216/29 fd00:11::210/124" POD_NETWORKS="10.244.0.0/16 fd00::/64"`

var closedVIPs = map[string]string{"closed": "192.168.11.200", "closed-ipv6": "fd00:11::200"}

// firewallSite is a pool whose first director runs a firewall daemon, and has a pod.
type firewallSite struct {
	pool
	director *rigtest.Node
	host     *rigtest.Systemd
}

func newFirewallSite(t *testing.T, startFirewall string) firewallSite {
	t.Helper()
	rigtest.Long(t)
	s := firewallSite{pool: pool{rigtest.New(t, objects.AllowEgress)}}
	s.director = s.AddDirector(t)
	s.host = rigtest.BootSystemd(t, s.director.Name)
	s.host.Sh(t, startFirewall)
	startRoutedPod(t, s.director)
	rigtest.Respond(t, network.Far, ":80")
	return s
}

func TestFirewalld(t *testing.T) {
	s := newFirewallSite(t, "systemctl start firewalld; firewall-cmd --permanent --zone=dmz --add-interface=eth0; firewall-cmd --reload")
	t.Run("advice", func(t *testing.T) { s.followsAdvice(t, network.Client) })
	s.followGuide(t, "firewalld")
	s.addServers(t)
	t.Run("strict", s.reportsStrictFilter)
	t.Run("loose", s.reportsLooseFilter)
	t.Run("strict-forward", s.reportsForwardFilter)
	s.setFilter(t, "strict")
	s.followGuide(t, "firewalld-ipv6")
	t.Run("the guide", func(t *testing.T) { s.worksThrough(t, "firewall-cmd --reload") })
	t.Run("a standby", func(t *testing.T) {
		s.worksAsStandby(t)
		s.setFilter(t, "strict")
		wantMentions(t, s.director.AwaitCondition(t, v1alpha1.ConditionInterfacesReady, v1alpha1.ReasonReversePathFiltered), "IPv6_rpfilter=no")
		awaitLVS(t, "why "+rigtest.HTTP(webVIP6), 0, v1alpha1.ReasonReversePathFiltered, "is a standby")
		s.wantBroken(t, "pod to hosts, IPv6", "process to hosts, IPv6", "egress, IPv6")
		wantMentions(t, s.AwaitCondition(t, "mail", v1alpha1.ConditionEgressReady, v1alpha1.ReasonReversePathFiltered), "IPv6_rpfilter=no", s.director.Name)
	})
}

func TestUFW(t *testing.T) {
	s := newFirewallSite(t, "ufw --force enable")
	t.Run("advice", func(t *testing.T) {
		s.host.Sh(t, "ufw route allow from 10.244.0.0/16; ufw route allow from fd00::/64")
		defer s.host.Sh(t, "ufw route delete allow from 10.244.0.0/16; ufw route delete allow from fd00::/64")
		s.followsAdvice(t, network.Client, podOf(s.director))
	})
	s.followGuide(t, "ufw")
	s.addServers(t)
	t.Run("the guide", func(t *testing.T) { s.worksThrough(t, "ufw reload") })
	t.Run("a standby", s.worksAsStandby)
}

func (s firewallSite) followGuide(t *testing.T, block string) {
	t.Helper()
	s.host.Sh(t, guideValues+"\n"+rigtest.CodeBlock(t, network.BinDir+"/install.md", "sh "+block))
}

func (s firewallSite) setFilter(t *testing.T, value string) {
	t.Helper()
	s.host.Sh(t, "sed -i 's/^IPv6_rpfilter=.*/IPv6_rpfilter="+value+"/' /etc/firewalld/firewalld.conf; firewall-cmd --reload")
}

// followsAdvice opens closedVIPs with the commands in their conditions.
func (s firewallSite) followsAdvice(t *testing.T, clients ...string) {
	var commands []string
	var stops []func() load.Summary
	for name, vip := range closedVIPs {
		s.addHosts(t, name, vip)
	}
	for _, vip := range closedVIPs {
		stops = append(stops, rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vip), Rate: 2}))
	}
	for name := range closedVIPs {
		commands = append(commands, commandIn(t, s.AwaitCondition(t, name, v1alpha1.ConditionReady, v1alpha1.ReasonDroppedBeforeIPVS)))
	}
	s.host.Sh(t, strings.Join(commands, "\n"))
	for name, vip := range closedVIPs {
		for _, client := range clients {
			if !connects(t, client, vip, 1) {
				t.Errorf("%s cannot connect to %s", client, vip)
			}
		}
		if !t.Failed() {
			s.AwaitCondition(t, name, v1alpha1.ConditionReady, v1alpha1.ReasonReady, v1alpha1.ReasonLocalClientsFiltered)
		}
	}
	for _, stop := range stops {
		stop()
	}
}

// addHosts is Serve for a VirtualServer that may not become Ready.
func (s firewallSite) addHosts(t *testing.T, name, vip string) {
	t.Helper()
	rigtest.AddVIP(t, network.RS1, vip)
	rigtest.AddVIP(t, network.RS2, vip)
	s.Create(t, rigtest.Web(name, vip))
	s.director.AwaitRealServers(t, vip, 2)
}

// addServers adds a standby with a pod, "mail" with egress for both pods, and external hosts in each family.
func (s firewallSite) addServers(t *testing.T) {
	t.Helper()
	s.Serve(t, rigtest.Web("hosts", mhVIP))
	s.addHosts(t, "hosts-ipv6", mhVIP6)
	startRoutedPod(t, s.AddDirector(t))
	s.Create(t, mailServer(func(spec *spec) { spec.Egress = &v1alpha1.Egress{} }))
	s.director.AwaitRealServers(t, webVIP6, 2)
	s.AwaitCondition(t, "mail", v1alpha1.ConditionEgressReady, v1alpha1.ReasonReady, v1alpha1.ReasonReversePathFiltered)
	awaitOutput(t, time.Minute, podOf(s.director), "curl -sm 3 http://"+rigtest.HTTP(farIPs[0])+"/client || true", webVIP, true)
	s.AwaitCandidates(t)
	s.AwaitHolder(t, s.director)
}

// wantBroken tests all paths through the director's node, and wants exactly some to fail.
func (s firewallSite) wantBroken(t *testing.T, broken ...string) {
	t.Helper()
	works := map[string]bool{}
	for i, family := range []string{"IPv4", "IPv6"} {
		pods, hosts := []string{webVIP, webVIP6}[i], []string{mhVIP, mhVIP6}[i]
		for name, client := range map[string]string{"client": network.Far, "pod": podOf(s.director), "process": s.director.Name} {
			// Round robin reaches each server within three requests.
			works[name+" to pods, "+family] = connects(t, client, pods, 3)
			works[name+" to hosts, "+family] = connects(t, client, hosts, 3)
		}
		works["egress, "+family] = connects(t, podOf(s.director), farIPs[i], 1)
	}
	for _, path := range slices.Sorted(maps.Keys(works)) {
		if want := !slices.Contains(broken, path); works[path] != want {
			t.Errorf("%s works: %t, want %t", path, works[path], want)
		}
	}
}

// awaitReasons waits for the reasons of "mail", of its egress, and of "hosts-ipv6". IPv4 must be unaffected.
func (s firewallSite) awaitReasons(t *testing.T, pods, egress, hosts string) {
	t.Helper()
	for _, c := range []metav1.Condition{
		s.AwaitCondition(t, "mail", v1alpha1.ConditionReady, pods),
		s.AwaitCondition(t, "mail", v1alpha1.ConditionEgressReady, egress),
		s.AwaitCondition(t, "hosts-ipv6", v1alpha1.ConditionReady, hosts),
		s.AwaitCondition(t, "hosts", v1alpha1.ConditionReady, v1alpha1.ReasonReady),
	} {
		if (c.Status == metav1.ConditionFalse) != (c.Reason == v1alpha1.ReasonReversePathFiltered) {
			t.Errorf("the condition %s is %s with the reason %s", c.Type, c.Status, c.Reason)
		}
		if c.Reason != v1alpha1.ReasonReady {
			wantMentions(t, c, "IPv6_rpfilter=no", s.director.Name)
		}
	}
}

func (s firewallSite) reportsStrictFilter(t *testing.T) {
	transitions := s.Lease(t, 0).Spec.LeaseTransitions
	s.wantBroken(t, "client to pods, IPv6", "pod to hosts, IPv6", "process to hosts, IPv6", "egress, IPv6")
	s.awaitReasons(t, v1alpha1.ReasonReversePathFiltered, v1alpha1.ReasonReversePathFiltered, v1alpha1.ReasonLocalClientsFiltered)
	awaitLVS(t, "why "+webVIP6, 1, v1alpha1.ReasonReversePathFiltered, "IPv6_rpfilter=no")
	awaitLVS(t, "why "+mhVIP6+" --from "+natFamilies[1].lan+hostPart(s.director), 1, v1alpha1.ReasonLocalClientsFiltered, "IPv6_rpfilter=no")
	awaitLVS(t, "why "+mhVIP6, 0, v1alpha1.ReasonLocalClientsFiltered, "IPv6_rpfilter=no")
	awaitLVS(t, "why "+rigtest.HTTP(webVIP), 0)
	// This is longer than a director with a closed firewall takes to hand over.
	stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(webVIP), Rate: 2})
	time.Sleep(30 * time.Second)
	wantNoFailures(t, stop())
	if now := s.Lease(t, 0).Spec.LeaseTransitions; *now != *transitions {
		t.Errorf("the Lease has moved %d times", *now-*transitions)
	}
}

func (s firewallSite) reportsLooseFilter(t *testing.T) {
	s.setFilter(t, "loose")
	s.wantBroken(t, "pod to hosts, IPv6", "process to hosts, IPv6")
	s.awaitReasons(t, v1alpha1.ReasonReady, v1alpha1.ReasonReady, v1alpha1.ReasonLocalClientsFiltered)
}

func (s firewallSite) reportsForwardFilter(t *testing.T) {
	s.setFilter(t, "strict-forward")
	s.wantBroken(t, "client to pods, IPv6", "pod to hosts, IPv6", "egress, IPv6")
	s.awaitReasons(t, v1alpha1.ReasonReversePathFiltered, v1alpha1.ReasonReversePathFiltered, v1alpha1.ReasonLocalClientsFiltered)
	s.host.Sh(t, commandIn(t, s.AwaitCondition(t, "mail", v1alpha1.ConditionReady, v1alpha1.ReasonReversePathFiltered)))
	s.awaitReasons(t, v1alpha1.ReasonReady, v1alpha1.ReasonReady, v1alpha1.ReasonReady)
}

// worksThrough wants all paths to work, and a reload of the firewall to end no connection.
func (s firewallSite) worksThrough(t *testing.T, reload string) {
	held := map[string]*load.Held{}
	for _, vip := range allVIPs {
		for _, client := range []string{network.Far, podOf(s.director), s.director.Name} {
			held[client+" to "+vip] = s.HoldFrom(t, client, rigtest.HTTP(vip), 3)
		}
	}
	s.host.Sh(t, reload)
	for name, connections := range held {
		if lost := connections.Probe(rigtest.SlowResponse); len(lost) > 0 {
			t.Errorf("%s lost %d of 3 connections: %v", name, len(lost), lost)
		}
	}
	s.wantBroken(t)
	s.awaitReasons(t, v1alpha1.ReasonReady, v1alpha1.ReasonReady, v1alpha1.ReasonReady)
	awaitLVS(t, "why "+webVIP6, 0)
	s.AwaitHolder(t, s.director)
}

// worksAsStandby wants gossip, connection sync and the other director's packets to pass the firewall.
func (s firewallSite) worksAsStandby(t *testing.T) {
	s.director.Cordon(t, true)
	s.AwaitHolder(t, s.Directors[1])
	s.director.AwaitCondition(t, v1alpha1.ConditionEarlyTakeover, v1alpha1.ReasonReady)
	s.HoldFrom(t, network.Router, rigtest.HTTP(webVIP), 1)
	awaitOutput(t, 30*time.Second, s.director.Name, "ipvsadm -Lnc", "192.168.11.1:", true)
	s.wantBroken(t)
}
