//go:build rig

package busy

import (
	"fmt"
	"testing"
	"time"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

// refuseChecks lets the primary fail the checks of one director.
func (s *site) refuseChecks(node *rigtest.Node) {
	rigtest.Sh(s.t, network.RS2, fmt.Sprintf(
		"nft 'table inet checks { chain input { type filter hook input priority 0; ether saddr %s tcp dport 81 reject with tcp reset; }; }'", node.MAC))
	s.awaitServers(1, node)
}

// The standby notices the failure first, so its entries lack their destination. The relay leads the clients to them.
func TestDemotionAfterAHandover(t *testing.T) {
	s := newSite(t)
	s.handOver()
	active, standby := s.roles()
	c := s.newClients()
	s.connect(c, "tcp")
	s.connect(c, "udp")
	s.refuseChecks(standby)
	time.Sleep(refreshTime)
	c.hurry()
	s.wantPackets(network.RS2, "tcp", true)
	s.failCheck(network.RS2)
	s.awaitServers(1, active)
	time.Sleep(removalBound)
	s.wantPackets(network.RS2, "tcp", false)
	s.wantPackets(network.RS2, "udp", false)
	s.wantPackets(network.RS1, "udp", true)
}

// The standby reboots during a drain, so it never has the server, and then takes over.
func TestDrainAfterAReboot(t *testing.T) {
	const drain = 40 * time.Second
	s := newSite(t)
	c := s.newClients()
	s.connect(c, "tcp")
	s.connect(c, "udp")
	_, standby := s.roles()
	standby.PowerOff(t)
	for i, server := range []string{rigtest.RS1IP, rigtest.RS1IPv6} {
		s.Patch(t, s.VirtualServer(t, fmt.Sprint("db", i)), fmt.Sprintf(`{"spec":{"drain":{"timeout":%q},"realServers":[{"address":%q}]}}`, drain, server))
	}
	end := time.Now().Add(drain)
	standby.PowerOn(t)
	standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonCold)
	standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonSynced)
	s.handOver()
	time.Sleep(time.Until(end) - 3*time.Second)
	c.hurry()
	s.wantPackets(network.RS2, "tcp", true)
	time.Sleep(time.Until(end) + removalBound)
	s.wantPackets(network.RS2, "tcp", false)
	s.wantPackets(network.RS2, "udp", false)
	s.wantPackets(network.RS1, "udp", true)
}

// The standby's kernel receives the flows of a server that it lacks while it has no process, and the active director is then lost.
func TestUDPFlowsOfAMissingServer(t *testing.T) {
	for name, hasSpare := range map[string]bool{"with another server": true, "without one": false} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			active, standby := s.roles()
			s.refuseChecks(standby)
			standby.Director.Stop(t)
			c := s.newClients()
			s.connect(c, "udp")
			time.Sleep(4 * time.Second)
			s.wantPackets(network.RS2, "udp", true)
			if !hasSpare {
				s.failCheck(network.RS1)
			}
			active.PowerOff(t)
			// The clients reach the standby's kernel before its process can delete the entries.
			for _, vip := range vips {
				rigtest.Sh(t, network.Client, fmt.Sprintf("ip neighbor replace %s dev eth0 lladdr %s", vip, standby.MAC))
			}
			c.hurry()
			standby.Director.Start(t)
			s.AwaitHolder(t, standby)
			time.Sleep(removalBound)
			s.wantPackets(network.RS2, "udp", false)
			if !hasSpare {
				s.passCheck(network.RS1)
				s.awaitServers(1, standby)
				time.Sleep(2 * time.Second)
			}
			s.wantPackets(network.RS1, "udp", true)
		})
	}
}
