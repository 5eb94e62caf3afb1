//go:build rig

package rig

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/objects"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

const armedVIPs = "nft list ruleset netdev"

// TestFailStatic requires exactly one answer for a VIP, whichever processes run.
func TestFailStatic(t *testing.T) {
	rigtest.Long(t)
	const vip = "192.168.11.200"
	p := newNATPair(t)
	p.serveNAT(t, "200", nil)
	p.AwaitCandidates(t)
	first, second := p.roles(t)
	wantAnnouncer := func(t *testing.T, node *rigtest.Node) {
		t.Helper()
		if diff := cmp.Diff([]string{node.MAC}, rigtest.Announcers(t, network.Client, "eth0", vip)); diff != "" {
			t.Errorf("hosts that answer ARP (-want +got):\n%s", diff)
		}
	}

	t.Run("a flushed ruleset is armed again, with an event", func(t *testing.T) {
		rigtest.Sh(t, first.Name, "nft flush ruleset")
		awaitOutput(t, 5*time.Second, first.Name, armedVIPs, vip, true)
		p.awaitRepairEvent(t, "the nftables table lvs-operator-failstatic-eth0")
	})
	t.Run("VIPs and gateways answer without any process", func(t *testing.T) {
		second.Director.Kill(t)
		first.Director.Kill(t)
		for _, host := range []string{network.Client, back1, back2} {
			rigtest.Sh(t, host, "ip neigh flush all")
		}
		for _, f := range natFamilies {
			wantAnswers(t, f.at("200", "80"), map[string]int{back1: 1, back2: 2})
		}
		wantAnnouncer(t, first)
		awaitOutput(t, 0, first.Name, "ip address show dev eth0", vip, false)
	})
	t.Run("requests with the VLAN ID 0 are answered, and others are not", func(t *testing.T) {
		for id, want := range map[string]int{"0": 1, "7": 0} {
			ipOn(t, network.Client, "link add tagged link eth0 up type vlan id "+id)
			if got := rigtest.Announcers(t, network.Client, "tagged", vip); len(got) != want {
				t.Errorf("%v answer on VLAN %s, want %d", got, id, want)
			}
			ipOn(t, network.Client, "link del tagged")
		}
	})
	t.Run("a standby without gossip and API server replaces the kernel", func(t *testing.T) {
		second.Cut(t, network.Gossip, network.API)
		second.Director.Start(t)
		second.Director.AwaitMetric(t, time.Minute, rigtest.ActiveSeries, 1)
		awaitOutput(t, 5*time.Second, second.Name, armedVIPs, vip, true)
		wantAnnouncer(t, second)
	})
	t.Run("a dead director that left the pool yields to a rebooted one", func(t *testing.T) {
		second.Director.Kill(t)
		second.Unlabel(t, objects.DirectorLabel)
		rigtest.Must(t, p.API.Delete(t.Context(), &v1alpha1.Director{Name: second.Name}))
		first.PowerOff(t)
		wantAnnouncer(t, second)
		first.PowerOn(t)
		awaitOutput(t, time.Minute, first.Name, armedVIPs, vip, true)
		wantAnnouncer(t, first)
	})
}
