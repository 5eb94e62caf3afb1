//go:build rig

package rig

import (
	"fmt"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/lvs-operator/lvs-operator/api/v1alpha1"
	"github.com/lvs-operator/lvs-operator/hack/load"
	"github.com/lvs-operator/lvs-operator/hack/rig/network"
	"github.com/lvs-operator/lvs-operator/hack/rig/rigtest"
)

func wantAllAnswer(t *testing.T, held map[string]*load.Held) {
	t.Helper()
	for name, h := range held {
		if lost := h.Probe(5 * time.Second); len(lost) > 0 {
			t.Errorf("%s: %d of %d idle connections are lost: %v", name, len(lost), len(h.Servers), lost[0])
		}
	}
}

// Each kind of entry stays idle while both directors lose power in turn.
func TestTransferOfEachKind(t *testing.T) {
	rigtest.Long(t)
	type spec = v1alpha1.VirtualServerSpec
	p := newNATPair(t)
	onlyFirst := func(s *spec) { s.HealthChecks, s.RealServers = nil, s.RealServers[:1] }
	ranged := func(s *spec) { s.Ports[0].EndPort, s.HealthChecks = 81, nil }
	persistent := func(s *spec) { s.Persistence = &v1alpha1.Persistence{Timeout: seconds(600)} }
	// Without their entries, the clients of these would move to rs2.
	remembering := []*v1alpha1.VirtualServer{
		rigtest.Web("flows", "192.168.11.207", onlyFirst, withUDP),
		rigtest.Web("sticky", "192.168.11.204", onlyFirst, persistent),
		rigtest.Web("sticky-marked", "192.168.11.205", onlyFirst, ranged, persistent),
		rigtest.Web("sticky-marked6", "fd00:11::205", onlyFirst, ranged, persistent),
	}
	p.Serve(t, remembering...)
	p.Serve(t, rigtest.Web("dr", webVIP), rigtest.Web("dr6", webVIP6), rigtest.Web("marked", mhVIP, ranged))
	p.serveNAT(t, "202", nil)
	p.AwaitCandidates(t)

	held := map[string]*load.Held{}
	for _, vip := range []string{webVIP, webVIP6, mhVIP, "192.168.11.202", "fd00:11::202"} {
		held[vip] = p.Hold(t, rigtest.HTTP(vip), 10)
	}
	flow := listenUDP(t, network.Client, netip.MustParseAddrPort("192.168.11.10:3000"))
	servers := func() map[string]string {
		_, err := flow.WriteToUDPAddrPort([]byte("hello"), netip.MustParseAddrPort("192.168.11.207:80"))
		rigtest.Must(t, err)
		rigtest.Must(t, flow.SetReadDeadline(time.Now().Add(5*time.Second)))
		answer := make([]byte, len(network.RS1))
		_, err = flow.Read(answer)
		rigtest.Must(t, err)
		names := map[string]string{"flows": string(answer)}
		for _, vs := range remembering[1:] {
			names[vs.Name] = replier(t, network.Dial(network.Client), "tcp", rigtest.HTTP(string(vs.Spec.Addresses[0])))
		}
		return names
	}
	want := map[string]string{"flows": network.RS1, "sticky": network.RS1, "sticky-marked": network.RS1, "sticky-marked6": network.RS1}
	if diff := cmp.Diff(want, servers()); diff != "" {
		t.Fatalf("the servers at first (-want +got):\n%s", diff)
	}
	for _, vs := range remembering {
		second := rigtest.RS2IP
		if vs.Spec.RealServers[0].Address == rigtest.RS1IPv6 {
			second = rigtest.RS2IPv6
		}
		p.Patch(t, vs, fmt.Sprintf(`{"spec":{"realServers":[{"address":%q,"weight":1},{"address":%q,"weight":100}]}}`, vs.Spec.RealServers[0].Address, second))
	}
	p.awaitSynced(t)
	time.Sleep(syncDelay)

	_, off := p.roles(t)
	off.PowerOff(t)
	for range 2 {
		p.powerOn(t, off)
		off, _ = p.loseActive(t)
	}
	wantAllAnswer(t, held)
	if diff := cmp.Diff(want, servers()); diff != "" {
		t.Errorf("the servers after the reboots (-want +got):\n%s", diff)
	}
}

// Three directors are active for a group each, and reboot in turn while new connections arrive.
func TestTransferOfSeveralGroups(t *testing.T) {
	rigtest.Long(t)
	p := pool{rigtest.New(t, quickSync, func(spec *v1alpha1.DirectorPoolSpec) { spec.Election.Groups = 3 })}
	for range 3 {
		p.AddDirector(t)
	}
	vips := []string{"192.168.11.200", "192.168.11.201", "192.168.11.202", "192.168.11.203", "192.168.11.204", "192.168.11.205"}
	for i, vip := range vips {
		p.Serve(t, rigtest.Web(fmt.Sprint("web", i), vip, func(spec *v1alpha1.VirtualServerSpec) { spec.HealthChecks = nil }))
	}
	p.AwaitCandidates(t)
	p.awaitSynced(t)
	held := map[string]*load.Held{}
	for _, vip := range vips {
		held[vip] = p.Hold(t, rigtest.HTTP(vip), 10)
	}
	time.Sleep(syncDelay)
	for _, node := range p.Directors {
		node.PowerOff(t)
		time.Sleep(leaseDuration + takeoverBound)
		stop := rigtest.Traffic(t, network.Client, load.Options{Address: rigtest.HTTP(vips[0]), Rate: 20})
		p.powerOn(t, node)
		wantNoFailures(t, stop())
	}
	wantAllAnswer(t, held)
}

// A standby that was cut off has missed connections although its daemons kept running.
func TestTransferAfterAnOutage(t *testing.T) {
	rigtest.Long(t)
	d := newDatabase(t, webVIP)
	active, standby := d.roles(t)
	heal := standby.Cut(t, network.All)
	idle := d.open(t, 9)
	time.Sleep(10 * time.Second)
	heal()
	d.awaitGossip(t, 1)
	d.AwaitHolder(t, active)
	time.Sleep(10 * time.Second)
	d.loseActive(t)
	idle.wantOnly(t, network.RS1, network.RS2)
}

func TestTransferWithoutMulticast(t *testing.T) {
	rigtest.Long(t)
	d := newDatabase(t, webVIP)
	active, standby := d.roles(t)
	addTable(t, active.Name, "multicast", "type filter hook output priority 0\nudp dport 8848 drop")
	standby.PowerOff(t)
	standby.PowerOn(t)
	condition := standby.AwaitCondition(t, v1alpha1.ConditionConnectionsSynced, v1alpha1.ReasonTransferIncomplete)
	wantMentions(t, condition, active.Name, "multicast")
	rigtest.Eventually(t, time.Minute, func() error {
		if condition.Status != "True" || !standby.HasWarning(t, v1alpha1.ReasonTransferIncomplete) {
			return fmt.Errorf("the condition is %+v, want True with a warning", condition)
		}
		return nil
	})
}

// Connections stay open through an upgrade from the last release, reboots with this version, and a rollback.
func TestUpgradeAndRollbackUnderHeldConnections(t *testing.T) {
	rigtest.Long(t)
	previous := rigtest.Previous(t, "director")
	d := &database{pool: pool{rigtest.New(t)}, vips: []string{webVIP, webVIP6}}
	for range 2 {
		node := d.AddDirectorNode(t)
		node.Director.Program = previous
		node.Director.Start(t)
	}
	d.Serve(t, rigtest.Web("web", webVIP), rigtest.Web("web6", webVIP6))
	d.AwaitCandidates(t)
	d.awaitSynced(t)
	idle, busy := d.open(t, 12), d.open(t, 12)
	stop := busy.keepBusy(t)
	time.Sleep(syncDelay)
	// rollOut replaces the standby first, and leaves the pool mixed for longer than a transfer waits for an answer.
	rollOut := func(program string) {
		active, standby := d.roles(t)
		for _, node := range []*rigtest.Node{standby, active} {
			node.Director.Program = program
			node.Director.Replace(t)
			d.AwaitCandidates(t)
			if node == standby {
				time.Sleep(40 * time.Second)
			}
		}
		d.awaitSynced(t)
		for _, node := range d.Directors {
			if node.HasWarning(t, v1alpha1.ReasonTransferIncomplete) {
				t.Errorf("%s has warned during the rollout", node)
			}
		}
	}
	rollOut("")
	_, off := d.roles(t)
	off.PowerOff(t)
	for range 2 {
		d.powerOn(t, off)
		off, _ = d.loseActive(t)
	}
	d.powerOn(t, off)
	rollOut(previous)
	d.loseActive(t)
	stop()
	idle.wantOnly(t, network.RS1, network.RS2)
	busy.wantOnly(t, network.RS1, network.RS2)
}
